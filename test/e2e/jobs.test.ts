/** Tests what `holdfast run` reports about a job, and how `holdfast jobs` and `holdfast history` show it. */
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import type { HistoryView, JobsView, JobView } from "../../src/api/types.ts";
import { commandLine } from "../cli/process.ts";
import { Cluster, eventually, holdfast } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { createTools, eventOf, pidsAfter, signal, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, request, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1, inProcess: true });
});

afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

const monitored = ["--overdue-after", "1h"];
/** A command that exits with 0 when it is asked to stop. */
const obliging = ["-c", "trap 'exit 0' TERM; echo pids $$; while :; do sleep 0.1; done"];
const cli = (...args: string[]) => holdfast(args, cluster.urls);

async function jobOf(lock: string): Promise<JobView | undefined> {
  const { items } = (await request("GET", `/v1/jobs?prefix=${lock}`)).body as unknown as JobsView;
  return items.find((job) => job.name === lock);
}

function historyOf(lock: string, count: number): Promise<HistoryView["items"]> {
  const read = async () => {
    const { items } = (await request("GET", `/v1/history?name=${lock}`)).body as unknown as HistoryView;
    return items.length >= count ? items : undefined;
  };
  return eventually(read, () => `the history of ${lock} is incomplete`);
}

describe("the outcome of a run", () => {
  it("is a failure, a success and a skip for three hosts, with the job's key", async () => {
    const lock = name();
    const states = [];
    for (const command of ["exit 3", "true", "exit 4"]) {
      const { code } = await run([lock, ...monitored, "--once", "monday", "-c", command]).ended;
      states.push([code, (await jobOf(lock))?.state, (await cli("jobs", lock, "--check")).code]);
    }

    expect(states).toEqual([
      [3, "failing", 1],
      [0, "ok", 0],
      [0, "ok", 0],
    ]);
    expect(await historyOf(lock, 3)).toMatchObject(
      ["skipped", "succeeded", "failed"].map((outcome) => ({ outcome, jobKey: "monday" })),
    );
    expect((await cli("history", lock, "--failed")).stdout).toMatch(/^[^\n]*\tfailed\tmonday\n$/);
  });

  it("is `terminated` if the command hangs, although it then exits with 0", async () => {
    const lock = name();

    const { code } = await run([lock, ...monitored, "--max-hold", "4s", ...obliging]).ended;

    expect(code).toBe(91);
    expect(await historyOf(lock, 1)).toMatchObject([{ outcome: "terminated", cause: "max-hold" }]);
    expect((await cli("jobs", lock)).stdout).toMatch(/\tfailing\tnever\tterminated \(max-hold\)\t1\t/);
  });

  it("is `terminated` after a revoke, with the operator's reason", async () => {
    const lock = name();
    const running = tools.runShort([lock, ...monitored, ...obliging]);
    await pidsAfter(running, "pids");

    await cli("revoke", lock, "--reason", "wrong database");

    expect((await running.ended).code).toBe(90);
    expect(await historyOf(lock, 1)).toMatchObject([
      { outcome: "terminated", cause: "revoked", revokeReason: expect.stringContaining("wrong database") },
    ]);
  });

  it.each([
    ["SIGTERM", "terminated"],
    ["SIGKILL", "lost"],
  ] as const)("after %s is `%s`", async (signalName, lastOutcome) => {
    const lock = name();
    const running = tools.runShort([lock, ...monitored, ...obliging]);
    await pidsAfter(running, "pids");
    expect(await jobOf(lock)).toMatchObject({ state: "running" });

    signal(running.pid, signalName);
    await until(async () => (await jobOf(lock))?.state !== "running");

    expect(await jobOf(lock)).toMatchObject({ state: "failing", lastOutcome });
  });

  it("is reported for each step of a named holder, and for a nested run", async () => {
    const [lock, inner] = [name(), name()];
    for (const command of ["false", "true"])
      await run([lock, "--as", lock, ...monitored, "--", command]).ended;
    await cli("release", "--as", lock);
    await run([name(), "-c", `${commandLine(["run", inner, ...monitored, "--", "false"])}; true`]).ended;

    expect((await jobOf(lock))?.runs).toMatchObject([{ outcome: "succeeded" }, { outcome: "failed" }]);
    expect(await historyOf(lock, 1)).toMatchObject([{ outcome: "failed" }]);
    expect(await jobOf(inner)).toMatchObject({ state: "failing" });
  });

  it("is not that of an unmonitored step that follows a killed one", async () => {
    const lock = name();
    await run([lock, "--as", lock, ...monitored, "-c", "kill -KILL $PPID"]).ended;

    await run([lock, "--as", lock, "--", "true"]).ended;
    await cli("release", "--as", lock);

    expect((await jobOf(lock))?.runs).toMatchObject([{ outcome: "lost" }]);
  });

  it("is not that of an unmonitored run that encloses a killed one", async () => {
    const lock = name();
    const killed = commandLine(["run", lock, ...monitored, "-c", "kill -KILL $PPID"]);

    const { code } = await run([lock, "-c", `${killed}; true`]).ended;

    expect([code, (await jobOf(lock))?.runs]).toMatchObject([0, [{ outcome: "lost" }]]);
  });

  it.each([
    ["is monitored too", [], monitored],
    ["belongs to a named holder", ["--as", "nesting"], []],
  ])("is not that of a run under its hold that %s", async (_, outer, inner) => {
    const lock = name();
    const script = `${commandLine(["run", lock, ...inner, "--", "true"])} && exit 3`;

    await run([lock, ...outer, ...monitored, "-c", script]).ended;

    expect((await jobOf(lock))?.runs).toMatchObject([{ outcome: "failed", exitCode: 3 }]);
  });
});

