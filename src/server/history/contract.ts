/**
 * History: each node's bounded journal of finished claims. It is derived from the applied entries, and is not
 * part of the replicated state, of snapshots or of backups. This file contains only types.
 *
 * 1. Every finished claim is recorded once, is counted as omitted, or lies in a reported gap. Statistics
 *    count it whether or not it has a record.
 * 2. Rule 1 holds across crashes. The manifest names the last entry that is on disk, and replaying the log
 *    restores the rest.
 * 3. No failure of the journal reaches the node, and applying an entry never waits for the journal's disk.
 */
import type { JobOutcome, TerminationCause } from "../../base/job-outcomes.ts";
import type { ClaimChange, ClaimEndReason, ReadableState } from "../../core/locks/records.ts";

/** Orders the lines of the journal. A claim has the same position on every node. */
export type Position = readonly [revision: number, ordinal: number];

export type RecordedResource =
  | { readonly lock: string; readonly mode: "exclusive" | "shared" }
  | { readonly semaphore: string; readonly permits: number };

/**
 * One name (`=deploy`), a group (`~orders/*`), or some of the names with a prefix: `^users/`, or `+users/` if
 * they belong to multi-lock claims.
 */
export type NameSet = `${"=" | "~" | "^" | "+"}${string}`;

/** A claim so far. Wall times are the leader's, and durations are in cluster time. */
export interface LiveRecord {
  readonly resources: readonly RecordedResource[];
  readonly claimId: string;
  readonly sessionRef: string;
  readonly label: string;
  readonly token: string | undefined;
  readonly requestedWallMs: number;
  readonly waitedMs: number;
  /** Undefined if the claim was never granted. */
  readonly hold: { readonly fence: number; readonly wallMs: number; readonly ms: number } | undefined;
  readonly isStandby?: true | undefined;
  /** Set if the node did not see the request. Its time may then be off by the length of an outage. */
  readonly isEstimated?: true | undefined;
}

/** A finished claim. */
export interface ClaimRecord extends LiveRecord {
  readonly position: Position;
  readonly endedWallMs: number;
  readonly reason: ClaimEndReason;
  readonly exitCode: number | undefined;
  /** A record of release 0.4.0 lacks the remaining fields. */
  readonly outcome?: JobOutcome | undefined;
  readonly cause?: TerminationCause | undefined;
  readonly jobKey?: string | undefined;
  readonly revokeReason?: string | undefined;
}

export type GapReason =
  | "snapshot"
  | "restored"
  | "write-error"
  | "overload"
  | "damaged"
  | "rotated"
  | "rotated-short";

/** The revisions after `afterRevision`, up to and including `throughRevision`. */
export interface RevisionRange {
  readonly afterRevision: number;
  readonly throughRevision: number;
}

/** Claims that ended in this range may be missing. */
export interface Gap extends RevisionRange {
  readonly reason: GapReason;
  /** Set if only these names are affected. */
  readonly names?: NameSet | undefined;
  /** 0 if the gap reaches back to the beginning. */
  readonly fromWallMs: number;
  readonly toWallMs: number;
}

/** The effects of one applied entry. */
export interface AppliedChanges extends Pick<ReadableState, "clusterId" | "jobs" | "standbys"> {
  readonly revision: number;
  readonly clusterTimeMs: number;
  readonly wallMs: number;
  readonly changes: readonly ClaimChange[];
  /** Set if the entry is a release that reports its command's exit code. */
  readonly exit: { readonly claimId: string; readonly code: number } | undefined;
}

export type SnapshotMark = Pick<ReadableState, "clusterId" | "revision" | "now" | "wallMs">;

export interface NameFilter {
  /** Every requested name starts with this string. */
  readonly prefix: string;
  /** True if `prefix` is the only requested name. */
  readonly isExact?: boolean;
  /** Set if the filter accepts exactly the names of this group. */
  readonly wholeGroup?: NameSet | undefined;
  /** Returns true if the name is requested and the caller may read it. */
  readonly isWanted: (name: string) => boolean;
  /** Returns true if `isWanted` may accept a name that starts with the given string. */
  readonly mayWant: (start: string) => boolean;
  /** Returns true if `isWanted` accepts every name that starts with the given string. */
  readonly wantsAll: (start: string) => boolean;
}

