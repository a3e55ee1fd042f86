/**
 * History: each node's bounded journal of finished claims. It is derived from the applied entries, and is not
 * part of the replicated state, of snapshots or of backups. This file contains only types.
 *
 * 1. Every finished claim is recorded once, is counted as omitted, or lies in a reported gap.
 * 2. Rule 1 holds across crashes. The manifest names the last entry that is on disk, and replaying the log
 *    restores the rest.
 * 3. No failure of the journal reaches the node, and applying an entry never waits for the journal's disk.
 */
import type { JobOutcome, TerminationCause } from "../../base/job-outcomes.ts";
import type { ClaimChange, ClaimEndReason } from "../../core/locks/records.ts";

/** Orders the lines of the journal. A claim has the same position on every node. */
export type Position = readonly [revision: number, ordinal: number];

export type RecordedResource =
  | { readonly lock: string; readonly mode: "exclusive" | "shared" }
  | { readonly semaphore: string; readonly permits: number };

/** A finished claim. Wall times are the leader's, and durations are in cluster time. */
export interface ClaimRecord {
  readonly position: Position;
  readonly resources: readonly RecordedResource[];
  readonly claimId: string;
  readonly sessionRef: string;
  readonly label: string;
  readonly token: string | undefined;
  readonly requestedWallMs: number;
  readonly waitedMs: number;
  /** Undefined if the claim was never granted. */
  readonly hold: { readonly fence: number; readonly wallMs: number; readonly ms: number } | undefined;
  readonly endedWallMs: number;
  readonly reason: ClaimEndReason;
  readonly exitCode: number | undefined;
  /** Release 0.4.0 neither writes nor reads the remaining fields. */
  readonly outcome?: JobOutcome | undefined;
  readonly cause?: TerminationCause | undefined;
  readonly jobKey?: string | undefined;
  readonly revokeReason?: string | undefined;
}

export type GapReason = "snapshot" | "write-error" | "overload" | "damaged" | "rotated" | "rotated-short";

/** Claims that ended after `afterRevision`, up to and including `throughRevision`, may be missing. */
export interface Gap {
  readonly reason: GapReason;
  readonly afterRevision: number;
  readonly throughRevision: number;
  /** 0 if the gap reaches back to the beginning. */
  readonly fromWallMs: number;
  readonly toWallMs: number;
}

/** The effects of one applied entry. */
export interface AppliedChanges {
  readonly revision: number;
  readonly clusterTimeMs: number;
  readonly wallMs: number;
  readonly changes: readonly ClaimChange[];
  /** Set if the entry is a release that reports its command's exit code. */
  readonly exit: { readonly claimId: string; readonly code: number } | undefined;
}

export interface HistoryQuery {
  /** Every requested name starts with this string. */
  readonly prefix: string;
  /** True if `prefix` is the only requested name. */
  readonly isExact?: boolean;
  /** Returns true if the name is requested and the caller may read it. */
  readonly isWanted: (name: string) => boolean;
  /** Returns true if `isWanted` may accept a name that starts with the given string. */
  readonly mayWant: (start: string) => boolean;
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

export interface HistoryPage {
  /** Newest first. */
  readonly records: readonly ClaimRecord[];
  /** The number of short claims on the wanted names that the rate limit left out. */
  readonly omitted: number;
  /** True if more were left out on names that were not counted individually and may be wanted. */
  readonly mayOmitMore: boolean;
  readonly gaps: readonly Gap[];
  /** The `before` of the next page. Undefined on the last page. */
  readonly next: Position | undefined;
}

/** Produces one page in short steps, so that the caller can let other work run between them. */
export interface HistorySearch {
  /** Reads and scans one segment. `done` receives the page after the last step. */
  step(done: (page: HistoryPage | undefined) => void): void;
}

export interface HistoryReader {
  search(query: HistoryQuery): HistorySearch;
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
