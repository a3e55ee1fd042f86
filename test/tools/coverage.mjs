/**
 * `npm run coverage [FILTER…]` runs the tests with V8's coverage, writes `coverage/index.html`, and prints the
 * branch coverage of each folder. Code that runs only in a child process, a worker or a browser counts as uncovered.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, relative } from "node:path";

const args = [
  "vitest",
  "run",
  "--coverage",
  "--project",
  "quick",
  "--project",
  "slow",
  ...process.argv.slice(2),
];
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