describe("holdfast jobs", () => {
  it("fails a check that matches no job, and removes a job", async () => {
    const lock = `removed/${name()}`;
    await run([lock, ...monitored, "--", "true"]).ended;

    const removed = await cli("jobs", "rm", lock);
    const checked = await cli("jobs", "removed/", "--check");

    expect([removed.code, removed.stdout]).toEqual([0, `removed ${lock}\n`]);
    expect([checked.code, checked.stderr]).toEqual([1, expect.stringContaining("--overdue-after")]);
  });

  it("shows a job as overdue after a restore, and one that was running as failing", async () => {
    const [late, cut] = [`restored/${name()}`, `restored/${name()}`];
    await run([late, "--overdue-after", "1s", "--", "true"]).ended;
    await pidsAfter(run([cut, ...monitored, ...obliging]), "pids");
    await until(async () => (await jobOf(late))?.state === "overdue");
    const before = await jobOf(late);
    const file = join(cluster.directory, "jobs.backup");
    await cli("cluster", "backup", file);
    const fresh = await Cluster.create({ size: 1, inProcess: true, init: () => {} });
    try {
      for (const node of fresh.nodes) {
        await cli(
          "cluster",
          "restore",
          file,
          "--config",
          fresh.configPath,
          "--id",
          node.id,
          "--data",
          node.dataPath,
          "--holders-are-gone",
        );
        node.start();
      }
      await fresh.leader();

      const { code, stdout } = await holdfast(["jobs", "restored/", "--check", "-o", "json"], fresh.urls);

      expect(code).toBe(1);
      expect(JSON.parse(stdout).items).toMatchObject([
        before,
        { name: cut, state: "failing", lastOutcome: "lost" },
      ]);
    } finally {
      await fresh.destroy();
    }
  });

  it("warns and still runs a job beyond the limit", async () => {
    const edit = (yaml: string) => yaml.replace(/^ {2}(# )?jobs: \d+/m, "  jobs: 1");
    const small = await Cluster.start({ size: 1, inProcess: true, edit });
    try {
      const runOn = (lock: string) =>
        holdfast(["run", lock, "--json", ...monitored, "--", "true"], small.urls);
      const [first, second] = [await runOn("first"), await runOn("second")];

      expect([first.code, eventOf(first, "unmonitored")]).toEqual([0, undefined]);
      expect([second.code, eventOf(second, "unmonitored")?.["text"]]).toEqual([
        0,
        expect.stringContaining("node.jobs"),
      ]);
    } finally {
      await small.destroy();
    }
  });
});
