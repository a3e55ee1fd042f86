/** Parses and validates the benchmark's arguments. Has no side effects. */
import { parseArgs } from "node:util";
import { type CrowdResult, type Fault, faults } from "./result.ts";

const workloads = ["W1a", "W2", "W3", "W4", "W5", "W6", "W7", "W8", "W9", "W10", "W11"] as const;
export type Workload = (typeof workloads)[number];

const builtInNames = ["etcd", "ZooKeeper", "Redis", "Redis-shared", "Java"] as const;
export type BuiltInName = (typeof builtInNames)[number];

/** A system with a built-in driver, or with a shell command that acts as its driver. */
export type Beside =
  | { readonly name: BuiltInName; readonly command?: undefined }
  | { readonly name: string; readonly command: string };

export type CrowdCase = Pick<CrowdResult, "at" | "busy">;

const crowdTargets = new Map<string, CrowdCase["at"]>([
  ["all", "all nodes"],
  ["follower", "another node"],
  ["leader", "the leader"],
]);

export interface BenchOptions {
  readonly isHelp: boolean;
  /** Only regenerate the documentation, without measuring. */
  readonly isDocs: boolean;
  readonly isQuick: boolean;
  readonly isJson: boolean;
  readonly workloads: readonly Workload[];
  readonly clients: readonly number[];
  readonly rounds: number;
  readonly repetitions: number;
  readonly faults: readonly Fault[];
  readonly locks: number;
  readonly operations: number;
  readonly sessions: number;
  readonly minutes: number;
  readonly speaksTls: boolean;
  readonly cases: readonly CrowdCase[];
  /** If undefined, W8 uses this checkout. */
  readonly checkout: string | undefined;
  readonly warmupMs: number;
  readonly windowMs: number;
  readonly clusterWarmupMs: number;
  readonly out: string;
  /** If undefined, the system's temporary directory is used. */
  readonly data: string | undefined;
  readonly beside: readonly Beside[];
}

/** Each session needs a connection, and therefore a file descriptor on the leader. */
const sessionsMax = 19_000;

