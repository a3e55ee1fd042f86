/**
 * The outcome of an applied entry, returned to its proposer. Expected rejections are values, never
 * exceptions. An outcome refers to the machine's mutable records, so read it synchronously, before the next
 * entry is applied.
 */
import type { SkipReason } from "../../base/job-outcomes.ts";
import type { Job, JobSchedule } from "./jobs/job-records.ts";
import type { Claim, ClaimEndReason, LiveSemaphore, ResourceDenial, Session, Token } from "./records.ts";
import type { SettingError, Settings } from "./settings.ts";

export type Outcome =
  /** The command has no result: `advance-time`, `found`, `cancel` or `raise-version`. */
  | { readonly kind: "done" }
  /** No other command is accepted before the cluster is bootstrapped. */
  | { readonly kind: "not-founded" }
  | { readonly kind: "session"; readonly session: Session; readonly created: boolean }
  | { readonly kind: "keep-alive"; readonly items: readonly KeepAliveOutcome[] }
  | { readonly kind: "session-closed"; readonly session: Session }
  /** The session exists with different parameters, or another session has the same ref. */
  | { readonly kind: "session-conflict" }
  | SessionEnded
  | SessionUnknown
  /** The claim is held, is waiting, or has ended with a rejection or a timeout. */
  | { readonly kind: "claim"; readonly claim: Claim }
  /** The ID belongs to a different claim, or to a claim so old that it has been forgotten. */
  | { readonly kind: "claim-conflict"; readonly forgotten: boolean }
  /** The claim ended normally, for example by release or cancellation, so no hold was lost. */
  | { readonly kind: "claim-ended"; readonly claim: Claim }
  /** The claim was held, and the hold ended without the client releasing it. */
  | { readonly kind: "claim-lost"; readonly claim: Claim; readonly reason: ClaimEndReason }
  /** The claim has ended, either through this release or earlier. Only the former passes on `exitCode`. */
  | { readonly kind: "released"; readonly claim: Claim; readonly exitCode?: number }
  /** No claim has this ID, or the claim has been forgotten. */
  | { readonly kind: "claim-unknown" }
  /** The owner already holds this lock in a mode that covers the requested one. */
  | { readonly kind: "already-held"; readonly claim: Claim }
  /**
   * The owner is already waiting for another claim. An owner is a thread, so it can wait for only one at a
   * time.
   */
  | { readonly kind: "already-waiting"; readonly claim: Claim }
  /**
   * An operator has revoked the claim. A waiting claim ends immediately; a hold ends immediately or after a
   * grace period.
   */
  | { readonly kind: "revoked"; readonly claim: Claim }
  /** The held claim, with its remaining permits. */
  | { readonly kind: "shrunk"; readonly claim: Claim }
  /**
   * The claim cannot be shrunk: it is waiting, is not for a single semaphore, or holds fewer permits than the
   * request would keep.
   */
  | { readonly kind: "not-shrinkable"; readonly claim: Claim }
  /** The note now has the requested text. */
  | { readonly kind: "noted"; readonly claim: Claim }
  /** The claim changed after the revision in `seen`. Nothing was written. */
  | { readonly kind: "note-conflict"; readonly claim: Claim }
  /** The current note does not match `replaces`. Nothing was written. */
  | { readonly kind: "note-changed"; readonly claim: Claim }
  /** If `isDone` is true, the job has already been recorded as done and no space was reserved. */
  | { readonly kind: "note-reserved"; readonly claim: Claim; readonly isDone: boolean }
  | { readonly kind: "notes-removed"; readonly count: number }
  /**
   * The claim does not hold the lock exclusively, or it holds several locks and the command did not select
   * one.
   */
  | { readonly kind: "not-writable"; readonly claim: Claim }
  | { readonly kind: "job"; readonly job: Job }
  | {
      readonly kind: "attempt";
      readonly claim: Claim;
      /** The job's name, if monitoring was requested. */
      readonly name?: string;
      /** False if the job is done. No attempt has started then. */
      readonly isDue: boolean;
      readonly skip?: SkipReason | undefined;
      /** Why the attempt does not count for the job. */
      readonly unmonitored: Outcome | undefined;
      /** The job's schedule before this start. */
      readonly previous?: JobSchedule | undefined;
    }
  /** The job counts only attempts that pass a schedule. */
  | { readonly kind: "job-scheduled" }
  | { readonly kind: "attempts-full" }
  /** A job with a number has found another kind of note. */
  | { readonly kind: "not-a-number"; readonly name: string; readonly note: string }
  | { readonly kind: "time-zone-conflict"; readonly stored: string; readonly given: string }
  | { readonly kind: "job-reported"; readonly claim: Claim }
  | {
      readonly kind: "hand-back-ended";
      readonly name: string;
      readonly fence: number;
      readonly vouched: string;
    }
  | { readonly kind: "no-hand-back" }
  | { readonly kind: "job-removed"; readonly wasKnown: boolean }
  /** The claim is waiting, or a job cannot start because the claim is not for one exclusive lock. */
  | { readonly kind: "not-a-job"; readonly claim: Claim }
  | ResourceDenial
  | { readonly kind: "semaphore"; readonly semaphore: LiveSemaphore; readonly created: boolean }
  | { readonly kind: "semaphore-deleted"; readonly name: string }
  /** The semaphore has holders or waiters. */
  | { readonly kind: "in-use"; readonly semaphore: LiveSemaphore }
  /**
   * The session was killed, by this command or an earlier one. If the operator asserted that the client has
   * stopped, `vouched` contains the operator's reason.
   */
  | { readonly kind: "session-killed"; readonly session: Session; readonly vouched?: string }
  | { readonly kind: "token"; readonly token: Token; readonly created: boolean }
  /** Another token, identified by `name`, already has the same secret. */
  | { readonly kind: "token-conflict"; readonly name: string }
  | { readonly kind: "token-deleted"; readonly name: string }
  | { readonly kind: "token-unknown"; readonly name: string }
  | { readonly kind: "keys-changed" }
  /** One of the locks changed after the leader read it. Nothing was applied. */
  | { readonly kind: "keys-moved" }
  | { readonly kind: "settings"; readonly settings: Settings }
  | { readonly kind: "settings-refused"; readonly faults: readonly SettingError[] }
  /** The claim belongs to another session. */
  | { readonly kind: "not-holder" }
  /** `token` names the token whose limit was reached. Undefined for a cluster-wide limit. */
  | { readonly kind: "quota"; readonly limit: string; readonly max: number; readonly token?: string };

export type SessionEnded = { readonly kind: "session-ended"; readonly session: Session };
export type SessionUnknown = { readonly kind: "session-unknown" };

export type KeepAliveOutcome =
  | { readonly kind: "renewed"; readonly session: Session; readonly unseenEnds: readonly Claim[] }
  /** `seen` is newer than any response that this session received. Nothing was renewed. */
  | { readonly kind: "seen-ahead"; readonly lastRenewal: number }
  | SessionEnded
  | SessionUnknown;
