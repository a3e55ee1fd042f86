/** Runs cells of the fault matrix on real nodes, and ends with the line `N passed, N failed, N skipped`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessageOf } from "../../../src/base/error-message.ts";
import { productClients } from "../clients.ts";
import { canReplaceHosts } from "../host-names.ts";
import { type Cell, titleOf } from "./cells.ts";
import { driverBuilders } from "./driver-commands.ts";
import { needsHostNames } from "./fleet.ts";
import { type Options, parseOptions, usage } from "./options.ts";
import { judge, lineOf, type Result, regressions } from "./report.ts";
import { runTrials } from "./schedule.ts";
import { groupByCluster } from "./selection.ts";
import { Trial } from "./trial.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Returns the exit code. */
export async function main(args: string[]): Promise<number> {
  if (args.includes("--help")) {
    process.stdout.write(usage);
    return 0;
  }
  let options: Options;
  try {
    options = parseOptions(args);
  } catch (error) {
    process.stderr.write(`sick-nodes: ${errorMessageOf(error)}\n\n${usage}`);
    return 64;
  }
  if (options.onlyLists) {
    for (const cell of options.cells) print(titleOf(cell));
    return 0;
  }
  const skipped = options.cells.filter((cell) => skipReasonOf(cell) !== undefined);
  for (const cell of skipped) print(`skipped: ${titleOf(cell)} (${skipReasonOf(cell)})`);
  const results = await run(
    options.cells.filter((cell) => !skipped.includes(cell)),
    options.build,
  );
  return summarize(results, skipped.length, options);
}

function skipReasonOf(cell: Cell): string | undefined {
  if (needsHostNames(cell) && !canReplaceHosts) return "it needs a mount namespace";
  return productClients.find(({ name }) => name === cell.client)?.skipReason;
}

async function run(cells: readonly Cell[], build: string): Promise<readonly Result[]> {
  const output = mkdtempSync(join(tmpdir(), "holdfast-drivers-"));
  process.once("exit", () => rmSync(output, { recursive: true, force: true }));
  const clients = [...new Set(cells.map(({ client }) => client))];
  const commands = new Map(clients.map((client) => [client, driverBuilders[client](build, output)]));
  const trials = [...groupByCluster(cells)].map(([fault, own]) => new Trial(fault, own, build, commands));
  // A hung node would outlive this process.
  const interrupt = () => Promise.all(trials.map((trial) => trial.destroy())).then(() => process.exit(1));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, interrupt);
  const results: Result[] = [];
  await runTrials(trials, (outcomes) => {
    for (const result of outcomes.map(judge)) {
      results.push(result);
      print(lineOf(result));
    }
  });
  return results;
}

function summarize(
  results: readonly Result[],
  skipped: number,
  { isStrict, jsonPath, earlier }: Options,
): number {
  if (jsonPath !== undefined) writeFileSync(jsonPath, `${JSON.stringify(results, undefined, 2)}\n`);
  if (earlier !== undefined)
    for (const result of regressions(results, earlier)) print(`regressed: ${lineOf(result)}`);
  const failed = results.filter(({ verdict }) => verdict === "FAILED" || (isStrict && verdict === "slow"));
  // `.ci/run` repeats these lines at its end.
  if (process.env["CI"])
    for (const { title, detail = "too slow" } of failed) print(`failed: ${title}: ${detail}`);
  const slow = results.filter(({ verdict }) => verdict === "slow");
  print(`${slow.length} succeeded beyond their bound; the run took ${Math.round(process.uptime())} s`);
  print(`${results.length - failed.length} passed, ${failed.length} failed, ${skipped} skipped`);
  return failed.length > 0 ? 1 : 0;
}
