/**
 * Tests that `holdfast run` loses its lock when the cluster is paused or killed, or when the run itself is
 * paused. Runs real processes against a real node. `library.test.ts` checks that the lock is kept when only
 * the leader dies.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import {
  createTools,
  eventNames,
  eventOf,
  isRunning,
  pidsAfter,
  signal,
  startShortCluster,
  waitForExit,
  waitForRunEvent,
} from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, runShort, request, lock, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1 });
});

afterEach(async () => {
  for (const node of cluster.nodes) node.signal("SIGCONT");
  await tools.clean();
});

afterAll(() => cluster.destroy());

const forever = "while :; do sleep 0.1; done";

describe("`holdfast run`", () => {
  test("exits with 90 when its session is killed, and warns if --grace exceeds the lock-delay", async () => {
    const lockName = name();
    const flags = ["--grace", "10s", "--lock-delay", "1s"];
    const running = runShort([lockName, ...flags, "-c", `echo "pids $$"; ${forever}`]);
    const [pid = 0] = await pidsAfter(running, "pids");
    const [holder] = (await lock(lockName))["holders"] as readonly { readonly sessionRef: string }[];

    await request("POST", `/v1/sessions/${holder?.sessionRef}:kill`, { reason: "a test" });

    const result = await running.ended;
    expect(result.code).toBe(90);
    expect(isRunning(pid)).toBe(false);
    expect(eventOf(result, "lost")).toMatchObject({ cause: "session-ended" });
    expect(eventOf(result, "grace")).toMatchObject({ graceMs: 10_000, lockDelayMs: 1000 });
  });

  test("exits with 90 when all nodes hang for longer than the TTL", async () => {
    const running = runShort([name(), "-c", `echo "pids $$"; ${forever}`]);
    const [pid = 0] = await pidsAfter(running, "pids");

    for (const node of cluster.nodes) node.signal("SIGSTOP");
    await waitForRunEvent(running, "releasing");
    signal(running.pid, "SIGTERM");

    const result = await running.ended;
    expect(result.code).toBe(90);
    expect(isRunning(pid)).toBe(false);
    expect(eventOf(result, "lost")).toMatchObject({ cause: "lapsed" });
  });

  test("exits with 90 on resuming from a pause in which its watchdog has killed the command", async () => {
    const lockName = name();
    const running = runShort([lockName, "-c", `echo "pids $$"; ${forever}`]);
    const [pid = 0] = await pidsAfter(running, "pids");

    signal(running.pid, "SIGSTOP");
    await until(async () => (await lock(lockName))["state"] === "free");
    await waitForExit(pid);
    signal(running.pid, "SIGCONT");

    const result = await running.ended;
    expect(result.code).toBe(90);
    expect(isRunning(pid)).toBe(false);
    expect(eventOf(result, "lost")).toMatchObject({ cause: "lapsed", killInMs: 0 });
  });

  test("exits with 90 if the lock expired during a pause, even though the command finished", async () => {
    const lockName = name();
    const running = runShort([lockName, "-c", 'echo "pids $$"; read line; exit 0']);
    const [pid = 0] = await pidsAfter(running, "pids");

    signal(running.pid, "SIGSTOP");
    running.child.stdin?.end("\n");
    await waitForExit(pid);
    await until(async () => (await lock(lockName))["state"] === "free");
    signal(running.pid, "SIGCONT");

    const result = await running.ended;
    expect(result.code).toBe(90);
    expect(eventOf(result, "lost")).toMatchObject({ cause: "lapsed" });
  });

  test("exits with 90, and kills the command before the lock-delay ends and the lock is regranted", async () => {
    const lockName = name();
    const running = runShort([
      lockName,
      "--lock-delay",
      "10s",
      "--grace",
      "1s",
      "-c",
      `trap "" TERM; echo "pids $$"; ${forever}`,
    ]);
    const [pid = 0] = await pidsAfter(running, "pids");
    const waiting = run([lockName, "-c", `kill -0 ${pid} && echo together; true`]);
    await waitForRunEvent(waiting, "waiting");
    // From here on, the command must exit within the lease plus the lock-delay.
    signal(running.pid, "SIGSTOP");
    await until(async () => (await lock(lockName))["state"] === "delayed");

    signal(running.pid, "SIGCONT");

    expect((await running.ended).code).toBe(90);
    expect(await waiting.ended).toMatchObject({ code: 0, stdout: "" });
  });

  // Must be the last test, because the nodes are not restarted.
  test("exits with 90 when all nodes are killed, unless the command finishes before the deadline", async () => {
    const running = runShort([name(), "-c", `echo "pids $$"; ${forever}`]);
    const brief = run([name(), "-c", "echo ready; read line; exit 6"]);
    const [pid = 0] = await pidsAfter(running, "pids");
    await brief.waitForOutput("stdout", /ready/);

    await Promise.all(cluster.nodes.map((node) => node.kill()));
    brief.child.stdin?.end("\n");
    for (const each of [running, brief]) {
      await waitForRunEvent(each, "releasing");
      signal(each.pid, "SIGTERM");
    }

    const [ended, result] = await Promise.all([brief.ended, running.ended]);
    expect(ended.code).toBe(6);
    expect(eventNames(ended).at(-1)).toBe("unreleased");
    expect(result.code).toBe(90);
    expect(isRunning(pid)).toBe(false);
    expect(eventNames(result)).toContain("jeopardy");
    expect(eventOf(result, "lost")).toMatchObject({ cause: "lapsed" });
  });
});
