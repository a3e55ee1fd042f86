/**
 * Pure functions that format a result as tables, for both the terminal and docs/reference/benchmarks.md.
 * Values are rounded, and values that were not measured are shown as "–".
 */
import { idleBucket } from "./profile.ts";
import type {
  BenchResult,
  BesideResult,
  BesideRow,
  ContendedRow,
  ContendedWorkload,
  CrowdResult,
  Fault,
  IdleResult,
  MillionResult,
  MillionRound,
  MillionWindow,
  WatchWindow,
  WindowRow,
  YearsResult,
} from "./result.ts";
import { median, type Pairing, pairRows, ratios } from "./stats.ts";

export interface Section {
  readonly title: string;
  /** The command that reproduces the measurement. */
  readonly command: string;
  readonly text?: string;
  readonly table: string;
}

export const faultLabels: Readonly<Record<Fault, string>> = {
  kill: "killed (SIGKILL)",
  stop: "hung (SIGSTOP)",
  drop: "cut off (packets dropped)",
};

export function sectionsOf(result: BenchResult): readonly Section[] {
  return [
    ...(result.windows.length > 0 ? [windowsSection(result)] : []),
    ...(["W2", "W3"] as const).flatMap((workload) => contendedSections(result, workload)),
    ...result.beside.flatMap((other) => ratioSections(result, other)),
    ...(result.failovers.length > 0 ? [failoverSection(result)] : []),
    ...(result.breakdown === undefined ? [] : [breakdownSection(result)]),
    ...(result.million === undefined ? [] : [millionSection(result.million)]),
    ...(result.years === undefined ? [] : [yearsSection(result.years)]),
    ...(result.idle === undefined ? [] : [idleSection(result.idle, result.isQuick)]),
    ...(result.watched === undefined ? [] : [watchSection(result.watched, result.isQuick)]),
    ...(result.crowds === undefined ? [] : [crowdSection(result.crowds, result.isQuick)]),
  ];
}

/**
 * Returns a Markdown table with aligned columns. The first column is left-aligned text, and the others are
 * right-aligned numbers.
 */
export function markdownTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = header.map((cell, i) =>
    Math.max(3, cell.length, ...rows.map((row) => (row[i] ?? "").length)),
  );
  const line = (row: readonly string[]) =>
    `| ${widths.map((width, i) => (i === 0 ? (row[i] ?? "").padEnd(width) : (row[i] ?? "").padStart(width))).join(" | ")} |`;
  const rule = `|${widths.map((width, i) => (i === 0 ? "-".repeat(width + 2) : `${"-".repeat(width + 1)}:`)).join("|")}|`;
  return [line(header), rule, ...rows.map(line)].join("\n");
}

export function figure(value: number | undefined, digits = 0): string {
  return value === undefined
    ? "–"
    : value.toFixed(digits).replace(/\B(?=(\d{3})+$)/g, digits === 0 ? "," : "");
}

function mib(bytes: number | undefined): string {
  return bytes === undefined ? "–" : figure(bytes / 2 ** 20);
}

interface ShownRow {
  readonly name: string;
  readonly row: Omit<WindowRow, "via" | "windowMs" | "clientCpuMicrosPerPair"> | BesideRow;
}

