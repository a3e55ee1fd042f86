/** Tests the benchmark's result tables and argument parsing. */
import { describe, expect, it } from "vitest";
import { readBesideRow } from "./beside.ts";
import { parseOptions, UsageError } from "./options.ts";
import { formatTimeLeft, Progress } from "./progress.ts";
import { type BenchResult, type ContendedRow, resultFormat } from "./result.ts";
import { summaryOf } from "./summary.ts";
import { figure, markdownTable, sectionsOf } from "./tables.ts";

const latency = { count: 10, p50: 1.234, p99: 5, max: 9.99 };
const row = { via: "net", clients: 64, windowMs: 3_000, acquireMs: latency, pairMs: latency } as const;

const result: BenchResult = {
  format: resultFormat,
  date: "2026-01-02T03:04:05.000Z",
  command: "",
  isQuick: false,
  version: "0.1.0",
  machine: { node: "v20", system: "Linux", cores: 2, cpu: "cpu", memoryGiB: 4, hasProc: true },
  disk: { ...latency, perSecond: 3_000, fileSystem: "ext4" },
  windows: [
    { ...row, round: 1, pairsPerSecond: 12_000, clientCpuMicrosPerPair: 40, serverCpuMicrosPerPair: 100 },
    { ...row, round: 2, pairsPerSecond: 9_000, clientCpuMicrosPerPair: 40, serverCpuMicrosPerPair: 100 },
    { ...row, via: "fetch", round: 1, pairsPerSecond: 5_000, clientCpuMicrosPerPair: 400 },
  ],
  beside: [
    {
      name: "Other",
      description: "default settings",
      version: "1.2",
      windows: [
        { clients: 64, round: 1, pairsPerSecond: 3_000, serverCpuMicrosPerPair: 400 },
        { clients: 64, round: 2, pairsPerSecond: 4_500, serverCpuMicrosPerPair: 500 },
        {
          workload: "W2",
          clients: 16,
          round: 1,
          pairsPerSecond: 50,
          handOffMs: { p50: 20, p99: 30, max: 40 },
        },
      ],
    },
  ],
  failovers: [
    {
      fault: "kill",
      clients: 16,
      attemptMs: 250,
      repetitions: [70, 60, 100].map((outageMs) => ({
        nobodyMs: outageMs,
        worstClientMs: 2 * outageMs,
        failedAttempts: 1,
        acquires: 2,
      })),
    },
  ],
};

const contendedRow = {
  clients: 16,
  round: 1,
  windowMs: 3_000,
  acquireMs: latency,
  pairMs: latency,
  clientCpuMicrosPerPair: 40,
  longestWaitMs: 123.4,
  grantsMin: 12,
  grantsMax: 13,
  holdersMax: 1,
};
const hotRow = { ...contendedRow, workload: "W2", handOffMs: latency } as const;
const permitsRow = { ...contendedRow, workload: "W3", clients: 32, permits: 5, holdersMax: 5 } as const;
const contended: readonly ContendedRow[] = [
  { ...hotRow, connections: "each", pairsPerSecond: 100 },
  { ...hotRow, connections: "one", pairsPerSecond: 200 },
  { ...permitsRow, connections: "one", pairsPerSecond: 300 },
];

function linesOf(title: string, of = result): readonly string[] {
  const section = sectionsOf(of).find((each) => each.title === title);
  return (section?.table ?? "").split("\n").map((line) => line.replace(/ +/g, " "));
}

