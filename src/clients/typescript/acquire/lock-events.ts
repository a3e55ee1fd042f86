/**
 * Delivers the events of one acquisition to the client's hooks and to the `holdfast:lock` diagnostics channel.
 * Listeners run in the async context of the acquiring call, so that a tracer attributes the event to the right
 * request. Otherwise they would run in the context of whichever call opened the connection or the session.
 */
import { AsyncResource } from "node:async_hooks";
import { channel } from "node:diagnostics_channel";
import { callHook } from "../values/call-hook.ts";
import type { HoldfastOptions, LockEvent, ReleaseEvent, WaitFailedEvent } from "./options.ts";

export type LockEventListener = (event: LockEvent | ReleaseEvent | WaitFailedEvent) => void;

const lockChannel = channel("holdfast:lock");

/**
 * Creates the event listener for one acquisition. Returns undefined if there is no hook or subscriber, so
 * that the caller can skip the request that looks up the blocking claims.
 */
export function createEventListener({
  onLock,
  onRelease,
  onWaitFailed,
}: HoldfastOptions): LockEventListener | undefined {
  if ((onLock ?? onRelease ?? onWaitFailed) === undefined && !lockChannel.hasSubscribers) return undefined;
  return AsyncResource.bind((event: LockEvent | ReleaseEvent | WaitFailedEvent): void => {
    // Subscribers of released versions know only the other kinds.
    if (event.kind !== "wait-failed") lockChannel.publish(event);
    if (event.kind === "released") callHook(onRelease, event);
    else if (event.kind === "wait-failed") callHook(onWaitFailed, event);
    else callHook(onLock, event);
  });
}
