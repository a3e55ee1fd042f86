/**
 * `npm run coverage [FILTER…]` runs tests with V8's coverage, writes `coverage/index.html`, and prints the branch
 * coverage of each folder of `src/`. Without a filter, it measures the quick suite and the slow tests under
 * `test/server`, except the CPU-heavy ones. Code that runs only in a child process, a worker thread or a browser
 * counts as uncovered, so the end-to-end tests would add little, and the figures are lower bounds.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, relative } from "node:path";

/** Lists the files, because vitest's `--exclude` does not apply to projects. */
function defaultSelection() {
  const heavy = /\/(capacity|compaction|damage|fault|heap|level-log|million-locks)\.slow\./;
  return readdirSync("test", { recursive: true })
    .filter((path) => path.endsWith(".test.ts") && !path.startsWith("e2e/") && !heavy.test(path))
    .filter((path) => path.startsWith("server/") || !path.includes(".slow."))
    .map((path) => `test/${path}`);
}

const selection = process.argv.length > 2 ? process.argv.slice(2) : defaultSelection();
// Instrumented code is several times slower.
const args = [
  "vitest",
  "run",
  "--coverage",
  "--testTimeout=600000",
  "--project=quick",
  "--project=slow",
  ...selection,
];
// If the build fails, the previous run's figures must not be printed.
rmSync("coverage", { recursive: true, force: true });
process.exitCode = spawnSync("npx", args, { stdio: "inherit" }).status ?? 1;

const { total: all, ...files } = JSON.parse(readFileSync("coverage/coverage-summary.json", "utf8"));
const folders = new Map();
for (const [file, { branches }] of Object.entries(files)) {
  const parts = dirname(relative("src", file)).split("/");
  const folder = parts.slice(0, parts[1] === "frontend" ? 3 : 2).join("/");
  const { covered = 0, total = 0 } = folders.get(folder) ?? {};
  folders.set(folder, { covered: covered + branches.covered, total: total + branches.total });
}
for (const [folder, { covered, total }] of folders.set("all", all.branches))
  if (total > 0)
    console.log(`${folder.padEnd(26)} ${Math.floor((100 * covered) / total)}% of ${total} branches`);
