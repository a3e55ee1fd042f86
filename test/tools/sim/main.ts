/**
 * The simulator's command line. `--seeds N [--from S]` runs many seeds on all cores, and `--seed S --trace`
 * prints the trace of a single seed. Standard output must be byte-identical across runs and machines, so it
 * contains no wall-clock times or paths. Timings go to standard error.
 */
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { present } from "../../../src/base/assert.ts";
import { errorMessageOf } from "../../../src/base/error-message.ts";
import { runSeed, type SeedResult } from "./components.ts";
import { changingPlanOf, type Plan, planOf } from "./plan.ts";
import { shrink } from "./shrink.ts";
import {
  add,
  addRun,
  coverageGaps,
  neverIn,
  noTotals,
  perSecond,
  reconfigurationEvents,
  type Totals,
} from "./totals.ts";

interface Share {
  readonly from: number;
  readonly count: number;
  readonly step: number;
  readonly overrides: PlanOverrides;
  /** No seed is started after this wall-clock time. */
  readonly untilMs: number | undefined;
}

/** Overrides for the generated plan. */
interface PlanOverrides {
  readonly plan: Partial<Plan>;
  readonly isChanging: boolean;
}

function forced({ plan, isChanging }: PlanOverrides, seed: number): Partial<Plan> {
  return isChanging ? { ...changingPlanOf(seed), ...plan } : plan;
}

/** The messages that a worker posts before and after each run. */
type WorkerMessage =
  | { readonly kind: "begins"; readonly seed: number }
  | { readonly kind: "ran"; readonly totals: Totals };

/**
 * A run that takes longer than this is considered hung: its worker is terminated and its seed fails. The
 * longest normal runs take seconds.
 */
const runMsMax = 10 * 60_000;

const help = `Usage: npm run sim -- [options]

Runs simulated clusters under faults. A seed determines its run.

Many seeds:
  --seeds N     number of seeds (default: 200)
  --from S      first seed (default: 1)
  --minutes M   start no seed after this time; with --seeds, the rest are reported as skipped
  --jobs N      worker threads (default: one per core)
  --json FILE   write the statistics to this file
  --first       stop at the first violation, and print it as JSON
  --until MS    with --first, simulate only this much of each seed

One seed:
  --seed S      run only this seed
  --trace       print its plan and every event
  --shrink      minimize a failing seed, and print the command that reproduces it

Plan:
  --plan JSON   override parts of each plan, such as '{"faults":["crash"]}'
  --changing    enable snapshots and membership changes for every seed
`;

if (isMainThread) process.exitCode = await main();
else await work(workerData as Share);

/** Prints the error and returns undefined if an option is unknown or lacks its value. */
function parseOptions() {
  try {
    return parseArgs({
      options: {
        seeds: { type: "string" },
        from: { type: "string", default: "1" },
        seed: { type: "string" },
        trace: { type: "boolean", default: false },
        shrink: { type: "boolean", default: false },
        plan: { type: "string", default: "{}" },
        changing: { type: "boolean", default: false },
        first: { type: "boolean", default: false },
        until: { type: "string" },
        jobs: { type: "string", default: String(availableParallelism()) },
        minutes: { type: "string" },
        json: { type: "string" },
        help: { type: "boolean", short: "h", default: false },
      },
    }).values;
  } catch (error) {
    process.stderr.write(`${errorMessageOf(error)}\nSee: npm run sim -- --help\n`);
    return undefined;
  }
}

async function main(): Promise<number> {
  const values = parseOptions();
  if (values === undefined) return 64;
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  const overrides = { plan: JSON.parse(values.plan) as Partial<Plan>, isChanging: values.changing };
  const from = Number(values.from);
  const isTimed = values.minutes !== undefined;
  const isEndless = isTimed && values.seeds === undefined;
  const count = isEndless ? Number.MAX_SAFE_INTEGER - from : Number(values.seeds ?? 200);
  if (values.seed !== undefined && values.shrink)
    return showShrunk(Number(values.seed), forced(overrides, Number(values.seed)));
  if (values.seed !== undefined)
    return showOne(Number(values.seed), forced(overrides, Number(values.seed)), values.trace);
  const untilMs = values.until === undefined ? undefined : Number(values.until);
  if (values.first) return showFirst(from, count, overrides, untilMs);
  const jobs = Math.min(Number(values.jobs), count);
  const endMs = isTimed ? Date.now() + Number(values.minutes) * 60_000 : undefined;
  return showMany({ from, count, step: jobs, overrides, untilMs: endMs }, { isEndless, json: values.json });
}

