/** The inputs to `acquire`: the request, and the services that `acquire` needs from the client. */

import type { HeldClaimView } from "../../api/types.ts";
import type { ElapsedClock } from "./elapsed-clock.ts";
import type { LockEventListener } from "./lock-events.ts";
import type { TrackCleanup } from "./owners.ts";
import type { Queueing } from "./queueing.ts";
import type { RequestedResources } from "./resources.ts";
import type { ClientSession } from "./session.ts";

export interface AcquireRequest {
  readonly wanted: RequestedResources;
  /** 0 means try without waiting. Undefined means wait indefinitely. */
  readonly waitMs: number | undefined;
  readonly maxHoldMs: number | undefined;
  readonly minHoldMs?: number | undefined;
  readonly lockDelayMs: number | undefined;
  /** The ID of a claim that the same session already holds (Guarantees §7). */
  readonly beside?: string | undefined;
  readonly latest?: string | undefined;
  readonly latestNumber?: number | undefined;
  readonly metadata: Readonly<Record<string, string>> | undefined;
  readonly owner: string | undefined;
  /**
   * True if other processes may use the same owner. If so, the acquire succeeds when that owner already holds
   * the lock.
   */
  readonly sharesOwner?: boolean;
  /** True if the caller can retry under a new owner, and so need not poll while its owner is waiting. */
  readonly canChangeOwner?: boolean;
  /**
   * True if the permits belong to this process rather than to its named holder. They are then freed when the
   * process releases them, instead of when the named holder's session ends.
   */
  readonly isProcessScoped?: boolean;
  /**
   * True if the claim uses a session that was opened elsewhere, and is released as soon as the caller's work
   * ends (see `isScopedClaim`).
   */
  readonly isScoped?: boolean | undefined;
  /** Called on each poll while a scoped claim of the same named holder blocks the request. */
  readonly onScopedHold?: (claim: HeldClaimView) => void;
  readonly signal: AbortSignal | undefined;
  readonly trackCleanup: TrackCleanup;
  readonly onEvent?: LockEventListener | undefined;
}

/**
 * The revision at which an `acquire` call first started waiting. Retries send this revision, so that they do
 * not count as newer requests when waiters are coalesced by `latest`.
 */
export interface WaitOrigin {
  since: number | undefined;
}

export interface AcquireContext {
  readonly clock: ElapsedClock;
  readonly queueing: Queueing;
  /** Returns the live session, opening a new one if the last one has ended. Rejects if that fails. */
  session(): Promise<ClientSession>;
  /** Returns the cluster's maximum wait time per claim. */
  waitMsMax(): Promise<number>;
}
