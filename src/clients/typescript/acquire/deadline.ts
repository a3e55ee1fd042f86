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

/** Calls `run` with a request whose signal is also aborted at the deadline, with the error for the caller. */
export async function withDeadline<T>(
  { clock }: AcquireContext,
  request: AcquireRequest,
  progress: CallProgress,
  run: (request: AcquireRequest) => Promise<T>,
): Promise<T> {
  const { controller, release } = deriveController(request.signal);
  const { deadlineMs = 0 } = request;
  const cancelTimer = clock.host.after(deadlineMs + graceMs, () => {
    progress.isPastDeadline = true;
    controller.abort(errorAtDeadline(request, progress));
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
