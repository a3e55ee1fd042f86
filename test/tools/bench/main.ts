/**
 * The entry point of `npm run bench`. Progress goes to stderr and tables to stdout. The result file is rewritten
 * after each comparison, so that a failure or a signal keeps the earlier ones.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorMessageOf } from "../../../src/base/error-message.ts";
import { root } from "../../support/root.ts";
import { Runner } from "./compare.ts";
import { benchmarkFiles } from "./docs.ts";
import { describeMachine } from "./environment.ts";
import { type BenchOptions, help, parseOptions } from "./options.ts";
import { type BenchResult, type Comparison, formatComparison } from "./report.ts";
import { checkInstalled, systems } from "./systems/systems.ts";
import { createNetwork } from "./testbed/network.ts";
import { hosts, Testbed } from "./testbed/testbed.ts";

const args = process.argv.slice(2);
let exitCode = 64;
try {
  const options = parseOptions(args);
  exitCode = 1;
  if (options.help) console.log(help);
  else if (options.docs)
    for (const [file, text] of benchmarkFiles(root)) writeFileSync(join(root, file), text);
  else await measure(options);
  exitCode = 0;
} catch (error) {
  console.error(`bench: ${errorMessageOf(error)}${exitCode === 64 ? " See --help." : ""}`);
}
process.stdout.write("", () => process.exit(exitCode));

async function measure({ plans, out, json }: BenchOptions): Promise<void> {
  const subjects = new Map(plans.flatMap((plan) => plan.subjects).map((each) => [each.name, each.settings]));
  checkInstalled([...subjects.values()].map(({ system }) => system));
  const comparisons: Comparison[] = [];
  const result: BenchResult = {
    command: args.join(" ").replace(/ ?--out[ =]\S+/, ""),
    machine: describeMachine(),
    subjects: Object.fromEntries(
      [...subjects].map(([name, each]) => [name, systems[each.system].describe(each)]),
    ),
    comparisons,
  };
  for (const description of new Set(Object.values(result.subjects))) console.error(description);
  const network = await createNetwork(hosts.own);
  const runner = new Runner(
    (settings) => new Testbed(network, settings),
    (text) => console.error(`${(performance.now() / 1_000).toFixed(0).padStart(5)} s  ${text}`),
  );
  const interruption = new Promise<never>((_resolve, reject) => {
    for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "uncaughtException"]) process.on(event, reject);
  });
  mkdirSync(dirname(out), { recursive: true });
  try {
    for (const [i, plan] of plans.entries()) {
      console.error(
        `${i + 1}/${plans.length}: ${plan.title}, for ${plan.subjects.map(({ name }) => name).join(", ")}`,
      );
      const comparison = await Promise.race([runner.compare(plan), interruption]);
      comparisons.push(comparison);
      // One line for the rounds of each figure.
      const text = JSON.stringify(result, undefined, 2).replace(/\[[^"]*?\]/g, (list) =>
        list.replace(/\s/g, ""),
      );
      writeFileSync(out, `${text}\n`);
      if (!json) console.log(`${formatComparison(comparison)}\n`);
    }
  } finally {
    await runner.close();
  }
  if (json) console.log(JSON.stringify(result));
}
