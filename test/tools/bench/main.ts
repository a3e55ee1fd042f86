/**
 * The entry point of `npm run bench`: parses the arguments, runs the selected workloads, and writes and
 * prints the result. Progress goes to stderr and the result to stdout. Takes no measurements itself.
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type BesideSystem, besideResults, startBeside } from "./beside.ts";
import { failoverTable, latencyTable, resourceTable, sustainedTable } from "./comparison.ts";
import { contendedSteps, runContendedWindows } from "./contended-runs.ts";
import { crowdSteps, runCrowds, runCrowdsBeside } from "./crowd-runs.ts";
import { benchmarkFiles } from "./docs.ts";
import { checkout, machine, measureDisk } from "./environment.ts";
import { type FailoverPlan, failoverSteps, runFailovers } from "./failover-runs.ts";
import { idleSteps, runIdleWindows } from "./idle-runs.ts";
import { librarySteps, libraryTable, runLibraries } from "./library-runs.ts";
import { millionSteps, runMillion } from "./million-runs.ts";
import { type BenchOptions, type BuiltInName, help, parseOptions, UsageError } from "./options.ts";
import { breakdownStep, libraryUrl, pairsSteps, runBreakdown, runPairsWindows } from "./pairs-runs.ts";
import { driverCommand } from "./peers/launch.ts";
import { findIsolation } from "./peers/network.ts";
import type { Command } from "./peers/system.ts";
import { checkInstalled, systems } from "./peers/systems.ts";
import { CleanUps } from "./processes.ts";
import { Progress } from "./progress.ts";
import { type BenchResult, type BesideRow, type ContendedRow, resultFormat } from "./result.ts";
import { runSustained, sustainedSteps } from "./sustained-runs.ts";
import { sectionsOf } from "./tables.ts";
import { runWatchWindows, watchSteps } from "./watch-runs.ts";
import { runYears, yearsSteps } from "./years-runs.ts";

/**
 * Resolves to the exit code: 0 on success, 1 on failure, 64 for invalid arguments. On a signal, the process
 * exits with 130.
 */
export async function main(args: readonly string[], root: string): Promise<number> {
  let options: BenchOptions;
  try {
    options = parseOptions(args);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`bench: ${error.message}\n\n${help}`);
    return 64;
  }
  if (options.isHelp) process.stdout.write(help);
  if (options.isHelp) return 0;
  if (options.isDocs) return writePages(root);
  const cleanUps = new CleanUps();
  const isStopped = stopOnSignals(cleanUps);
  try {
    const written = JSON.stringify(await measure(options, { args, root, cleanUps }), rounded, 2);
    // Print the rounded values, so that the output matches the file exactly.
    const result = JSON.parse(written) as BenchResult;
    const out = resolve(root, options.out);
    mkdirSync(dirname(out), { recursive: true });
    writeFileSync(out, `${written}\n`);
    process.stderr.write(`bench: result written to ${options.out}\n`);
    process.stdout.write(options.isJson ? `${JSON.stringify(result)}\n` : formatResult(result));
    return 0;
  } catch (error) {
    // Errors caused by a deliberate shutdown are not reported.
    if (isStopped()) return 130;
    process.stderr.write(`bench: ${error instanceof Error ? error.message : String(error)}\n`);
    return 1;
  } finally {
    await cleanUps.runAll();
  }
}

/** Returns a function that reports whether a signal was received. */
function stopOnSignals(cleanUps: CleanUps): () => boolean {
  let isStopping = false;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      if (isStopping) return;
      isStopping = true;
      process.stderr.write(`bench: ${signal}: cleaning up\n`);
      void cleanUps.runAll().finally(() => process.exit(130));
    });
  }
  return () => isStopping;
}

interface Context {
  readonly args: readonly string[];
  readonly root: string;
  readonly cleanUps: CleanUps;
}