describe("benchmark tables", () => {
  it("align text to the left and numbers to the right", () => {
    expect(markdownTable(["a", "figure"], [["long text", "1"]])).toBe(
      "| a         | figure |\n|-----------|-------:|\n| long text |      1 |",
    );
  });

  it("use thousands separators and show a dash for values that were not measured", () => {
    expect(figure(1_234_567.8)).toBe("1,234,568");
    expect(figure(1_234.5678, 3)).toBe("1234.568");
    expect(figure(999)).toBe("999");
    expect(figure(undefined)).toBe("–");
  });

  it("show every measurement window, including those of the system being compared", () => {
    const lines = linesOf("W1a: uncontended acquire-release cycles");

    expect(lines.length).toBe(2 + 5);
    expect(lines[2]).toBe(
      "| Holdfast | 64 | 1 | 12,000 | 1.23 | 5.00 | 10.0 | 1.23 | 5.00 | 10.0 | 100 | 40 | – | – |",
    );
    expect(lines.filter((line) => line.startsWith("| Other"))[0]).toBe(
      "| Other | 64 | 1 | 3,000 | – | – | – | – | – | – | 400 | – | – | – |",
    );
  });

  it("show the median ratio of adjacent windows, excluding the fetch windows", () => {
    expect(linesOf("Holdfast / Other")[2]).toBe("| 64 | 3.00× | 4.00 2.00 | – | | 0.23× | 0.25 0.20 |");
  });

  it("show the minimum, median and maximum failover time", () => {
    expect(linesOf("W4: failover")[2]).toBe(
      "| killed (SIGKILL) | 3 | 16 | 60 | 70 | 100 | 120 | 140 | 200 |",
    );
  });

  it("break down the CPU time per acquire-release cycle, excluding idle time", () => {
    const windows = result.windows.map((each) => ({
      ...each,
      leaderCpuMicrosPerPair: 70,
      leaderMainThreadMicrosPerPair: 50,
    }));
    const buckets = [
      { bucket: "raft", leader: 30, follower: 5 },
      { bucket: "JSON", leader: 10, follower: 0 },
      { bucket: "idle", leader: 60, follower: 95 },
    ];
    const breakdown = { clients: 64, windowMs: 3_000, pairsPerSecond: 8_000, buckets };

    const section = sectionsOf({ ...result, windows, breakdown }).find(({ title }) =>
      title.startsWith("CPU"),
    );

    expect(section?.text).toMatchInlineSnapshot(
      `"Without the profiler, a cycle costs 100 µs of CPU time: 50 on the leader's main thread, 20 on its other threads (disk I/O, garbage collection), and 30 on the two followers. The table shows main thread self time, from a separate profiled run with 64 clients (8,000 cycles/s with profiler overhead). The profiler samples wall-clock time, so when processes share cores, a write that wakes another process may be charged for that process's work."`,
    );
    expect(section?.table.replace(/ +/g, " ").split("\n").slice(2)).toEqual([
      "| raft | 30.0 | 75% | 5.0 |",
      "| JSON | 10.0 | 25% | 0.0 |",
      "| total, excluding idle | 40.0 | 100% | 5.0 |",
    ]);
  });

  it("show contended-lock results for separate connections, a shared connection and the other system", () => {
    const lines = linesOf("W2: 16 clients contending for one lock", { ...result, contended });

    expect(lines.slice(2)).toEqual([
      "| Holdfast, one connection each | 1 | 100 | 1.23 | 5.00 | 123 | 12 | 13 | – | – | – |",
      "| Holdfast, one shared connection | 1 | 200 | 1.23 | 5.00 | 123 | 12 | 13 | – | – | – |",
      "| Other | 1 | 50 | 20.00 | 30.00 | – | – | – | – | – | – |",
    ]);
  });

  it("show the maximum number of concurrent semaphore holders", () => {
    expect(linesOf("W3: 32 clients contending for a 5-permit semaphore", { ...result, contended })[2]).toBe(
      "| Holdfast, one shared connection | 1 | 300 | 1.23 | 5.00 | 1.23 | 5.00 | 123 | 5 | – | – | – |",
    );
  });

  it("compare only workloads that both systems ran, using one connection per client", () => {
    const titles = sectionsOf({ ...result, contended }).map(({ title }) => title);

    expect(titles.filter((title) => title.startsWith("Holdfast /"))).toEqual([
      "Holdfast / Other",
      "Holdfast / Other, W2",
    ]);
    expect(linesOf("Holdfast / Other, W2", { ...result, contended })[2]).toBe(
      "| 16 | 2.00× | 2.00 | – | | – | |",
    );
  });

  it("show idle sessions next to the baseline without sessions", () => {
    const idle = {
      ttlMs: 30_000,
      windows: [
        { sessions: 0, windowMs: 10_000, serverCores: 0.07 },
        { sessions: 6_000, windowMs: 10_000, serverCores: 0.234, leaderCores: 0.1, peakRssBytes: 2 ** 30 },
      ],
    };

    expect(linesOf("W7: 6,000 idle sessions", { ...result, idle }).slice(2)).toEqual([
      "| 0 | 7.0 | – | – | – |",
      "| 6,000 | 23.4 | 10.0 | 1,024 | – |",
    ]);
  });

  it("show the cost of watchers next to the same load without watchers", () => {
    const watched = [
      { watchers: 0, pairsPerSecond: 249, leaderCores: 0.3 },
      { watchers: 1_000, pairsPerSecond: 248, pairP99Ms: 12.34, leaderCores: 0.36, leaderMainCores: 0.33 },
    ];

    expect(linesOf("W9: watchers of all changes", { ...result, watched }).slice(2)).toEqual([
      "| 0 | 249 | – | 30.0 | – | – |",
      "| 1,000 | 248 | 12.3 | 36.0 | 33.0 | – |",
    ]);
  });

  it("include a summary with one row per usage pattern", () => {
    const lines = summaryOf({ ...result, contended })
      ?.replace(/ +/g, " ")
      .split("\n");

    expect(lines?.slice(2)).toEqual([
      "| acquire-release cycles: 64 clients, HTTP | 10,500 | 3,750 (3.00×) |",
      "| hand-offs of one lock: 16 clients, one connection each | 100 | 50 (2.00×) |",
      "| hand-offs of one lock: 16 clients, one shared connection | 200 | 50 (4.00×) |",
      "| grants of a 5-permit semaphore: 32 clients, one shared connection | 300 | – |",
    ]);
    expect(summaryOf({ ...result, beside: [] })).toBeUndefined();
  });

  it("omit workloads that the run did not measure", () => {
    expect(sectionsOf({ ...result, windows: [], beside: [], failovers: [] })).toEqual([]);
  });
});

