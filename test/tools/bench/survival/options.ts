/** Parses and validates the arguments of the survival benchmark. Has no side effects. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../../../support/root.ts";
import { parsePositive, UsageError } from "../options.ts";

const libraries = ["typescript", "python", "go", "java"] as const;
const peers = ["etcd", "ZooKeeper"] as const;
const outageFaults = ["stop-all", "stop-two", "restart", "drop"] as const;

export type ClientKind = (typeof libraries)[number] | "cli" | (typeof peers)[number];
export type OutageFault = (typeof outageFaults)[number];
export type Options = Readonly<ReturnType<typeof parseOptions>>;

export const help = `npm run bench:survival -- start|failover|outage|capacity [options]

Counts the locks that healthy holders lose, with the real libraries and three nodes on a private network.

  --nodes DIR        built checkout for the nodes (default: this one)
  --clients DIR      built checkout for the clients (default: this one)
  --languages LIST   of ${libraries.join()},cli, or none (default: all; cli only in outage)
  --beside NAME      also measure etcd or ZooKeeper; repeatable
  --count N          sessions (default 500; in outage 100)
  --plain            do not use TLS
  --balancer         clients can reach only one address, a TCP load balancer (needs haproxy)
  --connections N    Holdfast's node.connections (in capacity, default 200)
  --settle SECONDS   time for clients to connect before each fault (default 15)
  --out FILE         also write the results as JSON

start: starts all clients within five seconds, and observes them for --settle seconds after the last grant
  --rounds N         (default 5)
  --one-lock         all clients wait for a lock that is held
  --aliases          the endpoints differ from the advertised addresses

failover: kills the leader, for one language after another
  --millicores N     CPU quota per node (default: none; needs permission to create cgroups)
  --rounds N         (default 5)
  --restart-all      kill all nodes instead
  --down SECONDS     time until killed nodes are started again (default 15; with --restart-all 1)

outage: interrupts the service, for all languages at once
  --faults LIST      of ${outageFaults.join()} (default: all)
  --seconds LIST     lengths of each fault (default 11,30)

capacity: starts 20 holders per second, and counts those that get and keep a lock
`;

/** Throws if an argument is invalid. */
export function parseOptions(args: string[]) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      nodes: { type: "string", default: root },
      clients: { type: "string", default: root },
      languages: { type: "string" },
      beside: { type: "string", multiple: true, default: [] },
      count: { type: "string" },
      plain: { type: "boolean", default: false },
      balancer: { type: "boolean", default: false },
      "one-lock": { type: "boolean", default: false },
      aliases: { type: "boolean", default: false },
      connections: { type: "string" },
      settle: { type: "string", default: "15" },
      out: { type: "string" },
      millicores: { type: "string" },
      rounds: { type: "string", default: "5" },
      "restart-all": { type: "boolean", default: false },
      down: { type: "string" },
      faults: { type: "string", default: outageFaults.join() },
      seconds: { type: "string", default: "11,30" },
    },
  });
  const scenario = oneOf("the scenario", positionals.join(" "), ["start", "failover", "outage", "capacity"]);
  const kinds: readonly ClientKind[] = scenario === "outage" ? [...libraries, "cli"] : libraries;
  const languages = values.languages === "none" ? [] : (values.languages?.split(",") ?? kinds);
  return {
    scenario,
    nodes: resolve(values.nodes),
    clients: resolve(values.clients),
    languages: languages.map((text) => oneOf("--languages", text, kinds)),
    beside: values.beside.map((text) => oneOf("--beside", text, peers)),
    count: parsePositive("--count", values.count ?? (scenario === "outage" ? "100" : "500")),
    speaksTls: !values.plain,
    sharesLock: values["one-lock"],
    hasAliases: values.aliases,
    hasBalancer: values.balancer,
    connections: parsePositive(
      "--connections",
      values.connections ?? (scenario === "capacity" ? "200" : "10000"),
    ),
    settleMs: parseMs("--settle", values.settle),
    out: values.out,
    millicores:
      values.millicores === undefined ? undefined : parsePositive("--millicores", values.millicores),
    rounds: parsePositive("--rounds", values.rounds),
    restartsAll: values["restart-all"],
    downMs: parseMs("--down", values.down ?? (values["restart-all"] ? "1" : "15")),
    faults: values.faults.split(",").map((text) => oneOf("--faults", text, outageFaults)),
    lengthsMs: values.seconds.split(",").map((text) => parseMs("--seconds", text)),
  };
}

function oneOf<const T extends string>(option: string, text: string, choices: readonly T[]): T {
  const known = choices.find((each) => each.toLowerCase() === text.toLowerCase());
  if (known !== undefined) return known;
  throw new UsageError(`${option} must be one of ${choices.join(", ")}, not "${text}"`);
}

function parseMs(option: string, seconds: string): number {
  if (Number(seconds) > 0 && Number(seconds) <= 300) return 1_000 * Number(seconds);
  throw new UsageError(`${option} must be above 0 and at most 300 seconds, not "${seconds}"`);
}
