/**
 * Counts the effects of applied entries: sessions opened and ended, grants, and wait and hold times. A leader
 * change leaves no gap in the metrics, because every node counts the entries that it applies. Durations use
 * the entries' cluster time, so applying an entry late does not distort them. Entries replayed from the log
 * at startup are not counted again. This code is a hot path: it never reads a clock or allocates.
 */
import type { Outcome } from "../../core/locks/outcomes.ts";
import {
  type Claim,
  type ClaimChange,
  type ClaimEndReason,
  countSessions,
  type MachineState,
  type SessionEndReason,
} from "../../core/locks/records.ts";
import type { Distribution } from "./distribution.ts";

/** The position of an entry in the log. */
export interface AppliedEntryId {
  readonly index: number;
  readonly term: number;
}

type GrantMode = "exclusive" | "shared" | "permits";

export class AppliedCounts {
  /**
   * Every label value starts with a count of 0, because `rate()` misses the first increment of a series that
   * did not exist before.
   */
  readonly granted: Map<GrantMode, number> = zeros(["exclusive", "shared", "permits"]);
  readonly holdsEnded: Map<ClaimEndReason, number> = zeros([
    "released",
    "cancelled",
    "max-hold",
    "lease-over",
    "session-closed",
    "session-expired",
    "session-killed",
    "revoked",
  ]);
  readonly waitsEnded: Map<ClaimEndReason, number> = zeros([
    "refused",
    "cancelled",
    "wait-timeout",
    "exceeds-capacity",
    "session-closed",
    "session-expired",
    "session-killed",
    "superseded",
    "revoked",
  ]);
  readonly sessionsEnded: Map<SessionEndReason, number> = zeros(["closed", "expired", "killed"]);
  sessionsOpened = 0;

  readonly #waitSeconds: Distribution;
  readonly #holdSeconds: Distribution;
  /** The last entry that was in the log when this process started. */
  #lastAtStartup: AppliedEntryId = { index: 0, term: 0 };
  /**
   * The number of live sessions before the next entry. Expirations are derived from the change in this count,
   * because no outcome reports them.
   */
  #sessions = 0;
  #lastFence = 0;

  constructor(waitSeconds: Distribution, holdSeconds: Distribution) {
    this.#waitSeconds = waitSeconds;
    this.#holdSeconds = holdSeconds;
  }

  /**
   * Must be called before the first entry is applied, with the last entry on disk and the current number of
   * sessions.
   */
  recordStart(lastAtStartup: AppliedEntryId, sessions: number): void {
    this.#lastAtStartup = lastAtStartup;
    this.#sessions = sessions;
  }

  /**
   * Records that a snapshot from another member replaced the state. The entries it covers are never counted,
   * because their results are unknown here.
   */
  recordInstalled(sessions: number): void {
    this.#sessions = sessions;
  }

  /** Counts one applied entry. `state` is the state immediately after it. */
  recordApplied(
    { index, term }: AppliedEntryId,
    outcome: Outcome,
    changes: readonly ClaimChange[],
    state: Readonly<MachineState>,
  ): void {
    const before = this.#sessions;
    const after = countSessions(state);
    this.#sessions = after;
    // Skip entries that are replayed from the log at startup. An entry with a higher term is new even if its
    // index is not, because it has overwritten an uncommitted entry.
    if (index <= this.#lastAtStartup.index && term <= this.#lastAtStartup.term) return;
    this.#recordSessions(before, after, outcome, index);
    for (const { claim, state: became, wasStandby } of changes) {
      if (became === "held") this.#recordHeld(claim, index, wasStandby);
      else if (became === "ended") this.#recordEnded(claim);
    }
  }

  /**
   * Counts opened and ended sessions. An ended session counts as expired unless the entry's own command
   * closed or killed it.
   */
  #recordSessions(before: number, after: number, outcome: Outcome, index: number): void {
    const opened = outcome.kind === "session" && outcome.created ? 1 : 0;
    this.sessionsOpened += opened;
    let ended = before + opened - after;
    if (ended === 0) return;
    const isClosedOrKilled = outcome.kind === "session-closed" || outcome.kind === "session-killed";
    // A retried close or kill returns the same outcome as the first attempt, so count the session only if
    // this entry ended it.
    if (isClosedOrKilled && outcome.session.end?.revision === index) {
      add(this.sessionsEnded, outcome.session.end.reason, 1);
      ended--;
    }
    add(this.sessionsEnded, "expired", ended);
  }

  /**
   * Counts a grant, which is recognized by its new fencing token. The `held` state is not enough, because
   * releasing some of a hold's permits also reports that state.
   */
  #recordHeld({ grant, requested, enqueuedAt }: Claim, index: number, wasStandby = false): void {
    if (grant === undefined || grant.revision !== index || grant.fence <= this.#lastFence) return;
    this.#lastFence = grant.fence;
    const first = requested[0];
    if (first !== undefined) add(this.granted, first.kind === "lock" ? first.mode : "permits", 1);
    if (!wasStandby) this.#waitSeconds.observe((grant.at - enqueuedAt) / 1_000);
  }

  #recordEnded({ grant, end }: Claim): void {
    if (end === undefined) return;
    if (grant === undefined) return add(this.waitsEnded, end.reason, 1);
    add(this.holdsEnded, end.reason, 1);
    this.#holdSeconds.observe((end.at - grant.at) / 1_000);
  }
}

function zeros<Key>(keys: readonly Key[]): Map<Key, number> {
  return new Map(keys.map((key) => [key, 0]));
}

function add<Key>(counts: Map<Key, number>, key: Key, by: number): void {
  counts.set(key, (counts.get(key) ?? 0) + by);
}