function windowsSection({ windows, beside, isQuick }: BenchResult): Section {
  const ours = windows.map((row) => ({ name: row.via === "net" ? "Holdfast" : `Holdfast, ${row.via}`, row }));
  const theirs = besideRows(beside, undefined);
  const shown: readonly ShownRow[] = [...ours, ...theirs].sort(
    (a, b) => a.row.clients - b.row.clients || a.row.round - b.row.round,
  );
  return {
    title: "W1a: uncontended acquire-release cycles",
    command: `npm run bench -- --only W1a${isQuick ? " --quick" : ""}`,
    table: markdownTable(
      [
        "system",
        "clients",
        "window",
        "cycles/s",
        "acquire p50 ms",
        "p99",
        "max",
        "cycle p50 ms",
        "p99",
        "max",
        "server CPU µs/cycle",
        "client CPU µs/cycle",
        "server RSS MiB",
        "other load, cores",
      ],
      shown.map(({ name, row }) => [
        name,
        String(row.clients),
        String(row.round),
        figure(row.pairsPerSecond),
        ...[row.acquireMs, row.pairMs].flatMap((ms) => [
          figure(ms?.p50, 2),
          figure(ms?.p99, 2),
          figure(ms?.max, 1),
        ]),
        figure(row.serverCpuMicrosPerPair),
        figure((row as BesideRow).clientCpuMicrosPerPair),
        mib(row.peakRssBytes),
        figure(row.otherCores, 2),
      ]),
    ),
  };
}

/** If `workload` is undefined, returns the rows for W1a. */
function besideRows(beside: readonly BesideResult[], workload: BesideRow["workload"]) {
  return beside.flatMap(({ name, windows }) =>
    windows.filter((row) => row.workload === workload).map((row) => ({ name, row })),
  );
}

const connectionsNames = {
  each: "Holdfast, one connection each",
  one: "Holdfast, one shared connection",
} as const;

/** Holdfast's figures, or the subset that another system reports. */
type ContendedFigures = BesideRow &
  Partial<Pick<ContendedRow, "longestWaitMs" | "grantsMin" | "grantsMax" | "holdersMax">>;

/** Returns no sections if the workload was not measured. */
function contendedSections(
  { contended = [], beside, isQuick }: BenchResult,
  workload: ContendedWorkload,
): readonly Section[] {
  const ours = contended.filter((row) => row.workload === workload);
  const [first] = ours;
  if (first === undefined) return [];
  const shown: readonly { readonly name: string; readonly row: ContendedFigures }[] = [
    ...ours.map((row) => ({ name: connectionsNames[row.connections], row })),
    ...besideRows(beside, workload),
  ];
  const latency = (ms: BesideRow["pairMs"]) => [figure(ms?.p50, 2), figure(ms?.p99, 2)];
  const isLock = workload === "W2";
  const header = isLock
    ? ["hand-offs/s", "hand-off p50 ms", "p99", "longest wait ms", "grants per client, min", "max"]
    : [
        "cycles/s",
        "acquire p50 ms",
        "p99",
        "cycle p50 ms",
        "p99",
        "longest wait ms",
        "max concurrent holders",
      ];
  const cells = (row: ContendedFigures) =>
    isLock
      ? [...latency(row.handOffMs), figure(row.longestWaitMs), figure(row.grantsMin), figure(row.grantsMax)]
      : [
          ...latency(row.acquireMs),
          ...latency(row.pairMs),
          figure(row.longestWaitMs),
          figure(row.holdersMax),
        ];
  return [
    {
      title: isLock
        ? `W2: ${first.clients} clients contending for one lock`
        : `W3: ${first.clients} clients contending for a ${first.permits}-permit semaphore`,
      command: `npm run bench -- --only ${workload}${isQuick ? " --quick" : ""}`,
      table: markdownTable(
        ["system", "window", ...header, "server CPU µs/cycle", "server RSS MiB", "other load, cores"],
        shown
          .toSorted((a, b) => a.row.round - b.row.round)
          .map(({ name, row }) => [
            name,
            String(row.round),
            figure(row.pairsPerSecond),
            ...cells(row),
            figure(row.serverCpuMicrosPerPair),
            mib(row.peakRssBytes),
            figure(row.otherCores, 2),
          ]),
      ),
    },
  ];
}

/**
 * Returns a section for each workload that both systems measured. W2 and W3 use Holdfast's windows with one
 * connection per client.
 */
