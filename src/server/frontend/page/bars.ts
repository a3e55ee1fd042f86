/** Turns finished and live claims into the bars of a timeline, and arranges them in rows. Pure. */
import type { HistoryClaimView, LiveClaimView } from "../../../api/types.ts";
import type { Span } from "./time-axis.ts";

/** One claim on one name. It waits from `fromMs`, and holds from `grantedMs` until `toMs`. */
export interface Bar extends Span {
  readonly key: string;
  readonly kind: "lock" | "semaphore";
  readonly name: string;
  readonly label: string;
  readonly token?: string;
  readonly sessionRef: string;
  readonly grantedMs: number | undefined;
  readonly waitedMs: number;
  readonly heldMs: number | undefined;
  readonly fence: number | undefined;
  readonly outcome: "live" | "ok" | "failed" | "lost" | "timeout";
  /** How the claim ended, in words. */
  readonly ending: string;
}

export interface BarRow {
  /** The row's first bar, which supplies its heading. */
  readonly first: Bar;
  /** Bars that overlap in time are on different tracks, as far as `tracksMax` allows. */
  readonly bars: readonly { readonly bar: Bar; readonly track: number }[];
  readonly tracks: number;
}

const tracksMax = 6;
const cleanEnds: ReadonlySet<string> = new Set(["released", "session-closed", "cancelled"]);

export function finishedBars(claim: HistoryClaimView): readonly Bar[] {
  const outcome = outcomeOf(claim);
  return barsOf(claim, { toMs: Date.parse(claim.endedAt), outcome, ending: endingOf(claim, outcome) });
}

/** `elapsedMs` is the cluster time that has passed since the node reported the claim. */
export function liveBars(claim: LiveClaimView, nowMs: number, elapsedMs: number): readonly Bar[] {
  const { waitedMs, heldMs, state } = claim;
  const grown = heldMs === undefined ? { waitedMs: waitedMs + elapsedMs } : { heldMs: heldMs + elapsedMs };
  return barsOf({ ...claim, ...grown }, { toMs: nowMs, outcome: "live", ending: `still ${state}` });
}

function barsOf(
  claim: HistoryClaimView | LiveClaimView,
  end: Pick<Bar, "toMs" | "outcome" | "ending">,
): readonly Bar[] {
  const { claimId, label, token, sessionRef, waitedMs, heldMs, heldSince, fence } = claim;
  return claim.resources.map((resource) => {
    const name = "lock" in resource ? resource.lock : resource.semaphore;
    return {
      key: `${claimId} ${fence ?? ("revision" in claim ? `at ${claim.revision}` : "waiting")} ${name}`,
      kind: "lock" in resource ? "lock" : "semaphore",
      name,
      label,
      ...(token !== undefined && { token }),
      sessionRef,
      fromMs: Date.parse(claim.requestedAt),
      grantedMs: heldSince === undefined ? undefined : Date.parse(heldSince),
      waitedMs,
      heldMs,
      fence,
      ...end,
    };
  });
}

/** Mirrors `verdictOf`, because the browser loads only this folder. */
function outcomeOf({ fence, reason, outcome, exitCode = 0 }: HistoryClaimView): Bar["outcome"] {
  if (outcome === "lost" || (fence !== undefined && !cleanEnds.has(reason))) return "lost";
  const isFailed = outcome === undefined ? exitCode !== 0 : outcome === "failed" || outcome === "terminated";
  return isFailed ? "failed" : reason === "wait-timeout" ? "timeout" : "ok";
}

function endingOf({ reason, outcome, cause, exitCode }: HistoryClaimView, kind: Bar["outcome"]): string {
  if (kind === "lost") return cleanEnds.has(reason) ? "lost" : `lost: ${reason}`;
  if (outcome === "terminated") return cause === undefined ? outcome : `terminated: ${cause}`;
  // A job that could not be recorded has failed, although its command exited with 0.
  return exitCode === undefined || (kind === "failed" && exitCode === 0)
    ? (outcome ?? reason)
    : `exit code ${exitCode}`;
}

/** Groups the bars by `keyOf`, keeping the `rowsMax` groups that were active last, in key order. */
export function rowsOf(
  bars: readonly Bar[],
  keyOf: (bar: Bar) => string,
  rowsMax: number,
): readonly BarRow[] {
  const keys = new Set(bars.toSorted((a, b) => b.toMs - a.toMs).map(keyOf));
  const ordered = bars.toSorted((a, b) => a.fromMs - b.fromMs);
  return [...keys]
    .slice(0, rowsMax)
    .sort()
    .flatMap((key) => {
      const [first, ...rest] = ordered.filter((bar) => keyOf(bar) === key);
      return first === undefined ? [] : [{ first, ...packed([first, ...rest]) }];
    });
}

/** `bars` must be ordered by their start. */
function packed(bars: readonly Bar[]): Omit<BarRow, "first"> {
  const ends: number[] = [];
  const placed = bars.map((bar) => {
    const free = ends.findIndex((endMs) => endMs <= bar.fromMs);
    const track = free >= 0 ? free : ends.length < tracksMax ? ends.length : ends.indexOf(Math.min(...ends));
    ends[track] = Math.max(ends[track] ?? 0, bar.toMs);
    return { bar, track };
  });
  return { bars: placed, tracks: ends.length };
}
