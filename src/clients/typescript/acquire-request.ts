/** The inputs to `acquire`: the request, and the services that `acquire` needs from the client. */
import type { ElapsedClock } from "./elapsed-clock.ts";
import type { LockEventListener } from "./lock-events.ts";
import type { Undoing } from "./owners.ts";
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
   * True if other processes may use the same owner. In that case, the acquire succeeds if the owner already
   * holds the lock.
   */
  readonly isOneOfMany?: boolean;
  /**
   * True if one process of a named holder is acquiring permits for its own work. That process frees the
   * permits by releasing them. They are not kept until the named holder's session ends.
   */
  readonly isForWork?: boolean;
  /**
   * True if the claim is in a borrowed session and the caller releases the claim when its work ends (see
   * `isScopedClaim`).
   */
  readonly isScoped?: boolean | undefined;
  /** Lets a caller that retries `acquire` preserve the time at which it first started waiting. */
  readonly waitOrigin?: WaitOrigin;
  readonly signal: AbortSignal | undefined;
  readonly undoing: Undoing;
  readonly onEvent?: LockEventListener | undefined;
}

/**
 * The revision at which a call's first claim started waiting. Later claims from the same call send this
 * revision, so that `latest` does not treat those claims as newer.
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