function ratioSections(result: BenchResult, other: BesideResult): readonly Section[] {
  const { windows, contended = [] } = result;
  return ([undefined, "W2", "W3"] as const).flatMap((workload) => {
    const ours =
      workload === undefined
        ? windows.filter(({ via }) => via === "net")
        : contended.filter((row) => row.workload === workload && row.connections === "each");
    const theirs = other.windows.filter((row) => row.workload === workload);
    const pairs = pairRows<RatedRow, BesideRow>(ours, theirs);
    return pairs.length === 0 ? [] : [ratioSection(result, other, { pairs, workload })];
  });
}

type RatedRow = Omit<WindowRow, "via">;

/** Divides the throughput of each Holdfast window by the other system's throughput in the next window. */
function ratioSection(
  { isQuick }: BenchResult,
  other: BesideResult,
  {
    pairs,
    workload,
  }: { readonly pairs: readonly Pairing<RatedRow, BesideRow>[]; readonly workload: BesideRow["workload"] },
): Section {
  const rows = [...new Set(pairs.map(({ ours }) => ours.clients))].map((clients) => {
    const own = pairs.filter(({ ours }) => ours.clients === clients);
    const columns = [
      ratios(
        own,
        ({ pairsPerSecond }) => pairsPerSecond,
        ({ pairsPerSecond }) => pairsPerSecond,
      ),
      ratios(
        own,
        ({ pairMs }) => pairMs.p99,
        ({ pairMs }) => pairMs?.p99,
      ),
      ratios(
        own,
        ({ serverCpuMicrosPerPair: cpu }) => cpu,
        ({ serverCpuMicrosPerPair: cpu }) => cpu,
      ),
    ];
    return [
      String(clients),
      ...columns.flatMap((values) => [
        values.length === 0 ? "–" : `${figure(median(values), 2)}×`,
        values.map((value) => figure(value, 2)).join(" "),
      ]),
    ];
  });
  return {
    title: `Holdfast / ${other.name}${workload === undefined ? "" : `, ${workload}`}`,
    command: `npm run bench -- --only ${workload ?? "W1a"}${isQuick ? " --quick" : ""} --beside ${other.name}=COMMAND`,
    text: `${other.name} ${other.version}: ${other.description}. Each median is followed by the per-window ratios.`,
    table: markdownTable(
      ["clients", "cycles/s", "windows", "cycle p99", "windows", "server CPU per cycle", "windows"],
      rows,
    ),
  };
}

function failoverSection({ failovers, isQuick }: BenchResult): Section {
  return {
    title: "W4: failover",
    command: `npm run bench -- --only W4${isQuick ? " --quick" : ""}`,
    table: markdownTable(
      [
        "leader",
        "runs",
        "clients",
        "unavailable ms, min",
        "median",
        "max",
        "worst client ms, min",
        "median",
        "max",
      ],
      failovers.map(({ fault, clients, repetitions }) => [
        faultLabels[fault],
        String(repetitions.length),
        String(clients),
        ...spread(repetitions.map(({ nobodyMs: outageMs }) => outageMs)),
        ...spread(repetitions.map(({ worstClientMs }) => worstClientMs)),
      ]),
    ),
  };
}

function spread(values: readonly number[]): readonly string[] {
  return [Math.min(...values), median(values), Math.max(...values)].map((value) => figure(value));
}

/**
 * Describes the CPU time without profiler overhead. Uses the unprofiled windows with the same client count as
 * the breakdown.
 */
function formatCpuTime({ windows, breakdown }: BenchResult): string {
  const rows = windows.filter(({ via, clients }) => via === "net" && clients === breakdown?.clients);
  const of = (pick: (row: WindowRow) => number | undefined) => {
    const values = rows.flatMap((row) => pick(row) ?? []);
    return values.length === 0 ? undefined : median(values);
  };
  const all = of((row) => row.serverCpuMicrosPerPair);
  const leader = of((row) => row.leaderCpuMicrosPerPair);
  const main = of((row) => row.leaderMainThreadMicrosPerPair);
  if (all === undefined || leader === undefined || main === undefined) return "";
  return (
    `Without the profiler, a cycle costs ${figure(all)} µs of CPU time: ${figure(main)} on the leader's main thread, ` +
    `${figure(leader - main)} on its other threads (disk I/O, garbage collection), and ${figure(all - leader)} on the two followers. `
  );
}

