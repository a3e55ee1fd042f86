/** Tests the pure logic of the comparison with other systems: failover gaps, arguments, plans and tables. */
import { describe, expect, it } from "vitest";
import { failoverTable, latencyTable, resourceTable, sustainedTable } from "./comparison.ts";
import { failoverRounds } from "./failover-runs.ts";
import { gapsOf, hasRecovered } from "./gaps.ts";
import { parseOptions, UsageError } from "./options.ts";
import { checkInstalled } from "./peers/systems.ts";
import { type BenchResult, type FailoverRow, resultFormat } from "./result.ts";

describe("failover gaps in the comparison benchmark", () => {
  const round = { faultMs: 100, endedMs: 1_000, boundMs: 900 };

  it("are reported for all clients combined, the median client and the slowest client", () => {
    const times = [
      [90, 400, 600, 800, 990],
      [95, 500, 700, 990],
      [80, 101, 900, 950, 990],
    ];

    expect(gapsOf(times, round)).toEqual({
      nobodyMs: 299,
      medianClientMs: 405,
      worstClientMs: 799,
      unrecoveredClients: 0,
    });
  });

  it("last until the end of the measurement for a client that never recovers", () => {
    const times = [
      [90, 400, 600, 800],
      [90, 500],
    ];

    expect(gapsOf(times, round)).toMatchObject({ worstClientMs: 900, unrecoveredClients: 1 });
    expect(gapsOf([[50]], round).nobodyMs).toBe(900);
  });

  it("are not ended by a grant that was already in flight when the fault occurred", () => {
    expect(hasRecovered([], 100)).toBe(false);
    expect(hasRecovered([80, 90, 101], 100)).toBe(false);
    expect(hasRecovered([90, 101, 400, 410], 100)).toBe(true);
  });
});

describe("the comparison benchmark's arguments", () => {
  it("match built-in driver names case-insensitively", () => {
    const { beside } = parseOptions([
      "--beside",
      "ETCD",
      "--beside",
      "zookeeper",
      "--beside",
      "Redis=./mine",
    ]);

    expect(beside).toEqual([{ name: "etcd" }, { name: "ZooKeeper" }, { name: "Redis", command: "./mine" }]);
  });

  it("select the faults and the window length", () => {
    expect(parseOptions([])).toMatchObject({ faults: ["kill", "stop", "drop"], windowMs: 8_000 });
    expect(parseOptions(["--faults", "drop,kill", "--window", "2"])).toMatchObject({
      faults: ["drop", "kill"],
      windowMs: 2_000,
    });
  });

  it.each([
    "--beside consul",
    "--beside etcd --beside etcd",
    "--beside Holdfast=x",
    "--faults slow",
    "--window 0",
  ])("are rejected: %s", (args) => {
    expect(() => parseOptions(args.split(" "))).toThrow(UsageError);
  });
});

it("the comparison benchmark reports all missing programs in one error, with the packages to install", () => {
  const exists = (program: string): boolean => program !== "go" && program !== "redis-server";

  expect(() => checkInstalled(["etcd", "ZooKeeper", "Redis"], exists)).toThrow(
    /go, redis-server\.[^]*apt-get install \S+ etcd-server golang-go golang-etcd-server-dev redis-server$/,
  );
  expect(() => checkInstalled(["ZooKeeper"], exists)).not.toThrow();
});

it("failover rounds alternate between the replicated systems, and ZooKeeper runs at most three rounds", () => {
  const rounds = failoverRounds({
    repetitions: 4,
    faults: ["stop"],
    others: ["etcd", "Redis", "ZooKeeper"],
    isQuick: false,
    isolation: undefined,
  });

  expect(rounds.map(({ name }) => name[0]).join("")).toBe("HeZHeZHeZHe");
});

describe("comparison tables", () => {
  const latency = { count: 10, p50: 2, p99: 5, max: 9 };
  const window = { clients: 64, round: 1, pairsPerSecond: 100, acquireMs: latency, peakRssBytes: 2 ** 28 };
  const own = { ...window, windowMs: 1_000, pairMs: latency, clientCpuMicrosPerPair: 1 };
  const failover = (outages: readonly number[], more: object = {}): FailoverRow => ({
    fault: "stop",
    clients: 16,
    attemptMs: 250,
    boundMs: 30_000,
    repetitions: outages.map((ms) => ({
      nobodyMs: ms,
      worstClientMs: 2 * ms,
      failedAttempts: 1,
      acquires: 9,
      ...more,
    })),
  });
  const result: BenchResult = {
    format: resultFormat,
    date: "2026-01-02T03:04:05.000Z",
    command: "",
    isQuick: false,
    version: "0.1.0",
    machine: { node: "v20", system: "Linux", cores: 2, cpu: "cpu", memoryGiB: 4, hasProc: true },
    disk: { ...latency, perSecond: 3_000, fileSystem: "ext4" },
    windows: [
      { ...own, via: "net" },
      { ...own, via: "fetch", acquireMs: { ...latency, p50: 99 } },
    ],
    failovers: [failover([300, 500, 400])],
    idleCores: 0.034,
    beside: [
      {
        name: "Other",
        description: "",
        version: "1",
        windows: [
          { ...window, acquireMs: { ...latency, p50: 4 } },
          { ...window, workload: "W2", peakRssBytes: 2 ** 30 },
        ],
        failovers: [failover([1_000], { medianClientMs: 1_500, unrecoveredClients: 2 })],
      },
    ],
  };
  const rowsOf = (table = ""): readonly string[] => table.replace(/ +/g, " ").split(/\n+/).slice(2);

  it("show the uncontended acquire latency of every system", () => {
    expect(rowsOf(latencyTable(result))).toEqual(["| 64 | 2.0 | 5.0 | 4.0 | 5.0 |"]);
  });

  it("show memory and idle CPU usage, with a dash where it was not measured", () => {
    const windows = result.windows.map((row) => ({ ...row, clients: 1 }));

    expect(rowsOf(resourceTable({ ...result, windows }))).toEqual([
      "| memory with 1 client (MiB) | 256 | – |",
      "| CPU without clients (% of a core) | 3.4 | – |",
    ]);
  });

  it("show each minute's memory under sustained load, and the highest peak", () => {
    const memory = [
      { medianBytes: 2 ** 28, peakBytes: 2 ** 30 },
      { medianBytes: 2 ** 29, peakBytes: 2 ** 29 },
    ];
    const row = { system: "Holdfast", clients: 64, pairsPerSecond: 100, memory };

    expect(rowsOf(sustainedTable([row, { ...row, system: "Other", memory: [] }]))).toEqual([
      "| Holdfast | 100 | 256 | 512 | 1,024 |",
      "| Other | 100 | – | – | – |",
    ]);
  });

  it("show failover medians, and mark unrecovered clients and skipped faults", () => {
    expect(rowsOf(failoverTable({ ...result, skippedFaults: ["drop"] }))).toEqual([
      "| hung (SIGSTOP) | Holdfast | 400 | 300–500 | – | 800 | 3 |",
      "| hung (SIGSTOP) | Other | 1,000 | 1,000–1,000 | 1,500 | 2,000 † | 1 |",
      expect.stringMatching(/^† Other.* 1 of 1 rounds.* 30 s/),
      expect.stringMatching(/^Not measured.*packets dropped/),
    ]);
  });

  it("are omitted for workloads that were not run", () => {
    const empty = { ...result, windows: [], failovers: [], beside: [] };

    for (const table of [latencyTable, resourceTable, failoverTable]) expect(table(empty)).toBeUndefined();
  });
});
