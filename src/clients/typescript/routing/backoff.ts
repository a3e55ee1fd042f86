/** How long a request pauses before a retry. Pure. See test/conformance/rules/retries.json. */

export interface Backoff {
  /** The number of the request's earlier pauses. */
  readonly pauses: number;
  readonly ceilingMs?: number;
  /** The pause that the response asks for. */
  readonly retryAfterMs?: number | undefined;
}

/** Returns the pause after a failure, without jitter. */
export function backoffMs({ pauses, ceilingMs = 500, retryAfterMs }: Backoff): number {
  return retryAfterMs === undefined ? Math.min(25 * 2 ** pauses, ceilingMs) : Math.min(retryAfterMs, 2_000);
}