function breakdownSection(result: BenchResult): Section {
  const { breakdown, isQuick } = result;
  const { buckets, clients, pairsPerSecond } = breakdown ?? { buckets: [], clients: 0, pairsPerSecond: 0 };
  const busy = buckets.filter(({ bucket }) => bucket !== idleBucket);
  const sum = (key: "leader" | "follower") => busy.reduce((total, row) => total + row[key], 0);
  const share = (value: number) => `${figure((value / sum("leader")) * 100)}%`;
  return {
    title: "CPU time by component",
    command: `npm run bench -- --only W1a${isQuick ? " --quick" : ""}`,
    text:
      formatCpuTime(result) +
      `The table shows main thread self time, from a separate profiled run with ${clients} clients ` +
      `(${figure(pairsPerSecond)} cycles/s with profiler overhead). The profiler samples wall-clock time, so when ` +
      "processes share cores, a write that wakes another process may be charged for that process's work.",
    table: markdownTable(
      ["component", "leader µs/cycle", "share", "one follower µs/cycle"],
      [
        ...busy.map(({ bucket, leader, follower }) => [
          bucket,
          figure(leader, 1),
          share(leader),
          figure(follower, 1),
        ]),
        ["total, excluding idle", figure(sum("leader"), 1), "100%", figure(sum("follower"), 1)],
      ],
    ),
  };
}

function millionSection({ locks, sessions, start, rounds, alone }: MillionResult): Section {
  const seconds = (ms: number) => figure(ms / 1_000, 2);
  const row = (name: string, { operationsPerSecond, worstTurnMs, pairMs }: MillionWindow) => [
    name,
    figure(operationsPerSecond),
    figure(worstTurnMs, 1),
    figure(pairMs.p50, 2),
    figure(pairMs.p99, 2),
    figure(pairMs.max, 1),
  ];
  const rowsOf = (where: string, all: readonly MillionRound[]) =>
    all.flatMap(({ without, during, snapshot: { bytes, ms } }) => [
      row(`${where}, no snapshot`, without),
      row(`${where}, ${mib(bytes)} MiB snapshot in ${figure(ms / 1_000, 1)} s`, during),
    ]);
  return {
    title: `W5: ${figure(locks)} held locks`,
    command: `npm run bench -- --only W5 --locks ${locks}`,
    text:
      `The locks belong to ${figure(sessions)} sessions. A follower with ${figure(start.entriesBehind)} log entries after its snapshot was ready ` +
      `${seconds(median(start.readyMs))} s after startup (median of ${start.readyMs.length}, range ` +
      `${seconds(Math.min(...start.readyMs))} to ${seconds(Math.max(...start.readyMs))} s). A snapshot changes the leader's longest event loop pause ` +
      `by ${formatPauseIncrease(alone)} on a single node, and by ${formatPauseIncrease(rounds)} when three nodes share the machine.`,
    table: markdownTable(
      ["leader", "operations/s", "longest pause ms", "cycle p50 ms", "p99", "max"],
      [...rowsOf("single node", alone), ...rowsOf("three nodes", rounds)],
    ),
  };
}

/** Describes how much a snapshot lengthened the longest event loop pause. */
function formatPauseIncrease(rounds: readonly MillionRound[]): string {
  const longer = rounds.map(({ without, during }) => during.worstTurnMs - without.worstTurnMs);
  const signed = (ms: number) => `${ms > 0 ? "+" : ""}${figure(ms, 1)}`;
  return `${signed(median(longer))} ms (median of ${longer.map(signed).join(", ")})`;
}