/** An invalid argument. The message is shown to the user. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

export const help = `npm run bench -- [options]

Benchmarks a real cluster: three nodes of the current build on 127.0.0.1, with every write synced to disk.

  --quick               3 s windows, 1 s warm-up, 1 round, 5 faults (default: 8 s, 2 s, 3 rounds, 20 faults)
  --only W1a,W2         workloads to run. By default:
                          W1a  uncontended acquire-release cycles
                          W2   16 clients contend for one lock
                          W3   32 clients contend for a semaphore with 5 permits
                          W4   failover time after the leader is killed, hangs or is cut off
                          W7   idle sessions that only send keep-alives
                        Only on request:
                          W5   snapshots and follower restarts while many locks are held
                          W6   millions of acquires and releases on one node
                          W8   failover with many connected clients
                          W9   800 watchers at 500 changes per second
                          W10  memory under minutes of load from 64 clients
                          W11  sustained cycles and hand-offs, with each system's real client library
  --clients 1,16,64,256 client counts for W1a
  --rounds N            windows of each kind in W1a, W2 and W3, alternating with those of --beside; also the
                        rounds of W5, which runs 2N-1 of them on a single node
  --window SECONDS      length of each window in W1a, W2 and W3 (default 8; with --quick 3)
  --reps N              faults of each kind in W4; at most 3 for ZooKeeper
  --faults LIST         faults in W4 (default kill,stop,drop): SIGKILL, SIGSTOP, or dropping all of the leader's packets;
                        drop is skipped if network namespaces are unavailable
  --locks N             locks held in W5 (default 1100000; with --quick 100000)
  --operations N        operations in W6 (default 10000000; with --quick 1000000)
  --sessions N          sessions in W7 and W8, one file descriptor each (default 6000; with --quick 1000)
  --minutes N           length of W10 for each system (default 5; with --quick 1)
  --tls                 use TLS for the clients in W8
  --cases LIST          cases of W8: the nodes at which clients start, with +N for N CPU-bound processes
                        (default all,all+2,follower,follower+2,leader,leader+2; with --quick all,follower,leader)
  --checkout DIR        another built checkout, whose nodes and library W8 uses
  --out FILE            result file (default test/.artifacts/bench-result.json); the tables in the manual are generated from
                        the files in test/tools/bench/results
  --data DIR            parent of the data directories, which selects the disk under test (default: temporary directory)
  --sync-delay MS       add this to every fsync and fdatasync of every system; needs Linux 5.19 and a C compiler
  --beside NAME         measure etcd, ZooKeeper, Redis, Redis-shared (one connection for all clients) or Java (Holdfast with
                        its Java client) in the same run, in alternating windows; repeatable; reports the Debian packages to
                        install if any are missing
  --beside NAME=COMMAND measure any other system through your own driver, see below
  --json                print the result as JSON instead of tables
  --docs                only regenerate the tables in docs/reference/benchmarks.md and docs/operations/sizing.md from
                        test/tools/bench/results/*.json

All nodes listen on free ports of 127.0.0.1, or in W4 on a private network that the host cannot reach.
Ctrl-C stops all processes and removes their files.

A --beside COMMAND is started once, in a shell, and exchanges JSON lines. Output lines that do not start with { are ignored.

  1. Once its servers are ready, it prints {"description":"3 nodes, …","version":"3.8.0","workloads":["W1a","W2"]}.
     If workloads is omitted, only W1a is requested.
  2. For each window it reads {"workload":"W1a","clients":64,"warmupMs":2000,"windowMs":8000}. It runs that many clients, each
     acquiring and releasing its own lock. In W2 they contend for one lock, and in W3 for a semaphore with the given permits.
     When the window closes, it prints {"pairsPerSecond":2418,"serverCpuMicrosPerPair":470,"pairMs":{"p50":20.1,"p99":61,"max":120}}.
     A pair is one acquire-release cycle. Only pairsPerSecond is required. acquireMs, handOffMs, clientCpuMicrosPerPair,
     peakRssBytes and otherCores are also shown if present. W10 is one long window of W1a, and shows
     "memory":[{"medianBytes":1000,"peakBytes":2000},…], with one item per minute.
     For the workload "idle" it reads {"workload":"idle","windowMs":16000}, runs no clients, and prints {"idleCores":0.02}.
     For W8 it reads {"workload":"W8","clients":19000,"ttlMs":15000,"busy":2}. It spreads that many clients, each holding one lock,
     across all nodes, starts the number of CPU-bound processes given in busy, and kills the leader. Then it prints
     {"openedMs":16000,"cutOff":19000,"halfBackMs":5600,"lastBackMs":6900,"lost":0}.
  3. Printing {"error":"why"} instead of a response fails the benchmark.
  4. It must stay idle between windows. When its stdin closes, it must stop its servers and exit within 15 s.
`;

/** Throws UsageError if an argument is invalid. */
export function parseOptions(args: readonly string[]): BenchOptions {
  const { values } = parse(args);
  const isQuick = values.quick;
  const windowMs =
    values.window === undefined
      ? isQuick
        ? 3_000
        : 8_000
      : 1_000 * parsePositive("--window", values.window, 600);
  const beside = values.beside.map(parseBeside);
  checkDistinct(beside);
  const cases = [...crowdTargets.keys()].flatMap((name) => (isQuick ? name : [name, `${name}+2`]));
  return {
    isHelp: values.help,
    isDocs: values.docs,
    isQuick,
    isJson: values.json,
    workloads: splitList(values.only).map(parseWorkload),
    clients: splitList(values.clients).map((text) => parsePositive("--clients", text)),
    rounds: values.rounds === undefined ? (isQuick ? 1 : 3) : parsePositive("--rounds", values.rounds),
    repetitions: values.reps === undefined ? (isQuick ? 5 : 20) : parsePositive("--reps", values.reps),
    faults: [...new Set(splitList(values.faults).map(parseFault))],
    locks:
      values.locks === undefined
        ? isQuick
          ? 100_000
          : 1_100_000
        : parsePositive("--locks", values.locks, 2_000_000),
    operations:
      values.operations === undefined
        ? isQuick
          ? 1_000_000
          : 10_000_000
        : parsePositive("--operations", values.operations, 1e9),
    sessions:
      values.sessions === undefined
        ? isQuick
          ? 1_000
          : 6_000
        : parsePositive("--sessions", values.sessions, sessionsMax),
    minutes: parsePositive("--minutes", values.minutes ?? (isQuick ? "1" : "5"), 60),
    speaksTls: values.tls,
    cases: splitList(values.cases ?? cases.join()).map(parseCase),
    checkout: values.checkout,
    warmupMs: isQuick ? 1_000 : 2_000,
    windowMs,
    clusterWarmupMs: isQuick ? 3_000 : 20_000,
    out: values.out,
    data: values.data,
    beside,
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        help: { type: "boolean", default: false },
        docs: { type: "boolean", default: false },
        quick: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        only: { type: "string", default: "W1a,W2,W3,W4,W7" },
        clients: { type: "string", default: "1,16,64,256" },
        rounds: { type: "string" },
        reps: { type: "string" },
        window: { type: "string" },
        faults: { type: "string", default: faults.join() },
        locks: { type: "string" },
        operations: { type: "string" },
        sessions: { type: "string" },
        minutes: { type: "string" },
        tls: { type: "boolean", default: false },
        cases: { type: "string" },
        checkout: { type: "string" },
        out: { type: "string", default: "test/.artifacts/bench-result.json" },
        // `cli.mjs` has already applied it.
        "sync-delay": { type: "string" },
        data: { type: "string" },
        beside: { type: "string", multiple: true, default: [] },
      },
    });
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

