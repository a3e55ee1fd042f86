/**
 * Step leases. A step works under a hold that something else can end: another process of a named holder, or a
 * max-hold. Its lease is a session of its own, tied to the hold's fencing token. However the hold ends, its hand-back
 * lasts until each step has closed its lease, or that lease and its lock-delay have run out. See Guarantees §9.
 */
import { present } from "../../base/assert.ts";
import type { MachineState, ReadableState, Session } from "./records.ts";

/** Bounds the work of `stepsEnd`. */
export const stepsPerHoldMax = 10_000;

/** Returns the cluster time until which a step may be working under this hold, or 0 if none is. */
export function stepsEnd(state: ReadableState, fence: number): number {
  let end = 0;
  for (const lease of state.stepLeases.get(fence) ?? []) end = Math.max(end, stepEnd(state, lease));
  return end > state.now ? end : 0;
}

/** A step that has lost its lease uses the lock-delay to stop. */
export function stepEnd({ settings }: ReadableState, { expiresAt, lockDelayMs }: Session): number {
  return expiresAt + (lockDelayMs ?? present(settings, "settings").lockDelayMs);
}

/** Makes a step lease an ordinary session. */
export function detachStep(state: MachineState, lease: Session): void {
  if (lease.stepFence !== undefined) state.stepLeases.remove(lease.stepFence, lease);
  lease.stepFence = undefined;
}

/** Handles an operator's assertion that nothing works under this hold. */
export function detachSteps(state: MachineState, fence: number): void {
  for (const lease of state.stepLeases.removeAll(fence)) lease.stepFence = undefined;
}
