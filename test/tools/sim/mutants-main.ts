/**
 * `npm run mutants`: compiles each mutant and runs it with its seed from `mutants.json`. The mutant must
 * violate a rule, no matter which. The unmodified code must pass with the same seed and plan. That baseline
 * run ends a few seconds after the mutant's point of failure. A mutant may survive its recorded seed, because
 * any behavior change alters a seed's run. Such a mutant must be killed by one of the first `movedSeedsMax`
 * seeds, and is reported as moved.
 *
 * `--search` finds and records the first killing seed for every mutant. `--update` does the same only for
 * mutants that survive their recorded seed. `--only TEXT` selects mutants whose name contains TEXT.
 * `--shard K/N` selects every N-th mutant, starting with the K-th. `--jobs N` sets the parallelism.
 * Run from the repository root.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { shellQuote } from "../../../src/base/shell-quote.ts";
import { instantCpu } from "./cpu.ts";
import { type Kill, type Kills, type Mutant, mutants, seedsMax } from "./mutants.ts";
import { copyWithBug } from "./patched.ts";
import type { Plan } from "./plan.ts";

const outDir = "test/.artifacts/mutants";
const record = "test/tools/sim/mutants.json";
/** Skip seed 1, which happens to generate 200 clients. It kills most mutants, but is slow. */
const firstSeed = 2;
/** A seed takes only seconds, even on a busy machine. A run that exceeds this limit is considered hung. */
const seedMsMax = 600_000;
/**
 * V8 flags that save about 20% of the run time. The runs are so short that most code is not worth optimizing.
 * Only V8 11 (Node.js 20) is given `--interrupt-budget`, because Node.js 24 rejects it.
 */
const forShortRuns = [
  "--always-sparkplug",
  "--max-semi-space-size=64",
  ...(process.versions.v8.startsWith("11.") ? ["--interrupt-budget=200000"] : []),
];
/**
 * How long the unmodified code keeps running after the mutant's kill time, in simulated time. A faulty check
 * would also fail the unmodified code, but possibly slightly later.
 */
const baselineExtraMs = 5_000;
/** How many seeds to try for a mutant that survives its recorded seed. The median killing seed is 3. */
const movedSeedsMax = 100;

/**
 * `atMs` is the simulated time at which the violation aborted the run. It is undefined if the violation was
 * found in the final history.
 */
type Found = Kill & { readonly atMs?: number; readonly message: string };

interface Verdict {
  readonly mutant: Mutant;
  readonly kill: Kill | undefined;
  /** The reason that the mutant's check failed. Undefined if the mutant was killed as expected. */
  readonly failure: string | undefined;
  /** The recorded seed, if it no longer kills the mutant. */
  readonly movedFrom?: number;
}

/**
 * Library clients, membership changes, Redis clients, multi-lock claims, early suspicion, restless waiters and
 * a busy CPU are enabled only for mutants that need them. These features alter a run, and most make it longer.
 */
const basis: Partial<Plan> = {
  programs: 0,
  joiners: 0,
  redis: 0,
  pipelines: 0,
  jobRunners: 0,
  traits: [],
  several: 0,
  suspectsEarly: false,
  restlessness: 0,
  cpu: instantCpu,
  // The checks of an overloaded seed presume a leader that keeps its quorum.
  isOverloaded: false,
};

/**
 * Cached results of the unmodified code, keyed by seed, end time and plan. Mutants that need a full-length
 * run can share one result.
 */
const baselineRuns = new Map<string, Promise<Found | undefined>>();