async function measure(options: BenchOptions, { args, root, cleanUps }: Context): Promise<BenchResult> {
  const builtIn = options.beside.flatMap((other) => (other.command === undefined ? [other.name] : []));
  prepareDrivers(builtIn);
  const data = options.data === undefined ? tmpdir() : resolve(root, options.data);
  mkdirSync(data, { recursive: true });
  const clusterOptions = { data, cleanUps };
  const hasPairs = options.workloads.includes("W1a");
  const hasFailover = options.workloads.includes("W4");
  const hasYears = options.workloads.includes("W6");
  const hasMillion = options.workloads.includes("W5");
  const hasIdle = options.workloads.includes("W7");
  const hasWatchers = options.workloads.includes("W9");
  const hasCrowd = options.workloads.includes("W8");
  const hasSustained = options.workloads.includes("W10");
  const hasLibraries = options.workloads.includes("W11");
  const contendedWorkloads = (["W2", "W3"] as const).filter((each) => options.workloads.includes(each));
  const million = { locks: options.locks, rounds: options.rounds, library: libraryUrl };
  const diskMs = options.isQuick ? 1_000 : 3_000;
  const beside =
    hasPairs || hasCrowd || hasSustained || hasLibraries || contendedWorkloads.length > 0
      ? options.beside
      : [];
  const besideNames = beside.map(({ name }) => name);
  const failoverPlan = hasFailover ? planFailovers(options, builtIn) : undefined;
  const skippedFaults = options.faults.filter((fault) => failoverPlan?.faults.includes(fault) === false);
  if (skippedFaults.length > 0)
    process.stderr.write(
      "bench: skipping the drop fault, which needs network namespaces (unshare, nsenter, ip)\n",
    );
  const progress = new Progress(
    [
      { title: "measuring fdatasync latency", seconds: diskMs / 1_000 },
      ...(hasIdle ? idleSteps(options) : []),
      ...(hasWatchers ? watchSteps(options) : []),
      ...(hasCrowd ? crowdSteps(options) : []),
      ...beside.flatMap(({ name, command }) => [
        { title: `starting ${name}`, seconds: 12 },
        ...(hasCrowd && command !== undefined ? crowdSteps(options, true) : []),
      ]),
      ...(hasSustained ? sustainedSteps(options, besideNames) : []),
      ...(hasLibraries ? librarySteps(options, beside.length) : []),
      ...(hasPairs ? pairsSteps(options, besideNames) : []),
      ...contendedWorkloads.flatMap((each) => contendedSteps(each, options, beside.length)),
      ...(hasPairs ? [breakdownStep] : []),
      ...(failoverPlan === undefined ? [] : failoverSteps(failoverPlan)),
      ...(hasMillion ? millionSteps(million) : []),
      ...(hasYears ? yearsSteps(options) : []),
    ],
    (line) => process.stderr.write(`${line}\n`),
  );

  progress.begin();
  const disk = await measureDisk(data, diskMs);
  // W7 fails if the open file limit is too low. Run W7 before the long workloads, so that this failure comes
  // early.
  const idle = hasIdle ? await runIdleWindows(options, clusterOptions, progress) : undefined;
  const watched = hasWatchers ? await runWatchWindows(options, clusterOptions, progress) : undefined;
  const crowds = hasCrowd ? [...(await runCrowds(options, clusterOptions, progress))] : undefined;
  const theirs = new Map<BesideSystem, BesideRow[]>();
  for (const other of beside) {
    progress.begin();
    const command: Command =
      other.command === undefined
        ? driverCommand({ name: other.name, data })
        : ["/bin/sh", "-c", other.command];
    const system = await startBeside(other.name, command, cleanUps);
    theirs.set(system, []);
    if (crowds !== undefined && system.workloads.includes("W8"))
      crowds.push(...(await runCrowdsBeside(options, system, progress)));
    else if (hasCrowd) progress.note(`${system.name} does not support W8`);
  }
  const sustained = hasSustained
    ? await runSustained(options, clusterOptions, { others: theirs.keys(), progress })
    : undefined;
  const libraries = hasLibraries
    ? await runLibraries(options, clusterOptions, { others: [...theirs.keys()], progress })
    : undefined;
  const pairs = hasPairs ? await runPairsWindows(options, clusterOptions, { theirs, progress }) : undefined;
  const idleCores = pairs?.idleCores.get("Holdfast");
  const contended: ContendedRow[] = [];
  for (const each of contendedWorkloads)
    contended.push(...(await runContendedWindows(each, options, { ...clusterOptions, theirs, progress })));
  for (const system of theirs.keys()) await system.stop();
  if (hasPairs) progress.begin();
  const breakdown = hasPairs ? await runBreakdown(options, clusterOptions) : undefined;
  const failovers = failoverPlan && (await runFailovers(failoverPlan, clusterOptions, progress));
  const held = hasMillion ? await runMillion(million, clusterOptions, progress) : undefined;
  const years = hasYears ? await runYears(options, clusterOptions, progress) : undefined;
  return {
    format: resultFormat,
    date: new Date().toISOString(),
    command: formatCommand(args),
    isQuick: options.isQuick,
    ...checkout(root),
    machine: machine(),
    disk,
    windows: pairs?.windows ?? [],
    beside: besideResults(theirs, pairs?.idleCores ?? new Map(), failovers?.theirs ?? []),
    failovers: failovers?.ours ?? [],
    ...(skippedFaults.length === 0 ? {} : { skippedFaults }),
    ...(idleCores === undefined ? {} : { idleCores }),
    ...(breakdown === undefined ? {} : { breakdown }),
    ...(contended.length === 0 ? {} : { contended }),
    ...(held === undefined ? {} : { million: held }),
    ...(years === undefined ? {} : { years }),
    ...(sustained === undefined ? {} : { sustained }),
    ...(libraries === undefined ? {} : { libraries }),
    ...(idle === undefined ? {} : { idle }),
    ...(watched === undefined ? {} : { watched }),
    ...(crowds === undefined ? {} : { crowds }),
  };
}