async function showOne(seed: number, plan: Partial<Plan>, isTraced: boolean): Promise<number> {
  const result = await runSeed(seed, { keepLines: isTraced, plan });
  if (isTraced) {
    process.stdout.write(`plan ${JSON.stringify({ ...planOf(seed), ...plan })}\n`);
    for (const line of result.lines) process.stdout.write(`${line}\n`);
  }
  process.stdout.write(`${summary(result)}\n`);
  return result.violation === undefined ? 0 : 1;
}

function summary({ seed, traceHash, events, operations, unknown, violation }: SeedResult): string {
  const verdict = violation === undefined ? "ok" : violation.message;
  return `seed ${seed} hash ${traceHash.toString(16)} events ${events} operations ${operations} unknown ${unknown}: ${verdict}`;
}

/** Prints the first violation as JSON. If the violation aborted the run, includes its simulated time. */
async function showFirst(
  from: number,
  count: number,
  overrides: PlanOverrides,
  untilMs: number | undefined,
): Promise<number> {
  for (let seed = from; seed < from + count; seed++) {
    const { violation, isBrokenOff, simulatedMs } = await runSeed(seed, {
      plan: forced(overrides, seed),
      untilMs,
    });
    if (violation === undefined) continue;
    const atMs = isBrokenOff ? simulatedMs : undefined;
    process.stdout.write(
      `${JSON.stringify({ seed, rule: violation.rule, message: violation.message, atMs })}\n`,
    );
    return 1;
  }
  return 0;
}

async function showShrunk(seed: number, plan: Partial<Plan>): Promise<number> {
  const small = await shrink(seed, plan, (text) => process.stderr.write(`${text}\n`));
  if (small === undefined) {
    process.stdout.write(`seed ${seed} causes no violation\n`);
    return 1;
  }
  const { violation, plan: smallest, faults } = small;
  process.stdout.write(`seed ${seed}: ${violation.rule}, with ${faults} faults left\n`);
  process.stdout.write(`npm run sim -- --seed ${seed} --trace --plan '${JSON.stringify(smallest)}'\n`);
  return 0;
}

async function work({ from, count, step, overrides, untilMs = Infinity }: Share): Promise<void> {
  const post = (message: WorkerMessage): void => parentPort?.postMessage(message);
  for (let seed = from; seed < from + count && Date.now() < untilMs; seed += step) {
    post({ kind: "begins", seed });
    const totals = noTotals();
    addRun(totals, await runSeed(seed, { plan: forced(overrides, seed) }));
    post({ kind: "ran", totals });
  }
}

async function showMany(
  all: Share,
  { isEndless, json }: { readonly isEndless: boolean; readonly json: string | undefined },
): Promise<number> {
  const { from, count, step, overrides } = all;
  const { plan, isChanging } = overrides;
  const started = performance.now();
  const totals = noTotals();
  const note = (more: Totals): void => {
    add(totals, more);
    for (const { seed, rule } of more.failed) process.stderr.write(`seed ${seed} violates ${rule}\n`);
    if (totals.seeds % 100 === 0) {
      process.stderr.write(`${totals.seeds}${isEndless ? "" : ` of ${count}`} seeds\n`);
    }
  };
  const shares = Array.from({ length: step }, (_, i) => ({ ...all, from: from + i, count: count - i }));
  await Promise.all(shares.map((share) => runInWorker(share, note)));
  const seconds = (performance.now() - started) / 1_000;
  const speed = {
    seconds: Math.round(seconds),
    cores: step,
    timesRealTime: Math.round(totals.simulatedMs / 1_000 / seconds / step),
    eventsPerSecond: Math.round(totals.events / seconds / step),
  };
  process.stderr.write(
    `${speed.seconds} s on ${step} cores: ${speed.timesRealTime} × real time and ${speed.eventsPerSecond} events/s per core\n`,
  );
  if (json !== undefined)
    writeFileSync(json, `${JSON.stringify({ from, ...totals, speed }, undefined, 1)}\n`);
  const skipped = isEndless ? 0 : count - totals.seeds;
  const missing = Object.keys(plan).length > 0 ? [] : missed(totals, isChanging);
  const planOption = Object.keys(plan).length > 0 ? ` --plan '${JSON.stringify(plan)}'` : "";
  return report(totals, { from, skipped, missing, more: `${isChanging ? " --changing" : ""}${planOption}` });
}