process.exitCode = await main();

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      search: { type: "boolean", default: false },
      update: { type: "boolean", default: false },
      only: { type: "string", multiple: true, default: [""] },
      shard: { type: "string", default: "1/1" },
      jobs: { type: "string", default: String(availableParallelism()) },
      /** The maximum number of seeds to search. */
      seeds: { type: "string", default: String(seedsMax) },
    },
  });
  const recorded = readRecord();
  const [shard = 0, shards = 0] = values.shard.split("/").map(Number);
  const chosen = mutants.filter(
    ({ name }, i) => i % shards === shard - 1 && values.only.some((text) => name.includes(text)),
  );
  if (chosen.length === 0) throw new Error("--only and --shard select no mutant");
  const started = performance.now();
  const isSearch = values.search || values.update;
  const known: Verdict[] = [];
  const verdicts = await mapConcurrently(chosen, Number(values.jobs), async (mutant) => {
    const begun = performance.now();
    const verdict = await testMutant(mutant, async (main) => {
      const again = values.search ? undefined : await replayRecordedSeed(mutant, main, recorded[mutant.name]);
      const isEnough = again !== undefined && (!values.update || again.failure === undefined);
      return isEnough ? again : searchSeeds(mutant, main, Number(values.seeds));
    });
    process.stdout.write(`${lineOf(verdict)}\n`);
    process.stderr.write(`${((performance.now() - begun) / 1_000).toFixed(1)} s for ${mutant.name}\n`);
    known.push(verdict);
    if (isSearch) save(recorded, known);
    return verdict;
  });
  process.stderr.write(`${((performance.now() - started) / 1_000).toFixed(1)} s\n`);
  if (isSearch) showSeeds();
  return report(verdicts, isSearch);
}

function lineOf({ mutant, kill, failure, movedFrom }: Verdict): string {
  const moved = movedFrom === undefined ? "" : ` (moved: seed ${movedFrom} no longer catches it)`;
  const how = kill === undefined ? "" : `seed ${kill.seed}, ${kill.rule}${moved}`;
  return `${failure === undefined ? "caught" : "FAILED"} ${mutant.name}: ${failure ?? how}`;
}

/** Maps over the items, at most `concurrency` at a time, and returns the results in order. */
async function mapConcurrently<T, R>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<R>,
): Promise<readonly R[]> {
  const results: R[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let i = next++; i < items.length; i = next++) results[i] = await work(items[i] as T);
  };
  await Promise.all(Array.from({ length: Math.max(1, concurrency) }, worker));
  return results;
}

// ---- one mutant -------------------------------------------------------------------------------------------

/** Builds the mutant and calls `find` to get the seed that kills it. */
async function testMutant(
  mutant: Mutant,
  find: (main: string) => Promise<Omit<Verdict, "mutant">>,
): Promise<Verdict> {
  try {
    return { mutant, ...(await find(build(mutant))) };
  } catch (error) {
    return { mutant, kill: undefined, failure: error instanceof Error ? error.message : String(error) };
  }
}

/** Runs the recorded seed. If the mutant survives that seed, searches the lowest-numbered seeds. */
async function replayRecordedSeed(
  mutant: Mutant,
  main: string,
  known: Kill | undefined,
): Promise<Omit<Verdict, "mutant">> {
  if (known === undefined) return { kill: undefined, failure: "no seed is recorded" };
  const { seed } = known;
  const found = await firstKill(main, mutant.plan, { from: seed, seeds: 1 });
  if (found === undefined) return { ...(await searchSeeds(mutant, main, movedSeedsMax)), movedFrom: seed };
  return judge(mutant, found);
}

/** Finds the first seed that kills the mutant, and checks that the unmodified code passes with that seed. */
async function searchSeeds(mutant: Mutant, main: string, seeds: number): Promise<Omit<Verdict, "mutant">> {
  const found = await firstKill(main, mutant.plan, { from: firstSeed, seeds });
  if (found === undefined) return { kill: undefined, failure: `not caught within ${seeds} seeds` };
  return judge(mutant, found);
}

async function judge(mutant: Mutant, found: Found): Promise<Omit<Verdict, "mutant">> {
  const { seed, rule } = found;
  const baselineKill = await runBaseline(mutant.plan, found);
  const kill: Kill = { seed, rule };
  if (baselineKill !== undefined)
    return { kill, failure: `the unmodified code also violates ${baselineKill.rule} with seed ${seed}` };
  // Patches are not type-checked, so one that uses a renamed identifier crashes without testing any checker.
  const [stale] = /ReferenceError: .*|TypeError: .* is not a function/.exec(found.message) ?? [];
  return { kill, failure: stale === undefined ? undefined : `the patch is outdated: ${stale}` };
}