function splitList(text: string): readonly string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

function parseWorkload(text: string): Workload {
  const known = workloads.find((each) => each === text);
  if (known !== undefined) return known;
  throw new UsageError(`--only must be one of ${workloads.join(", ")}, not ${text}`);
}

function parseFault(text: string): Fault {
  const known = faults.find((each) => each === text);
  if (known !== undefined) return known;
  throw new UsageError(`--faults must be one of ${faults.join(", ")}, not ${text}`);
}

function parseCase(text: string): CrowdCase {
  const [name = "", busy] = text.split("+");
  const at = crowdTargets.get(name);
  if (at === undefined)
    throw new UsageError(`--cases must be one of ${[...crowdTargets.keys()].join(", ")}, not ${text}`);
  return { at, busy: busy === undefined ? 0 : parsePositive("N in --cases", busy, 64) };
}

export function parsePositive(option: string, text: string, max = 10_000): number {
  const number = Number(text);
  if (Number.isInteger(number) && number >= 1 && number <= max) return number;
  throw new UsageError(`${option} must be an integer from 1 to ${max}, not ${text}`);
}

function parseBeside(text: string): Beside {
  const name = builtInNames.find((each) => each.toLowerCase() === text.toLowerCase());
  if (name !== undefined) return { name };
  const sign = text.indexOf("=");
  if (sign > 0 && sign < text.length - 1) return { name: text.slice(0, sign), command: text.slice(sign + 1) };
  throw new UsageError(
    `--beside must be one of ${builtInNames.join(", ")} or have the form NAME=COMMAND, not ${text}`,
  );
}

/** Results are keyed by the system's name. */
function checkDistinct(beside: readonly Beside[]): void {
  const names = ["Holdfast", ...beside.map(({ name }) => name)];
  const repeated = names.find((name, i) => names.indexOf(name) < i);
  if (repeated !== undefined)
    throw new UsageError(`--beside names a system that is already measured: ${repeated}`);
}
