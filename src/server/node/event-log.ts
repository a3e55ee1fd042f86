/**
 * Decides which driver events a node logs, at what level and with which fields. Logs one line for each event
 * that matters to an operator. Suppresses noise: per-message events, repeated election attempts, and
 * per-session lines during a mass expiry. Does no I/O itself.
 */

import { memberName } from "../../base/identity.ts";
import type { LogEventName } from "../../base/log-events.ts";
import type { Logger } from "../../base/logger.ts";
import type { Outcome } from "../../core/locks/outcomes.ts";
import type { Claim, ClaimChange, ClaimEndReason, Session } from "../../core/locks/records.ts";
import type { NodeEvent } from "./host.ts";
import { RateLimit } from "./rate-limit.ts";

export interface EventLogOptions {
  readonly log: Logger;
  readonly monotonicMs: () => number;
  /**
   * Returns the milliseconds since the last contact with the leader or, on the leader, with a quorum.
   * Undefined before the first contact.
   */
  readonly quietMs: () => number | undefined;
}

/** The maximum number of ended holds and sessions logged per second. */
export const endLogsPerSecondMax = 20;

/** The maximum number of lock names per log line. */
const namesMax = 5;

/** End reasons for claims that ended without a request from the holder or waiter. */
const involuntaryReasons: ReadonlySet<ClaimEndReason | undefined> = new Set([
  "session-expired",
  "session-killed",
  "max-hold",
  "lease-over",
  "revoked",
]);

interface Loss {
  held: number;
  waiting: number;
  readonly names: string[];
}

export class EventLog {
  readonly #options: EventLogOptions;
  /** Set while this node knows of no leader. */
  #leaderless: { readonly sinceMs: number; isReasonLogged: boolean } | undefined;
  readonly #ends = new RateLimit(endLogsPerSecondMax, 1_000);

  constructor(options: EventLogOptions) {
    this.#options = options;
  }

  note(event: NodeEvent): void {
    const { kind, ...fields } = event;
    switch (kind) {
      case "append":
      case "commit":
      case "vote":
      case "mismatch":
        return;
      case "campaign":
        return this.#recordCampaign(event.term, event.reason);
      case "role":
        return this.#options.log("info", kind, { ...fields, ...this.#recordLeader(event.leader) });
      case "leader-lost":
      case "leader-silent":
        return this.#options.log("info", kind, { ...fields, leader: memberName(event.leader) });
      case "disagreement": {
        const { index, members, hasDiverged } = event;
        return this.#options.log("warn", kind, { index, members, isAstray: hasDiverged });
      }
      // These events are warnings because they indicate wasted work. If they recur, look for a slow disk or
      // network, or a limit that is too low.
      case "snapshot-dropped":
      case "fetch-dropped":
      case "leader-unfit":
      case "leader-slow":
        return this.#options.log("warn", kind, fields);
      case "fence-floor-deferred": {
        const text =
          "no quorum agrees on the time, so fencing tokens are not yet safe from a rollback of all disks; check the members' clocks";
        return this.#options.log("warn", kind, { text });
      }
      default:
        return this.#options.log("info", kind, fields);
    }
  }

  /**
   * Logs a campaign and its reason, but only the first one after the leader is lost. The total duration of
   * the election is logged later, when a new leader is known.
   */
  #recordCampaign(term: number, reason: string): void {
    const outage = this.#beginLeaderless();
    if (outage.isReasonLogged) return;
    outage.isReasonLogged = true;
    this.#options.log("info", "campaign", { term, reason, quietMs: this.#quietMs() });
  }

  #recordLeader(leader: string | undefined): Readonly<Record<string, unknown>> {
    if (leader === undefined) {
      this.#beginLeaderless();
      return { leader };
    }
    const outage = this.#leaderless;
    this.#leaderless = undefined;
    if (outage === undefined) return { leader: memberName(leader) };
    const withoutLeaderMs = Math.round(this.#options.monotonicMs() - outage.sinceMs);
    return { leader: memberName(leader), withoutLeaderMs };
  }

  #beginLeaderless(): { readonly sinceMs: number; isReasonLogged: boolean } {
    this.#leaderless ??= {
      sinceMs: this.#options.monotonicMs() - (this.#quietMs() ?? 0),
      isReasonLogged: false,
    };
    return this.#leaderless;
  }

  #quietMs(): number | undefined {
    const ms = this.#options.quietMs();
    return ms === undefined ? undefined : Math.round(ms);
  }

  /**
   * Logs the held and waiting claims that an entry ended without a request from their clients. Called only on
   * the leader, because every member applies the same entry and one log line is enough.
   */
  recordApplied(index: number, outcome: Outcome, changes: readonly ClaimChange[]): void {
    const losses = new Map<Session, Loss>();
    // Log a killed session even if it held nothing.
    if (outcome.kind === "session-killed" && outcome.session.end?.revision === index)
      losses.set(outcome.session, { held: 0, waiting: 0, names: [] });
    if (outcome.kind === "session-killed" && outcome.vouched !== undefined) {
      const { ref, label } = outcome.session;
      this.#options.log("warn", "holder-gone", { session: ref, label, why: outcome.vouched });
    }
    if (outcome.kind === "hand-back-ended")
      this.#options.log("warn", "holder-gone", {
        name: outcome.name,
        fence: outcome.fence,
        why: outcome.vouched,
      });
    for (const { claim, state } of changes) {
      if (state !== "ended" || !involuntaryReasons.has(claim.end?.reason)) continue;
      const reason = claim.end?.reason;
      if (reason === "max-hold" || reason === "lease-over" || reason === "revoked")
        this.#recordOverdue(reason, claim);
      else recordLoss(losses, claim);
    }
    for (const [session, { held, waiting, names }] of losses) {
      const { ref, label, end, ttlMs } = session;
      const why = end?.reason === "killed" ? { why: end.note } : { ttlMs };
      this.#logEnd(end?.reason === "killed" ? "session-killed" : "session-expired", {
        session: ref,
        label,
        held,
        waiting,
        names,
        ...why,
      });
    }
  }

  #recordOverdue(event: "max-hold" | "lease-over" | "revoked", claim: Claim): void {
    const { id, session, requested, grant, end, revocation } = claim;
    const heldMs = end !== undefined && grant !== undefined ? end.at - grant.at : undefined;
    const fields = {
      session: session.ref,
      label: session.label,
      claim: id,
      names: requested.map(nameOf),
      heldMs,
      why: revocation?.note,
    };
    this.#logEnd(event, fields);
  }

  #logEnd(event: LogEventName, fields: Readonly<Record<string, unknown>>): void {
    const suppression = this.#ends.take(this.#options.monotonicMs());
    if (suppression !== undefined) this.#options.log("warn", event, { ...fields, ...suppression });
  }
}

function recordLoss(losses: Map<Session, Loss>, { session, requested, grant }: Claim): void {
  const loss = losses.get(session) ?? { held: 0, waiting: 0, names: [] };
  losses.set(session, loss);
  if (grant === undefined) loss.waiting++;
  else loss.held++;
  if (loss.names.length < namesMax) loss.names.push(...requested.map(nameOf));
}

function nameOf({ name }: Claim["requested"][number]): string {
  return name;
}
