// `npm run bench:cost`: compares the cost of a cycle and of a keepalive with budget.json.
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { measureHttpCycle } from "./http.mjs";
import { measureCosts } from "./measure.mjs";

const usage = `npm run bench:cost -- [options]
  --record         replace the budget; give the reason for a higher one in the commit
  --waste PERCENT  allocate this share of the budget in each cycle, to see the check fail`;
const slack = 0.03;

const { values } = parseArgs({
  options: {
    record: { type: "boolean" },
    waste: { type: "string", default: "0" },
    help: { type: "boolean" },
  },
});
if (values.help) {
  console.log(usage);
  process.exit(0);
}
const file = new URL("budget.json", import.meta.url);
const budget = JSON.parse(readFileSync(file, "utf8"));
if (process.versions.node !== budget.node) {
  console.error(
    `Allocation depends on the version of Node.js. Run: npx --package node@${budget.node} -- npm run bench:cost`,
  );
  process.exit(64);
}
const costs = await measureCosts((budget.cycle.allocatedBytes * Number(values.waste)) / 100);
costs["HTTP cycle"] = await measureHttpCycle();
if (values.record) writeFileSync(file, `${JSON.stringify({ node: budget.node, ...costs }, null, 2)}\n`);
const verdicts = Object.entries(costs).flatMap(([operation, counts]) =>
  Object.entries(counts).map(([name, value]) => {
    const ratio = value / budget[operation][name];
    const isWithin = values.record || (ratio > 0 && ratio <= 1 + slack);
    console.log(
      `${isWithin ? "" : "failed: "}${name} per ${operation}: ${value} (${(100 * ratio).toFixed(1)}% of the budget)`,
    );
    return isWithin;
  }),
);
const passed = verdicts.filter(Boolean).length;
console.log(`${passed} passed, ${verdicts.length - passed} failed, 0 skipped`);
process.exit(passed === verdicts.length ? 0 : 1);
