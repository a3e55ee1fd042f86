/** Explains why a lease lapsed. Pure. See test/conformance/rules/keepalives.json. */

export interface FailedTry {
  readonly address: string;
  readonly result: string;
}

export interface Lapse {
  /** The time since the last successful renewal was sent. */
  readonly renewedAgoMs: number;
  /** The latest result from each address since then. */
  readonly tries: readonly FailedTry[];
  /** The longest time since then for which the client could not run. */
  readonly stalledMs: number;
}

/** Shorter delays are normal on a busy host. */
const stalledMsMin = 500;

export function explainLapse({ renewedAgoMs, tries, stalledMs }: Lapse): string {
  const results = tries.map(({ address, result }) => `${address} (${result.replace(/\.$/, "")})`).sort();
  return [
    `last renewed ${seconds(renewedAgoMs)} ago`,
    results.length === 0 ? "no keepalive failed" : `tried ${results.join(", ")}`,
    stalledMs < stalledMsMin
      ? "the client was not stalled"
      : `the client was stalled for ${seconds(stalledMs)}`,
  ].join("; ");
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