/**
 * Runs a subset of the seeds in a worker. If a run hangs, its seed fails and the worker's remaining seeds are
 * skipped.
 */
function runInWorker(share: Share, note: (totals: Totals) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    // Most objects are short-lived, so a large young generation reduces the run time by 10%.
    const resourceLimits = { maxYoungGenerationSizeMb: 128 };
    const worker = new Worker(new URL(import.meta.url), { workerData: share, resourceLimits });
    let current: number | undefined;
    const endless = setTimeout(() => {
      const seed = present(current, "the running seed");
      const message = `endless: the run did not finish within ${runMsMax / 60_000} minutes`;
      note({ ...noTotals(), seeds: 1, failed: [{ seed, rule: "endless", message }] });
      worker.removeAllListeners();
      void worker.terminate();
      resolve();
    }, runMsMax);
    worker.on("message", (message: WorkerMessage) => {
      endless.refresh();
      if (message.kind === "ran") note(message.totals);
      else current = message.seed;
    });
    worker.once("error", reject);
    worker.once("exit", (code) => {
      clearTimeout(endless);
      if (code === 0) resolve();
      else reject(new Error(`a worker exited with ${code}`));
    });
  });
}

/** Returns the coverage and throughput minimums that these runs failed to reach. */
function missed(totals: Totals, isChanging: boolean): readonly string[] {
  if (totals.seeds < 100) return [];
  return isChanging
    ? neverIn(totals, reconfigurationEvents)
    : coverageGaps(totals, { withSeldom: totals.seeds >= 1_000 });
}

function report(
  totals: Totals,
  {
    from,
    skipped,
    missing,
    more,
  }: {
    readonly from: number;
    readonly skipped: number;
    readonly missing: readonly string[];
    /** Extra arguments for the command that replays a seed. */
    readonly more: string;
  },
): number {
  const { seeds, failed, events, simulatedMs, operations, unknown, calm, quorumSafe, faults, counts } =
    totals;
  const out = (line: string): void => void process.stdout.write(`${line}\n`);
  for (const [what, count] of Object.entries(counts).sort(([a], [b]) => (a < b ? -1 : 1)))
    out(`${String(count).padStart(10)} in ${String(totals.seedsWith[what]).padStart(4)} seeds: ${what}`);
  out(
    `${seeds} seeds from ${from}: ${(simulatedMs / 3_600_000).toFixed(2)} h of cluster time, ${events} events, ${faults} faults`,
  );
  out(
    `${operations} operations, ${((100 * unknown) / Math.max(1, operations)).toFixed(2)}% with unknown outcome; ` +
      `${perSecond(calm).toFixed(0)}/s before faults, ${perSecond(quorumSafe).toFixed(0)}/s in quorum-safe fault windows`,
  );
  for (const { seed, message } of failed)
    out(
      `FAILED seed ${seed}: ${message.split("\n")[0]}\nreplay: npm run sim -- --seed ${seed} --trace${more}`,
    );
  for (const what of missing) out(`MISSED ${what}`);
  if (skipped > 0) out(`${skipped} seeds were not run, because time ran out or an earlier run hung`);
  out(`${seeds - failed.length} passed, ${failed.length + missing.length} failed, ${skipped} skipped`);
  return failed.length + missing.length === 0 ? 0 : 1;
}
