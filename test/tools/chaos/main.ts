/**
 * The entry point of `npm run chaos`: parses the arguments, runs clusters under faults, and reports the
 * results. Progress goes to stderr and statistics to stdout, ending with `N passed, N failed, N skipped`.
 * Artifacts from failed runs are saved in test/.artifacts/chaos.
 */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { checkEach, checkers } from "../check/all.ts";
import { decodeHistory, encodeHistory, formatFindings } from "../check/format.ts";
import { probeDisks } from "./disks.ts";
import { missingFor } from "./faults.ts";
import { missingLanguages } from "./languages.ts";
import { type ChaosOptions, help, parseOptions, UsageError } from "./options.ts";
import { runProduction } from "./production/main.ts";
import { countsOf, type FaultCounts, formatEvents, formatRunResult, formatTimeline } from "./report.ts";
import { type RunArtifacts, type RunResult, runCluster } from "./run.ts";
import { faultKinds, shareOfKinds } from "./schedule.ts";

/**
 * Resolves to the exit code: 0 if all checks passed, 1 if any failed, 64 for invalid arguments. On a signal,
 * the process exits with 130.
 */
export async function main(args: readonly string[], root: string): Promise<number> {
  let options: ChaosOptions;
  try {
    options = parseOptions(args);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`chaos: ${error.message}\n\n${help}`);
    return 64;
  }
  if (options.isHelp) process.stdout.write(help);
  if (options.isHelp) return 0;
  if (options.judge !== undefined) return checkFile(resolve(root, options.judge));
  if (options.profile === "production") return runProduction(options);
  const session = new ChaosSession(options, root);
  return session.run();
}

/** Checks a saved history and prints how long each checker took. */
function checkFile(path: string): number {
  const history = decodeHistory(readFileSync(path, "utf8"));
  process.stdout.write(`${history.operations.length} operations\n`);
  let failed = 0;
  let began = performance.now();
  for (const { name, findings } of checkEach(history)) {
    const ms = (performance.now() - began).toFixed(0);
    began = performance.now();
    process.stdout.write(`${name}: ${findings.length === 0 ? "ok" : "FAILED"}, ${ms} ms\n`);
    if (findings.length === 0) continue;
    failed++;
    process.stdout.write(`${formatFindings(history, findings)}\n`);
  }
  process.stdout.write(`${checkers.length - failed} passed, ${failed} failed, 0 skipped\n`);
  return failed === 0 ? 0 : 1;
}

interface RunSummary {
  readonly seed: number;
  readonly nodes: number;
  readonly figures: RunResult["figures"];
  readonly checks: RunResult["checks"];
  readonly findings: RunResult["findings"];
  readonly faults: FaultCounts;
  readonly kept: string | undefined;
}

/**
 * The run fails if more than this fraction of its faults are indeterminate. Such a run has tested too little.
 */
const indeterminateShareMax = 0.15;

class ChaosSession {
  readonly #options: ChaosOptions;
  readonly #root: string;
  readonly #open = new Set<() => Promise<void>>();
  readonly #summaries: RunSummary[] = [];
  #isStopping = false;

  constructor(options: ChaosOptions, root: string) {
    this.#options = options;
    this.#root = root;
  }

