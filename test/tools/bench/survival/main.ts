/**
 * The entry point of `npm run bench:survival`, which starts it in an empty network namespace. Runs one scenario,
 * and prints the results so far even after a failure or a signal.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { checkout, machine } from "../environment.ts";
import { createPrivateNetwork } from "../peers/network.ts";
import { checkInstalled } from "../peers/systems.ts";
import { CleanUps } from "../processes.ts";
import { runCapacity } from "./capacity.ts";
import { runFailovers } from "./failover.ts";
import { help, type Options, parseOptions } from "./options.ts";
import { runOutages } from "./outage.ts";
import { buildProgram } from "./programs.ts";
import { Report } from "./report.ts";
import { runStarts } from "./start.ts";
import { type Context, ownHost } from "./testbed.ts";

const args = process.argv.slice(2);
const options = parseOrExit();
const builds = { nodes: checkout(options.nodes), clients: checkout(options.clients) };
const cleanUps = new CleanUps();
const report = new Report();
const interruption = new Promise<never>((_resolve, reject) => {
  for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "uncaughtException"]) process.on(event, reject);
});
try {
  await Promise.race([measure(), interruption]);
} catch (error) {
  console.error("bench:", error);
  process.exitCode = 1;
}
await cleanUps.runAll();
if (report.rows.length > 0) console.log(report.table());
if (options.out !== undefined) {
  const result = {
    date: new Date(),
    command: args.join(" "),
    options,
    ...builds,
    machine: machine(),
    ...report,
  };
  mkdirSync(dirname(options.out), { recursive: true });
  writeFileSync(options.out, `${JSON.stringify(result, undefined, 2)}\n`);
}
process.exit(process.exitCode);

function parseOrExit(): Options {
  if (args.includes("--help")) {
    console.log(help);
    process.exit(0);
  }
  try {
    return parseOptions(args);
  } catch (error) {
    console.error(`bench: ${(error as Error).message}\n\n${help}`);
    process.exit(64);
  }
}

async function measure(): Promise<void> {
  const { scenario, languages, beside } = options;
  const kinds = [...languages, ...beside];
  checkInstalled(beside);
  report.progress("building the clients");
  const programs = new Map(
    [...kinds, "typescript" as const].map((kind) => [kind, buildProgram(kind, options.clients)]),
  );
  const context: Context = {
    options,
    programs,
    cleanUps,
    report,
    network: await createPrivateNetwork(ownHost),
  };
  if (scenario === "outage") {
    if (languages.length > 0) await runOutages(context, languages);
    for (const kind of beside) await runOutages(context, [kind]);
  } else {
    const run = { start: runStarts, failover: runFailovers, capacity: runCapacity }[scenario];
    for (const kind of kinds) await run(context, kind);
  }
}