function yearsSection(years: YearsResult): Section {
  const { operations, seconds, firstPerSecond, lastPerSecond } = years;
  return {
    title: `W6: ${figure(operations)} operations on one node`,
    command: `npm run bench -- --only W6 --operations ${operations}`,
    text: `Took ${figure(seconds)} s and ${figure(years.snapshots)} snapshots. The size bound is three times the largest snapshot plus 256 MiB.`,
    table: markdownTable(
      ["operations/s, first 10%", "last 10%", "peak data directory MiB", "bound", "largest snapshot"],
      [
        [
          figure(firstPerSecond),
          figure(lastPerSecond),
          mib(years.peakBytes),
          mib(years.boundBytes),
          mib(years.snapshotBytes),
        ],
      ],
    ),
  };
}

function crowdSection(crowds: readonly CrowdResult[], isQuick: boolean): Section {
  const { clients, ttlMs, speaksTls = false } = crowds[0] as CrowdResult;
  return {
    title: `W8: failover with ${figure(clients)} clients${speaksTls ? ", with TLS" : ""}`,
    command: `npm run bench -- --only W8 --sessions ${clients}${speaksTls ? " --tls" : ""}${isQuick ? " --quick" : ""}`,
    text: `Each client holds one lock, with a TTL of ${figure(ttlMs / 1_000)} s. 100% is one core.`,
    table: crowdTable(crowds),
  };
}

export function crowdTable(crowds: readonly CrowdResult[]): string {
  const seconds = (ms: number | undefined) => figure(ms === undefined ? undefined : ms / 1_000, 1);
  return markdownTable(
    [
      "connected to",
      "leader CPU (%)",
      "disconnected",
      "50% recovered (s)",
      "all recovered (s)",
      "locks lost",
      "elections",
    ],
    crowds.map(({ system, at, busy, leader, cutOff, halfBackMs, lastBackMs, lost, elections }) => [
      `${system === undefined ? "" : `${system}, `}${at}${busy === 0 ? "" : `; ${busy} CPU-bound processes`}`,
      figure(leader === undefined ? undefined : 100 * leader.cores),
      figure(cutOff),
      seconds(halfBackMs),
      seconds(lastBackMs),
      figure(lost),
      figure(elections),
    ]),
  );
}

function watchSection(windows: readonly WatchWindow[], isQuick: boolean): Section {
  const percent = (cores: number | undefined) => figure(cores === undefined ? undefined : 100 * cores, 1);
  return {
    title: "W9: watchers of all changes",
    command: `npm run bench -- --only W9${isQuick ? " --quick" : ""}`,
    text: "The load is 250 acquire-release cycles, or 500 changes, per second. All watchers poll the leader. 100% is one core.",
    table: markdownTable(
      [
        "watchers",
        "cycles/s",
        "cycle p99 ms",
        "leader, % of a core",
        "main thread only",
        "other load, cores",
      ],
      windows.map((window) => [
        figure(window.watchers),
        figure(window.pairsPerSecond),
        figure(window.pairP99Ms, 1),
        percent(window.leaderCores),
        percent(window.leaderMainCores),
        figure(window.otherCores, 2),
      ]),
    ),
  };
}

function idleSection({ ttlMs, windows }: IdleResult, isQuick: boolean): Section {
  const sessions = Math.max(...windows.map((window) => window.sessions));
  const percent = (cores: number | undefined) => figure(cores === undefined ? undefined : 100 * cores, 1);
  return {
    title: `W7: ${figure(sessions)} idle sessions`,
    command: `npm run bench -- --only W7 --sessions ${sessions}${isQuick ? " --quick" : ""}`,
    text: `The TTL is ${figure(ttlMs / 1_000)} s. Figures are totals over all three nodes; 100% is one core.`,
    table: markdownTable(
      ["sessions", "server CPU, % of a core", "leader only", "server RSS MiB", "other load, cores"],
      windows.map((window) => [
        figure(window.sessions),
        percent(window.serverCores),
        percent(window.leaderCores),
        mib(window.peakRssBytes),
        figure(window.otherCores, 2),
      ]),
    ),
  };
}
