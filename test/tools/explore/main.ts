/**
 * `npm run explore`: runs the production Raft core through every ordering of events that a scope allows.
 * Exits with 1 if an invariant is violated or a seeded bug is not found.
 *
 *    npm run explore                                   the default scopes and all seeded bugs
 *    npm run explore -- --nightly                      those, and larger scopes
 *    npm run explore -- timeouts=2 proposals=1         one scope
 *    npm run explore -- --fault "votes twice"          the shortest trace that exposes a seeded bug
 *    npm run explore -- --transcript --fault "..."     that trace as a file for test/core/raft/testdata
 */
import { spawn } from "node:child_process";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { shellQuote } from "../../../src/base/shell-quote.ts";
import { copyWithBug } from "../sim/patched.ts";
import { scopeOf } from "./scope.ts";
import { defaultScopes, nightlyScopes, type SeededRaftBug, seededRaftBugs } from "./scopes.ts";
import { type ExplorationResult, search } from "./search.ts";

const outDir = "test/.artifacts/explore";
const main = "test/tools/explore/main.js";

interface Task {
  readonly scope: string;
  readonly fault?: SeededRaftBug;
}

/** Returns the path of an explorer whose core has the given bug. */
function build(fault: SeededRaftBug): string {
  const copy = join(outDir, "faults", String(seededRaftBugs.indexOf(fault)));
  copyWithBug(outDir, copy, fault);
  return join(copy, main);
}

function run(args: readonly string[]): Promise<{ readonly code: number | null; readonly text: string }> {
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (part: string) => (text += part));
  return new Promise((done) => child.on("close", (code) => done({ code, text })));
}

/** Runs each task in its own process, to use all CPU cores. */
async function find({ scope, fault }: Task): Promise<ExplorationResult & { readonly seconds: number }> {
  const program = fault === undefined ? join(outDir, main) : build(fault);
  const { code, text } = await run([
    program,
    "--json",
    ...(fault && !fault.isStuck ? ["--fast"] : []),
    scope,
  ]);
  if (code !== 0) throw new Error(`${scope}: the explorer exited with ${code}`);
  return JSON.parse(text);
}

/** Runs one task and returns true if the result is as expected. */
async function explore(task: Task): Promise<boolean> {
  const { states, depth, seconds, isWhole, fault } = await find(task);
  const isExpected = task.fault === undefined ? fault === undefined && isWhole : fault !== undefined;
  const what = task.fault === undefined ? task.scope : `${task.fault.name} (${task.scope})`;
  const result =
    fault === undefined
      ? `${states.toLocaleString("en")} states, ${depth} steps deep`
      : `${fault.what}, after ${fault.way.length} steps`;
  console.log(`${isExpected ? "ok    " : "FAILED"} ${what}: ${result}, ${seconds.toFixed(1)} s`);
  if (isExpected) return true;
  if (fault !== undefined) console.log(formatTrace(fault.way));
  const args = task.fault === undefined ? task.scope : `--fault ${shellQuote(task.fault.name)}`;
  console.log(`replay: npm run explore -- ${args}`);
  return false;
}

function formatTrace(trace: readonly string[]): string {
  return trace.map((text, i) => `${String(i + 1).padStart(4)}  ${text}`).join("\n");
}

/**
 * Formats a trace as a transcript. Running `npx vitest run test/core/raft/transcript.test.ts` with `UPDATE=1`
 * adds the output of the unmodified core.
 */
function transcriptOf(
  { name, scope }: SeededRaftBug,
  { what, way }: NonNullable<ExplorationResult["fault"]>,
): string {
  return [
    `# Trace that exposes a seeded bug, replayed on the correct core: ${name}.`,
    `# ${what}`,
    `explore ${scope}`,
    ...way,
  ].join("\n");
}

async function exploreAll(tasks: readonly Task[]): Promise<void> {
  const waiting = [...tasks];
  let failed = 0;
  const worker = async (): Promise<void> => {
    for (let task = waiting.shift(); task !== undefined; task = waiting.shift())
      if (!(await explore(task))) failed++;
  };
  await Promise.all(Array.from({ length: Math.min(4, availableParallelism()) }, worker));
  console.log(`${tasks.length - failed} passed, ${failed} failed, 0 skipped`);
  if (failed > 0) process.exitCode = 1;
}

const args = process.argv.slice(2);
const flags = new Set(args.filter((arg) => arg.startsWith("--")));
const rest = args.filter((arg) => !arg.startsWith("--")).join(" ");
if (flags.has("--json")) {
  const found = search(scopeOf(rest), flags.has("--fast") ? { recoveries: 0 } : {});
  const { user, system } = process.cpuUsage();
  process.stdout.write(JSON.stringify({ ...found, seconds: (user + system) / 1e6 }));
} else if (flags.has("--fault")) {
  const fault = seededRaftBugs.find(({ name }) => name === rest);
  if (fault === undefined)
    throw new Error(
      `unknown seeded bug "${rest}", expected one of: ${seededRaftBugs.map(({ name }) => name).join("; ")}`,
    );
  const { fault: violation } = await find({ scope: fault.scope, fault });
  if (violation === undefined) throw new Error(`${fault.name}: the explorer did not find this bug`);
  if (flags.has("--transcript")) console.log(transcriptOf(fault, violation));
  else console.log(`${formatTrace(violation.way)}\n      ${violation.what}`);
} else if (rest !== "") await exploreAll([{ scope: rest }]);
else {
  const scopes = flags.has("--nightly") ? [...nightlyScopes, ...defaultScopes] : defaultScopes;
  await exploreAll([
    ...scopes.map((scope) => ({ scope })),
    ...seededRaftBugs.map((fault) => ({ scope: fault.scope, fault })),
  ]);
}
