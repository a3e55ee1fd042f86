/**
 * Aggregates the results of many runs and checks their coverage, because a run without faults proves nothing.
 * The minimums defined here are enforced by `main.ts`.
 */

import type { SeedResult } from "./components.ts";
import { faultKinds } from "./plan.ts";
import type { Traffic } from "./world.ts";

export interface Totals {
  seeds: number;
  failed: { readonly seed: number; readonly rule: string; readonly message: string }[];
  events: number;
  simulatedMs: number;
  operations: number;
  unknown: number;
  calm: Traffic;
  quorumSafe: Traffic;
  faults: number;
  counts: Record<string, number>;
  /** For each event, the number of seeds in which it occurred. */
  seedsWith: Record<string, number>;
}

export function noTotals(): Totals {
  return {
    seeds: 0,
    failed: [],
    events: 0,
    simulatedMs: 0,
    operations: 0,
    unknown: 0,
    calm: { operations: 0, ms: 0 },
    quorumSafe: { operations: 0, ms: 0 },
    faults: 0,
    counts: {},
    seedsWith: {},
  };
}

export function addRun(totals: Totals, result: SeedResult): void {
  const { seed, violation } = result;
  add(totals, {
    ...result,
    seeds: 1,
    failed: violation === undefined ? [] : [{ seed, rule: violation.rule, message: violation.message }],
    counts: { ...result.counts },
    seedsWith: Object.fromEntries(Object.entries(result.counts).map(([what, n]) => [what, Math.min(n, 1)])),
  });
}

export function add(totals: Totals, more: Totals): void {
  totals.seeds += more.seeds;
  totals.failed = [...totals.failed, ...more.failed].sort((a, b) => a.seed - b.seed);
  totals.events += more.events;
  totals.simulatedMs += more.simulatedMs;
  totals.operations += more.operations;
  totals.unknown += more.unknown;
  totals.calm = plus(totals.calm, more.calm);
  totals.quorumSafe = plus(totals.quorumSafe, more.quorumSafe);
  totals.faults += more.faults;
  for (const key of ["counts", "seedsWith"] as const)
    for (const [what, count] of Object.entries(more[key]))
      totals[key][what] = (totals[key][what] ?? 0) + count;
}

function plus(a: Traffic, b: Traffic): Traffic {
  return { operations: a.operations + b.operations, ms: a.ms + b.ms };
}

export function perSecond({ operations, ms }: Traffic): number {
  return ms === 0 ? 0 : operations / (ms / 1_000);
}

/** Runs that miss any of these thresholds fail, even without a violation. */
const floors = {
  /**
   * The minimum number of completed operations per second. One minimum applies before the first fault, and
   * the other during faults that leave a quorum available.
   */
  calmPerSecond: 150,
  quorumSafePerSecond: 20,
  /** The maximum fraction of operations without a response. */
  unknownShare: 0.2,
};

/**
 * Returns the thresholds and required events that these runs missed. If `withSeldom` is set, the rare events
 * are required too.
 */
export function coverageGaps(totals: Totals, options: { readonly withSeldom: boolean }): readonly string[] {
  const problems: string[] = [];
  const calm = perSecond(totals.calm);
  const safe = perSecond(totals.quorumSafe);
  if (calm < floors.calmPerSecond) problems.push(`${calm.toFixed(0)} operations/s before faults`);
  if (safe < floors.quorumSafePerSecond)
    problems.push(`${safe.toFixed(0)} operations/s in quorum-safe fault windows`);
  const share = totals.unknown / Math.max(1, totals.operations);
  if (share > floors.unknownShare) problems.push(`${(100 * share).toFixed(1)}% unknown outcomes`);
  const kinds = faultKinds.map((kind) => `fault ${kind}`);
  const wanted = [...kinds, ...commonEvents, ...(options.withSeldom ? rareEvents : [])];
  return [...problems, ...neverIn(totals, wanted)];
}

export function neverIn({ counts }: Totals, wanted: readonly string[]): readonly string[] {
  return wanted.filter((what) => (counts[what] ?? 0) === 0).map((what) => `never: ${what}`);
}

/** Events that must occur when all seeds take snapshots and change the membership. */
export const reconfigurationEvents: readonly string[] = [
  "fetch resumed",
  "fetch dropped",
  "fetch done",
  "install",
  "install over entries",
  "learner promoted",
  "members joint",
  "members changed",
  "leader removed",
  "removed member stopped",
  "started from a snapshot",
];

/**
 * Events that must occur in 100 seeds, as must every fault kind. CI's seeds vary, so list an event only if at
 * least 7% of the seeds have it. `npm run sim` prints that count.
 */
const commonEvents: readonly string[] = [
  "a pipeline ended",
  "a program is told LockLostError",
  "a program is told NotAcquiredError",
  "a step died while it waited",
  "a step gave its own permits back",
  "a step gave its wait up",
  "a step learned of a loss",
  "a step learned of an end",
  "a step went on under the hold of another",
  "acted on a read",
  "append sent",
  "broke a poll",
  "check-quorum step-down",
  "crash",
  "crash: unsynced bytes kept",
  "crash: unsynced bytes lost",
  "crash: unsynced bytes torn",
  "gave an acquire up",
  "grant after waiting",
  "grant exclusive",
  "grant permits",
  "grant shared",
  "hold ended max-hold",
  "hold ended session-closed",
  "hold ended session-expired",
  "hold ended session-killed",
  "hung up on a hold",
  "evicted entries read",
  "fetch done",
  "install over entries",
  "attempt failed",
  "attempt succeeded",
  "job-newer recorded",
  "job-newer skipped as earlier",
  "job-once recorded",
  "job-once skipped as earlier",
  "leader elected",
  "leader lost",
  "leader suspected",
  "learner promoted",
  "lease lost",
  "lease unknown",
  "leader removed",
  "log given up",
  "members changed",
  "members joint",
  "members wished for",
  "not the holder",
  "numbers given",
  "outcome claim-ended",
  "outcome claim-lost",
  "outcome keep-alive",
  "outcome session-closed",
  "outcome session-killed",
  "outcome shrunk",
  "redirected",
  "redis answer lost",
  "redis client died",
  "redis client walked away",
  "redis lease extended",
  "redis lease over",
  "redis lock released",
  "redis lock taken",
  "redis locks taken together",
  "redis use",
  "refused for lack of rights",
  "removed member stopped",
  "session expired",
  "session killed",
  "settings changed",
  "several granted at once",
  "request waited for the CPU",
  "revoked",
  "snapshot made",
  "superseded",
  "started from a snapshot",
  "stray copy",
  "changes told",
  "told gone",
  "token deleted",
  "told of ends",
  "truncated",
  "truncated two or more",
  "unanswered indeterminate",
  "unanswered no-leader",
  "use",
  "version raised",
  "vote refused",
  "walked away",
];

/** Events that must occur in 1,000 seeds. At least 0.7% of the seeds have each. */
const rareEvents: readonly string[] = [
  "a wait was served by another step",
  "crash: unsynced bytes zeroed",
  "damaged member refused",
  "fetch dropped",
  "fetch resumed",
  "flood rejected for connection",
  "flood rejected for queue",
  "flood rejected for requests",
  "freed under load",
  "renewed under load",
  "hung disk step-down",
  "library kept its session with a new secret",
  "members undone",
  "outcome already-held",
  "outcome already-waiting",
  "outcome claim-conflict",
  "stale use refused",
  "started from an older snapshot",
  "unanswered overloaded",
  "wiped member refused",
];
