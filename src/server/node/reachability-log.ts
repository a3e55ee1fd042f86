/**
 * Logs that a member is unreachable or that there is no leader. An outage is logged only after it outlasts a
 * normal restart or election. Also logs when an unreachable member recovers.
 */
import type { LogEventName } from "../../base/log-events.ts";
import type { Logger } from "../../base/logger.ts";

export interface ReachabilityLogOptions {
  readonly log: Logger;
  readonly monotonicMs: () => number;
}

export interface Presence {
  readonly members: readonly { readonly name: string; readonly state: "up" | "down" }[];
  readonly leader: string | undefined;
}

/** How long an outage must last to be reported. Longer than a restart or an election takes. */
export const unreachableAfterMs = 5_000;

interface Outage {
  readonly sinceMs: number;
  isReported: boolean;
}

export class ReachabilityLog {
  readonly #options: ReachabilityLogOptions;
  /** The current outage of each unreachable member, keyed by member name. */
  readonly #outages = new Map<string, Outage>();
  #leaderless: Outage | undefined;

  constructor(options: ReachabilityLogOptions) {
    this.#options = options;
  }

  /** Call about once per second. */
  check({ members, leader }: Presence): void {
    const nowMs = this.#options.monotonicMs();
    const down = members.filter(({ state }) => state === "down").map(({ name }) => name);
    for (const name of down) {
      const outage = this.#outages.get(name) ?? { sinceMs: nowMs, isReported: false };
      this.#outages.set(name, outage);
      this.#maybeReport(outage, nowMs, "member-unreachable", { member: name });
    }
    for (const [name, { sinceMs, isReported }] of this.#outages) {
      if (down.includes(name)) continue;
      this.#outages.delete(name);
      // Do not report a removed member as reachable.
      if (isReported && members.some((member) => member.name === name))
        this.#options.log("info", "member-reachable", { member: name, afterMs: Math.round(nowMs - sinceMs) });
    }
    if (leader !== undefined) this.#leaderless = undefined;
    else {
      this.#leaderless ??= { sinceMs: nowMs, isReported: false };
      const fields = {
        unreachable: down,
        text: "this node cannot grant locks; the other members may still have a quorum",
      };
      this.#maybeReport(this.#leaderless, nowMs, "no-leader", fields);
    }
  }

  #maybeReport(
    outage: Outage,
    nowMs: number,
    event: LogEventName,
    fields: Readonly<Record<string, unknown>>,
  ): void {
    const forMs = nowMs - outage.sinceMs;
    if (outage.isReported || forMs < unreachableAfterMs) return;
    outage.isReported = true;
    this.#options.log("warn", event, { ...fields, forMs: Math.round(forMs) });
  }
}
