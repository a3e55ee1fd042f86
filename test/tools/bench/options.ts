/** Turns the benchmark's arguments into a list of comparisons. Has no side effects. */
import { parseArgs } from "node:util";
import { choices, defaults, oneOf, parseSettings, type Settings } from "./settings.ts";
import { burst } from "./workloads/burst.ts";
import { callers, cycles, handOffs } from "./workloads/cycles.ts";
import { failover } from "./workloads/failover.ts";
import { fleet } from "./workloads/fleet.ts";
import { idle } from "./workloads/idle.ts";
import { outage } from "./workloads/outage.ts";
import { overload } from "./workloads/overload.ts";
import { shortRun } from "./workloads/short-run.ts";
import { churn, largeState } from "./workloads/state.ts";
import { survival } from "./workloads/survival.ts";
import type { Workload } from "./workloads/workload.ts";

export interface Subject {
  readonly name: string;
  readonly settings: Settings;
}

export interface ComparisonPlan {
  /** The argument that requested it. */
  readonly title: string;
  readonly workload: Workload;
  /** The first is this checkout. */
  readonly subjects: readonly Subject[];
}

export interface BenchOptions {
  readonly plans: readonly ComparisonPlan[];
  readonly out: string;
  readonly json: boolean;
  readonly docs: boolean;
  readonly help: boolean;
}

const workloads = {
  cycles,
  "hand-offs": handOffs,
  callers,
  failover,
  fleet,
  idle,
  "short-run": shortRun,
  survival,
  outage,
  overload,
  burst,
  "large-state": largeState,
  churn,
};

const readmeWorkloads = [
  "cycles",
  "cycles:clients=1",
  "callers",
  "hand-offs",
  "overload:rounds=3",
  "failover",
  "fleet",
  "idle",
];

export const help = `npm run bench -- [WORKLOAD[:SETTINGS]...] [options]

Measures this checkout, beside other subjects. Needs Linux. The default workloads are those of the README's table:
${readmeWorkloads.join(" ")}

  --beside SUBJECT  etcd, ZooKeeper, Redis, control (identical to the first subject), or SETTINGS; repeatable
  --sync-delay MS   add this to every fsync and fdatasync of every subject; needs Linux 5.19 and a C compiler
  --out FILE        result file (default: test/.artifacts/bench-result.json)
  --json            print the result as JSON
  --docs            only regenerate the manual's tables from test/tools/bench/results

SETTINGS are key=value pairs with commas between them. TMPDIR selects the disk, and PATH the version of etcd.
These apply to every workload:

  build=DIR         another built checkout; clientBuild=DIR selects one for only the clients
  client=NAME       Holdfast's client: ${choices.client.join(", ")}
  address=KIND      the endpoints: ${choices.address.join(", ")}; the last two need haproxy
  token             with tls, Holdfast's clients send an access token that has the role acquire
  roundTrip=MS      the delay between Holdfast's nodes, added by a relay
  rounds=N, nodes=N, connections=N (node.connections), history=off

${Object.entries(workloads)
  .map(([name, workload]) => `${name}:${workload.defaults}\n${workload.help.replace(/^/gm, "    ")}`)
  .join("\n")}

Example: npm run bench -- cycles:client=go idle --beside build=../previous --beside control
`;

/** Throws if an argument is invalid. */
export function parseOptions(args: string[]): BenchOptions {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      beside: { type: "string", multiple: true, default: [] },
      // `cli.mjs` has already applied it.
      "sync-delay": { type: "string" },
      out: { type: "string", default: "test/.artifacts/bench-result.json" },
      json: { type: "boolean", default: false },
      docs: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const titles = positionals.length > 0 ? positionals : readmeWorkloads;
  return { ...values, plans: titles.map((title) => planOf(title, values.beside)) };
}

/** Leaves out the other subjects that cannot run the workload. */
function planOf(title: string, beside: readonly string[]): ComparisonPlan {
  const [name = "", text = ""] = title.split(/:(.*)/);
  const workload = workloads[oneOf("A workload", name, Object.keys(workloads) as (keyof typeof workloads)[])];
  const settings = { ...defaults, ...parseSettings(workload.defaults), ...parseSettings(text) };
  if (!workload.supports(settings)) throw new Error(`${name} does not support ${text}.`);
  const subjects = [{ name: settings.system, settings }, ...beside.map((each) => subjectOf(each, settings))];
  if (new Set(subjects.map((subject) => subject.name)).size < subjects.length)
    throw new Error("A subject is named twice. For an identical one, use --beside control.");
  return { title, workload, subjects: subjects.filter((subject) => workload.supports(subject.settings)) };
}

function subjectOf(text: string, settings: Settings): Subject {
  if (text.includes("=")) return { name: text, settings: { ...settings, ...parseSettings(text) } };
  const name = oneOf("A subject without settings", text, [...choices.system, "control"]);
  return { name, settings: name === "control" ? settings : { ...settings, system: name } };
}
