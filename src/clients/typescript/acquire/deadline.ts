/**
 * The `deadlineMs` of an acquire. The cluster normally ends the wait by then, and names the blocking claims. This
 * covers a cluster that does not respond, and the time before the claim is sent.
 */
import { deriveController } from "../transport/abort.ts";
import { IndeterminateError, NotAcquiredError, UnavailableError } from "../values/errors.ts";
import { wantedName } from "../values/resources.ts";
import type { AcquireContext, AcquireRequest, CallProgress } from "./acquire-request.ts";

/** Time for the cluster's own response to the end of the wait. */
const graceMs = 100;
/** More time for that after a wait limit, because naming the blocking claims takes two round trips. */
const queuedGraceMs = 1_000;

/** Calls `run` with a request whose signal is also aborted at the deadline, with the error for the caller. */
export async function withDeadline<T>(
  { clock }: AcquireContext,
  request: AcquireRequest,
  progress: CallProgress,
  run: (request: AcquireRequest) => Promise<T>,
): Promise<T> {
  const { controller, release } = deriveController(request.signal);
  const { deadlineMs = 0, slackMs = 0, scope } = request;
  const expire = (): void => {
    progress.isPastDeadline = true;
    controller.abort(errorAtDeadline(request, progress));
  };
  // A named holder's claim cannot be withdrawn, so its caller must learn of a late grant.
  const extraMs = Math.min(slackMs, scope === "named-holder" ? Infinity : queuedGraceMs);
  let cancelTimer = clock.host.after(deadlineMs + graceMs, () => {
    if (!progress.wasQueued || extraMs <= 0) expire();
    else if (extraMs < Infinity) cancelTimer = clock.host.after(extraMs, expire);
  });
  try {
    return await run({ ...request, signal: controller.signal });
  } finally {
    cancelTimer();
    release();
  }
}

function errorAtDeadline({ wanted, deadlineMs }: AcquireRequest, progress: CallProgress): Error {
  const name = wantedName(wanted);
  if (progress.wasQueued) return new NotAcquiredError(name, { code: "wait-timeout" });
  const { failureText } = progress.submission ?? {};
  const cause = failureText === undefined ? "" : ` (${failureText})`;
  const why = `no node served the acquire of ${name} within its deadline of ${deadlineMs} ms${cause}`;
  return progress.submission?.mayHaveApplied === true
    ? new IndeterminateError(`outcome unknown: ${why}`)
    : new UnavailableError(`the cluster is currently unavailable: ${why}`);
}