/** Throws if a program is missing or a load client does not compile. */
function prepareDrivers(names: readonly BuiltInName[]): void {
  checkInstalled(names);
  for (const name of names) {
    process.stderr.write(`bench: preparing the driver for ${name}\n`);
    systems[name].build?.();
  }
}

function planFailovers(options: BenchOptions, others: readonly BuiltInName[]): FailoverPlan {
  const isolation = options.faults.includes("drop") ? findIsolation() : undefined;
  const faults = options.faults.filter((fault) => fault !== "drop" || isolation !== undefined);
  return { ...options, faults, others, isolation };
}

/** Formats the arguments without the `--beside` commands, which contain machine-specific paths. */
function formatCommand(args: readonly string[]): string {
  return args.map((arg) => arg.replace(/^((?:--beside=)?[\w.-]+)=.*[/ ].*$/, "$1=…")).join(" ");
}

/** Rounds to five significant digits to keep the file small. The measurements are less precise than that. */
function rounded(_key: string, value: unknown): unknown {
  return typeof value === "number" && !Number.isInteger(value) ? Number(value.toPrecision(5)) : value;
}

function formatResult(result: BenchResult): string {
  const sections = sectionsOf(result).map(({ title, text, table }) =>
    [title, ...(text === undefined ? [] : [text]), "", table].join("\n"),
  );
  const comparisons = Object.entries({
    "Acquire latency, ms": latencyTable(result),
    "Memory and idle CPU": resourceTable(result),
    "Failover, ms": failoverTable(result),
  }).flatMap(([title, table]) =>
    table === undefined || result.beside.length === 0 ? [] : `${title}\n\n${table}`,
  );
  const sustained =
    result.sustained === undefined ? [] : [`W10, memory in MiB\n\n${sustainedTable(result.sustained)}`];
  const libraries =
    result.libraries === undefined ? [] : [`W11\n\n${libraryTable({ "": result.libraries })}`];
  return `${[...sections, ...comparisons, ...sustained, ...libraries].join("\n\n")}\n`;
}

function writePages(root: string): number {
  for (const [file, text] of benchmarkFiles(root)) {
    writeFileSync(join(root, file), text);
    process.stderr.write(`bench: wrote ${file}\n`);
  }
  return 0;
}
