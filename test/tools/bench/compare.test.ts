import { describe, expect, it } from "vitest";
import { Runner } from "./compare.ts";
import { parseOptions } from "./options.ts";
import { formatComparison } from "./report.ts";
import { checkInstalled } from "./systems/systems.ts";
import type { Testbed } from "./testbed/testbed.ts";
import type { Workload } from "./workloads/workload.ts";

const subjectsOf = (args: string) => parseOptions(args.split(" ")).plans.flatMap((plan) => plan.subjects);

/** Both systems reach 1,000 per second: Holdfast in its twentieth window, and etcd in its second. */
async function compare(kind: Workload["kind"]) {
  const turns: string[] = [];
  const running = new Map<object, number>();
  let runningMax = 0;
  const createTestbed = () => {
    const bed = {
      start: () => (runningMax = Math.max(runningMax, running.set(bed, 0).size)),
      destroy: () => running.delete(bed),
      servers: { signalChildren() {} },
    };
    return bed as unknown as Testbed;
  };
  const measure: Workload["measure"] = async (bed, { system }) => {
    turns.push(system);
    const windows = Number(running.get(bed)) + 1;
    running.set(bed, windows);
    return { rate: Math.min(1_000, windows * (system === "etcd" ? 500 : 50)) };
  };
  const runner = new Runner(createTestbed, () => {});
  const subjects = subjectsOf("cycles:rounds=4 --beside etcd");
  const result = await runner.compare({ title: "t", workload: { kind, measure } as Workload, subjects });
  await runner.close();
  return { result, turns, running, runningMax };
}

describe("a benchmark comparison", () => {
  it("does not count a slow warm-up against a subject", async () => {
    const { result } = await compare("load");

    expect(result.figures).toEqual({ rate: { Holdfast: Array(4).fill(1_000), etcd: Array(4).fill(1_000) } });
  });

  it("leaves no subject idle while another warms up", async () => {
    const { turns } = await compare("load");

    expect(turns.join()).not.toMatch(/(\b\w+),\1,\1/);
  });

  it("lets each subject go first equally often", async () => {
    const firsts = (await compare("load")).turns.slice(-8).filter((_, i) => i % 2 === 0);

    expect(firsts.sort()).toEqual(["Holdfast", "Holdfast", "etcd", "etcd"]);
  });

  it("gives each round of a destructive workload the machine and a new cluster, and leaves none", async () => {
    const { result, running, runningMax } = await compare("destructive");

    expect(formatComparison(result)).toContain("| rate | 50 | 500 (0.10 ± 0.01) |");
    expect([runningMax, running.size]).toEqual([1, 0]);
  });
});

describe("the benchmark's arguments", () => {
  it("apply a subject's settings over the workload's, and leave out a subject that cannot run it", () => {
    expect(
      subjectsOf("idle:clients=7 --beside control --beside tls=off --beside redis --beside ETCD"),
    ).toMatchObject([
      { name: "Holdfast", settings: { clients: 7, tls: true } },
      { name: "control", settings: { clients: 7, tls: true, system: "Holdfast" } },
      { name: "tls=off", settings: { clients: 7, tls: false } },
      { name: "etcd", settings: { clients: 7, system: "etcd" } },
    ]);
  });

  it.each([
    ["W1a", "A workload must be"],
    ["cycles:size=1", "A setting must be"],
    ["cycles:rounds=0", "rounds must be"],
    ["failover:fault=slow", "fault must be"],
    ["failover:fault=none", "does not support"],
    ["survival:fault=reset", "does not support"],
    ["overload:victims=clients,fault=kill", "does not support"],
    ["cycles:client=cli", "does not support"],
    ["--beside consul", "A subject without"],
    ["--beside etcd --beside etcd", "named twice"],
  ])("are rejected: %s", (args, message) => {
    expect(() => subjectsOf(args)).toThrow(message);
  });
});

it("the benchmark reports all missing programs in one error, with the packages to install", () => {
  const exists = (program: string) => program !== "go" && program !== "redis-server";

  expect(() => checkInstalled(["etcd", "Redis"], exists)).toThrow(
    /go, redis-server[^]*golang-go.* redis-server/,
  );
});