/** Returns the path of a simulator with the mutant's bug. */
function build(mutant: Mutant): string {
  const copy = join(outDir, String(mutants.indexOf(mutant)));
  copyWithBug(join(outDir, "sound"), copy, mutant);
  return join(copy, "test/tools/sim/main.js");
}

// ---- running ----------------------------------------------------------------------------------------------

function runBaseline(plan: Mutant["plan"], { seed, atMs }: Found): Promise<Found | undefined> {
  const key = `${seed} ${atMs} ${JSON.stringify(plan)}`;
  const known =
    baselineRuns.get(key) ??
    firstKill(join(outDir, "sound/test/tools/sim/main.js"), plan, {
      from: seed,
      seeds: 1,
      untilMs: atMs === undefined ? undefined : atMs + baselineExtraMs,
    });
  baselineRuns.set(key, known);
  return known;
}

/** Returns the first violation among these seeds, or undefined if there is none. */
async function firstKill(
  main: string,
  plan: Mutant["plan"],
  {
    from,
    seeds,
    untilMs,
  }: { readonly from: number; readonly seeds: number; readonly untilMs?: number | undefined },
): Promise<Found | undefined> {
  const args = [
    "--first",
    "--plan",
    JSON.stringify(plan === "ordinary" ? {} : { ...basis, ...plan }),
    "--from",
    String(from),
    "--seeds",
    String(seeds),
    ...(untilMs === undefined ? [] : ["--until", String(untilMs)]),
  ];
  const ran = await runNode([...forShortRuns, main, ...args], seedMsMax + 10_000 * seeds);
  if (ran.status === 0) return undefined;
  try {
    return JSON.parse(ran.output) as Found;
  } catch {
    throw new Error(`the simulator exited with ${ran.status}: ${ran.errors}`);
  }
}

interface ProcessResult {
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

/** Runs a Node.js process to completion, killing it after `limitMs`. */
function runNode(args: readonly string[], limitMs: number): Promise<ProcessResult> {
  return new Promise((resolve, reject) => {
    const child: ChildProcess = spawn(process.execPath, args, { timeout: limitMs });
    let output = "";
    let errors = "";
    child.stdout?.on("data", (part: Buffer) => (output += part.toString()));
    child.stderr?.on("data", (part: Buffer) => (errors += part.toString()));
    child.once("error", reject);
    child.once("close", (status) => resolve({ status, output, errors }));
  });
}

// ---- results ----------------------------------------------------------------------------------------------

/**
 * Saves the seeds in the order of the mutant list. Mutants outside the search keep their seed. Surviving
 * mutants get no seed.
 */
function save(recorded: Kills, verdicts: readonly Verdict[]): void {
  const kills = mutants.flatMap(({ name }): [string, Kill][] => {
    const verdict = verdicts.find(({ mutant }) => mutant.name === name);
    const kill =
      verdict === undefined ? recorded[name] : verdict.failure === undefined ? verdict.kill : undefined;
    return kill === undefined ? [] : [[name, kill]];
  });
  writeFileSync(record, `${JSON.stringify(Object.fromEntries(kills), null, 2)}\n`);
}

function readRecord(): Kills {
  return JSON.parse(readFileSync(record, "utf8")) as Kills;
}

function showSeeds(): void {
  const seeds = Object.values(readRecord())
    .map(({ seed }) => seed)
    .sort((a, b) => a - b);
  process.stdout.write(`seeds ${seeds.join(" ")}: median ${seeds[seeds.length >> 1]}\n`);
}

function report(verdicts: readonly Verdict[], isSearch: boolean): number {
  const failed = verdicts.filter(({ failure }) => failure !== undefined).length;
  const moved = verdicts.filter(({ movedFrom }) => movedFrom !== undefined).length;
  if (!isSearch && failed + moved > 0)
    process.stdout.write(
      "Any behavior change alters what a seed does. To find new seeds, run: npm run mutants -- --update\n",
    );
  for (const { mutant, failure } of verdicts)
    if (failure !== undefined)
      process.stdout.write(`replay: npm run mutants -- --only ${shellQuote(mutant.name)}\n`);
  process.stdout.write(`${verdicts.length - failed} passed, ${failed} failed, 0 skipped\n`);
  return failed === 0 ? 0 : 1;
}
