// `npm run soak -- [--minutes 30] [--from SEED]` runs the simulator on all cores for half of the time, then
// chaos tests on real processes for the other half, with seeds that CI does not use. Prints the results at
// the end.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { soakTable } from "./soak-table.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    from: { type: "string", default: String(1_000_000 + Math.floor(Math.random() * 1_000_000)) },
  },
});
const half = Math.max(1, Math.ceil(Number(values.minutes) / 2));
const directory = join(root, "test/.artifacts/soak");
mkdirSync(directory, { recursive: true });
const started = Date.now();

const simulation = runHalf("sim", ["--minutes", String(half), "--from", values.from]);
const chaos = runHalf("chaos", [
  "--minutes",
  String(half),
  "--seed",
  String(Number(values.from) % 1_000_000),
]);
const minutes = (Date.now() - started) / 60_000;
const soak = {
  minutes: Math.round(minutes * 10) / 10,
  from: Number(values.from),
  sim: simulation.figures,
  chaos: chaos.figures,
};
// A half that did not complete has no results.
if (soak.sim !== null && soak.chaos !== null) process.stdout.write(`\n${soakTable(soak)}\n`);
const isGreen = simulation.isGreen && chaos.isGreen;
const totals = [simulation, chaos].reduce(
  (sum, { counts }) => sum.map((count, i) => count + (counts[i] ?? 0)),
  [0, 0, 0],
);
process.stdout.write(`${totals[0]} passed, ${totals[1]} failed, ${totals[2]} skipped\n`);
process.exit(isGreen ? 0 : 1);

/** Runs one half of the soak test, prints its output and returns its results. */
function runHalf(script, args) {
  const json = join(directory, `${script}.json`);
  writeFileSync(json, "null");
  const result = spawnSync("npm", ["run", "--silent", script, "--", ...args, "--json", json], {
    cwd: root,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
    maxBuffer: 1 << 28,
  });
  process.stdout.write(result.stdout);
  const summary = /^(\d+) passed, (\d+) failed, (\d+) skipped$/m.exec(result.stdout);
  const counts = summary === null ? [0, 1, 0] : summary.slice(1).map(Number);
  return {
    isGreen: result.status === 0 && summary !== null,
    counts,
    figures: JSON.parse(readFileSync(json, "utf8")),
  };
}
