/**
 * Logs that a member is unreachable or unhealthy, or that there is no leader. An outage is logged only after
 * it outlasts a normal restart or election. Also logs when such a member recovers.
 */

import type { LogEventName } from "../../base/log-events.ts";
import type { Logger } from "../../base/logger.ts";
import { describeProblem, type MemberProblem } from "../../base/member-problems.ts";

export interface ReachabilityLogOptions {
  readonly log: Logger;
  readonly monotonicMs: () => number;
}

export interface Presence {
  readonly members: readonly {
    readonly name: string;
    readonly state: "up" | "down";
    readonly problems?: readonly MemberProblem[];
  }[];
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
  /** The members' current problems, keyed by member name and problem. */
  readonly #problems = new Map<
    string,
    Outage & { readonly member: string; readonly problem: MemberProblem }
  >();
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
    this.#checkProblems(members, nowMs);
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

  #checkProblems(members: Presence["members"], nowMs: number): void {
    for (const { name: member, problems = [] } of members)
      for (const problem of problems) {
        const key = `${member} ${problem}`;
        const outage = this.#problems.get(key) ?? { member, problem, sinceMs: nowMs, isReported: false };
        this.#problems.set(key, outage);
        const text = describeProblem(member, problem);
        this.#maybeReport(outage, nowMs, "member-unhealthy", { member, problem, text });
      }
    for (const [key, { member, problem, isReported }] of this.#problems) {
      const current = members.find(({ name }) => name === member);
      if (current?.problems?.includes(problem) === true) continue;
      this.#problems.delete(key);
      // An unreachable member's report has merely expired.
      if (isReported && current?.state === "up")
        this.#options.log("info", "member-healthy", { member, problem });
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