describe("benchmark arguments", () => {
  it("default to the full run, which --quick and other flags override", () => {
    expect(parseOptions([])).toMatchObject({
      workloads: ["W1a", "W2", "W3", "W4", "W7"],
      sessions: 6_000,
      clients: [1, 16, 64, 256],
      windowMs: 8_000,
      repetitions: 20,
    });
    expect(parseOptions(["--quick", "--reps", "3"])).toMatchObject({ windowMs: 3_000, repetitions: 3 });
    expect(parseOptions(["--only", "W2,W7", "--sessions", "9"])).toMatchObject({
      workloads: ["W2", "W7"],
      sessions: 9,
    });
  });

  it("accept a --beside command that contains spaces and equals signs", () => {
    expect(parseOptions(["--beside", "A=x --y=z"]).beside).toEqual([{ name: "A", command: "x --y=z" }]);
  });

  it("cause a usage error if they are invalid", () => {
    for (const invalid of [
      ["--only", "W99"],
      ["--clients", "0"],
      ["--beside", "A="],
      ["--nope"],
      ["--cases", "some"],
      ["--cases", "all+x"],
      ["--reps", "x"],
    ])
      expect(() => parseOptions(invalid)).toThrow(UsageError);
  });
});

describe("a response from a --beside command", () => {
  it("is parsed, ignoring unknown and incomplete fields", () => {
    const response = {
      pairsPerSecond: 5,
      pairMs: { p50: 1, p99: 2, max: 3 },
      acquireMs: { p50: 1 },
      more: "x",
    };

    expect(readBesideRow(response, 16, 2)).toEqual({
      clients: 16,
      round: 2,
      pairsPerSecond: 5,
      pairMs: { p50: 1, p99: 2, max: 3 },
    });
  });

  it("is rejected without a positive pairsPerSecond", () => {
    expect(() => readBesideRow({ pairsPerSecond: 0 }, 16, 2)).toThrow(/pairsPerSecond/);
  });
});

it("benchmark progress shows the current step, the number of steps and the time left", () => {
  const lines: string[] = [];
  const progress = new Progress(
    [
      { title: "one", seconds: 30 },
      { title: "two", seconds: 90 },
    ],
    (line) => lines.push(line),
  );

  progress.begin();
  progress.begin();
  progress.begin();

  expect(lines).toEqual(["bench 1/2 one (about 2 min left)", "bench 2/2 two (about 2 min left)"]);
  expect(formatTimeLeft(12.2)).toBe("13 s");
});
