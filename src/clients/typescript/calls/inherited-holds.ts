/**
 * An async context also reaches code that its callback does not await, such as the next job of a shared queue. A call
 * that requests an enclosing callback's lock is therefore not provably a deadlock, and gets some time to wait.
 */
import type { AcquireResult } from "../acquire/acquire.ts";
import { alreadyHeld } from "../acquire/denials.ts";
import { deriveController } from "../transport/abort.ts";
import type { ClientHost } from "../transport/host.ts";
import { NotAcquiredError } from "../values/errors.ts";

interface InheritedWait {
  readonly host: ClientHost;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Returns the requested name that an enclosing callback still holds, if any. */
  heldName(): string | undefined;
}

/** Runs `acquire`. Throws AlreadyHeldError if the enclosing hold outlasts the timeout, or the call's own wait. */
export async function waitBehindEnclosingHold(
  { host, timeoutMs, signal, heldName }: InheritedWait,
  acquire: (signal: AbortSignal) => Promise<AcquireResult>,
): Promise<AcquireResult> {
  const { controller, release } = deriveController(signal);
  const cancelTimer = host.after(timeoutMs, () => {
    const name = heldName();
    if (name !== undefined) controller.abort(alreadyHeld(name));
  });
  try {
    const result = await acquire(controller.signal);
    if (result.kind === "denied") throw result.error;
    return result;
  } catch (error) {
    const name = error instanceof NotAcquiredError ? heldName() : undefined;
    throw name === undefined ? error : alreadyHeld(name);
  } finally {
    cancelTimer();
    release();
  }
}