  async run(): Promise<number> {
    this.#stopOnSignals();
    const { seed, rounds, minutes } = this.#options;
    const until = performance.now() + (minutes ?? 0) * 60_000;
    let round = 0;
    try {
      for (; !this.#isStopping && (round < rounds || performance.now() < until); round++)
        await this.#round(seed + round);
    } catch (error) {
      // Errors caused by a deliberate shutdown are not reported.
      if (!this.#isStopping)
        process.stderr.write(`chaos: ${error instanceof Error ? error.stack : String(error)}\n`);
      await this.#endAll();
      if (this.#isStopping) return 130;
      this.#printReplay(seed + round);
      process.stdout.write("0 passed, 1 failed, 0 skipped\n");
      return 1;
    }
    return this.#isStopping ? 130 : this.#close();
  }

  async #round(seed: number): Promise<void> {
    const { nodes, faults, kinds, isKept } = this.#options;
    const abilities = await probeDisks();
    for (const [part, count] of nodes.entries()) {
      if (this.#isStopping) return;
      const share = Math.floor(faults / nodes.length) + (part < faults % nodes.length ? 1 : 0);
      if (share === 0) continue;
      // Remove the artifacts of an earlier run with this seed, so that they are not mixed with this run's.
      rmSync(this.#directoryOf({ seed, nodes: count }), { recursive: true, force: true });
      const result = await runCluster({
        seed,
        nodes: count,
        faults: share,
        mustHave: shareOfKinds(kinds, { seed, part, parts: nodes.length }),
        kinds,
        abilities,
        progress: (line) => process.stderr.write(`chaos: seed ${seed}, ${line}\n`),
        isStopping: () => this.#isStopping,
        onOpen: (end) => {
          this.#open.add(end);
          return () => void this.#open.delete(end);
        },
        onHistory: (history) =>
          this.#write({ seed, nodes: count }, { "history.jsonl": encodeHistory(history) }),
        onCollapse: (artifacts) => {
          if (!this.#isStopping)
            this.#keepFiles(artifacts, { "timeline.txt": formatEvents(artifacts.timeline.events) });
        },
      });
      const isBroken = result.checks.some((check) => !check.isKept);
      const kept =
        isBroken || isKept ? this.#keepFiles(result, { "timeline.txt": formatTimeline(result) }) : undefined;
      if (kept === undefined) rmSync(this.#directoryOf(result), { recursive: true, force: true });
      await result.dispose();
      const { figures, checks, findings } = result;
      const summary = { seed, nodes: count, figures, checks, findings, faults: countsOf(result.done), kept };
      this.#summaries.push(summary);
      process.stdout.write(formatRunResult(summary));
      if (isBroken) this.#printReplay(seed);
    }
  }

  /** The command injects the same faults. The timing of the workload differs from run to run. */
  #printReplay(seed: number): void {
    const { nodes, faults, kinds } = this.#options;
    const size = nodes.length === 1 ? ` --nodes ${nodes[0]}` : "";
    const only = kinds === faultKinds ? "" : ` --kinds ${kinds.join()}`;
    process.stdout.write(`replay: npm run chaos -- --seed ${seed} --faults ${faults}${size}${only}\n`);
  }

  #directoryOf({ seed, nodes }: Pick<RunArtifacts, "seed" | "nodes">): string {
    return join(this.#root, "test/.artifacts/chaos", `seed-${seed}-${nodes}-nodes`);
  }

  #write(run: Pick<RunArtifacts, "seed" | "nodes">, files: Readonly<Record<string, string>>): void {
    const directory = this.#directoryOf(run);
    mkdirSync(directory, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  }

  /**
   * Saves the files and logs in the same directory as the history, if a history was written. Returns that
   * directory.
   */
  #keepFiles(artifacts: RunArtifacts, files: Readonly<Record<string, string>>): string {
    const directory = this.#directoryOf(artifacts);
    this.#write(artifacts, files);
    for (const log of artifacts.logs) if (existsSync(log)) copyFileSync(log, join(directory, basename(log)));
    process.stderr.write(`chaos: artifacts saved in ${directory}\n`);
    return directory;
  }

  /**
   * Prints the summary. Every kind of fault that this machine supports must have been injected. A run with
   * fewer faults than there are kinds is exempt.
   */
  async #close(): Promise<number> {
    const abilities = await probeDisks();
    const checks = this.#summaries.flatMap((one) => one.checks);
    let passed = checks.filter(({ isKept }) => isKept).length;
    let failed = checks.length - passed;
    let skipped = 0;
    for (const reason of missingLanguages()) {
      skipped++;
      process.stdout.write(`skipped: a client: ${reason}\n`);
    }
    const lacking: string[] = [];
    const { kinds } = this.#options;
    for (const kind of kinds) {
      const missing = missingFor(kind, abilities);
      const times = this.#summaries.reduce((sum, { faults }) => sum + faults[kind].installed, 0);
      if (missing !== undefined) {
        skipped++;
        process.stdout.write(`skipped: ${kind}: ${missing}\n`);
      } else if (times > 0) passed++;
      else if (this.#options.faults >= kinds.length) {
        failed++;
        lacking.push(kind);
      }
    }
    const tried = this.#summaries.flatMap(({ faults }) => Object.values(faults));
    const installed = tried.reduce((sum, one) => sum + one.installed, 0);
    const indeterminate = tried.reduce((sum, one) => sum + one.indeterminate, 0);
    const isConclusive = indeterminate <= indeterminateShareMax * (installed + indeterminate);
    if (isConclusive) passed++;
    else failed++;
    process.stdout.write(
      `${installed} faults injected, ${indeterminate} indeterminate${isConclusive ? "" : " (too many)"}\n`,
    );
    if (lacking.length > 0) process.stdout.write(`never injected: ${lacking.join(", ")}\n`);
    const { json } = this.#options;
    if (json !== undefined) {
      const path = resolve(this.#root, json);
      mkdirSync(dirname(path), { recursive: true });
      const runs = this.#summaries.map((one) => ({ ...one, kept: undefined }));
      writeFileSync(path, `${JSON.stringify({ runs, passed, failed, skipped }, undefined, 2)}\n`);
    }
    process.stdout.write(`${passed} passed, ${failed} failed, ${skipped} skipped\n`);
    return failed === 0 ? 0 : 1;
  }

  #stopOnSignals(): void {
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      process.on(signal, () => {
        if (this.#isStopping) return;
        this.#isStopping = true;
        process.stderr.write(`chaos: ${signal}: cleaning up\n`);
        void this.#endAll().finally(() => process.exit(130));
      });
    }
  }

  async #endAll(): Promise<void> {
    for (const end of this.#open) await end();
  }
}
