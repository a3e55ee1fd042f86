import type { HoldfastOptions, LockEvent, ReleaseEvent, WaitFailedEvent } from "./options.ts";
export type LockEventListener = (event: LockEvent | ReleaseEvent | WaitFailedEvent) => void;
/**
 * Creates the event listener for one acquisition. Returns undefined if there is no hook or subscriber, so
 * that the caller can skip the request that looks up the blocking claims.
 */
export declare function createEventListener({ onLock, onRelease, onWaitFailed, }: HoldfastOptions): LockEventListener | undefined;