/** The node's applied state and cluster time. Its live claims count as lasting until `wallMs`. */
export interface Present {
  readonly state: ReadableState;
  readonly clusterTimeMs: number;
  readonly wallMs: number;
}

export interface HistoryQuery extends NameFilter {
  /** Set to include the live claims. */
  readonly present?: (() => Present) | undefined;
  /** Matches only claims that ended in these ranges, which are ascending and disjoint. */
  readonly ranges?: readonly RevisionRange[] | undefined;
  /** A claim matches if it was waiting or held at any time in this range, inclusive. */
  readonly sinceWallMs: number;
  readonly untilWallMs: number;
  readonly token?: string | undefined;
  readonly fence?: number | undefined;
  /** Keeps only lost holds, and those whose work did not succeed. */
  readonly isFailedOnly?: boolean;
  /** Keeps only the newest claim of each name. */
  readonly isLatestOnly?: boolean;
  /** Matches only positions before this one. */
  readonly before?: Position | undefined;
  readonly limit: number;
}

export interface LiveClaims {
  readonly records: readonly LiveRecord[];
  readonly isComplete: boolean;
}

/** What a result covers, and what it does not. */
export interface Coverage {
  readonly revision: number;
  /** True if live claims were requested, and some may be missing. */
  readonly mayOmitLive?: boolean;
  /** The number of short claims on the wanted names that the rate limit left out. */
  readonly omitted: number;
  /** True if more were left out on names that were not counted individually and may be wanted. */
  readonly mayOmitMore: boolean;
  readonly gaps: readonly Gap[];
}

export interface HistoryPage extends Coverage {
  /** Newest first. */
  readonly records: readonly ClaimRecord[];
  readonly live?: readonly LiveRecord[];
  /** The `before` of the next page. Undefined on the last page. */
  readonly next: Position | undefined;
}

/** A row of totals, as stored and as sent between members (`totals.ts`). */
export type EncodedTotals = readonly [
  names: NameSet,
  values: readonly number[],
  waits: readonly (readonly [ms: number, count: number])[],
];

export interface HistorySummary extends Coverage {
  readonly rows: readonly EncodedTotals[];
  /** Has the bounds that moved, if the rows also count claims just outside the requested period. */
  readonly widened: { readonly sinceWallMs?: number; readonly untilWallMs?: number };
  readonly mayOmitRefusals: boolean;
}

/** Produces a result in short steps, so that the caller can let other work run between them. */
export interface HistorySearch<Result> {
  /** Reads and scans at most one segment. `done` receives the result after the last step. */
  step(done: (result: Result | undefined) => void): void;
  /** Must be called, between steps, if the search is abandoned. */
  cancel(): void;
}

export interface HistoryReader {
  search(query: HistoryQuery): HistorySearch<HistoryPage>;
  summarize(query: HistoryQuery): HistorySearch<HistorySummary>;
}

/** One change to the journal's folder. The three parts take effect in this order. */
export interface JournalWrite {
  readonly remove: readonly string[];
  /** A file must already have `offset` bytes. */
  readonly append: readonly { readonly name: string; readonly offset: number; readonly bytes: Buffer }[];
  /** Replaces the manifest atomically, once the appended bytes are durable. */
  readonly manifest: string;
}

/** The journal's folder. The simulator has its own implementation. */
export interface JournalFiles {
  /** Only one write may be in flight. */
  write(write: JournalWrite, done: (error: Error | undefined) => void): void;
  read(name: string, bytesMax: number, done: (result: Buffer | Error) => void): void;
}

/** The contents of the folder at startup. */
export interface StoredJournal {
  readonly manifest: string | undefined;
  readonly names: readonly string[];
}
