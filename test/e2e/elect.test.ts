/** Tests `holdfast elect` and `holdfast run --at-least`. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { start } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { createTools, eventNames, isRunning, pidsAfter, signal, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, request, lock, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1, inProcess: true });
});

afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

const forever = "while :; do sleep 0.1; done";

describe("`holdfast elect` failover", () => {
  test("restarts the command after losing leadership, and exits on SIGTERM", async () => {
    const lockName = name();
    const args = ["elect", lockName, "--value", "here:80", "--json", "--ttl", "9s", "--lock-delay", "0"];
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
    const running = start([...args, "-c", `echo "pids $$"; ${forever}`], { environment });
    const [first = 0] = await pidsAfter(running, "pids");
    const [holder] = (await lock(lockName))["holders"] as readonly {
      readonly sessionRef: string;
      readonly metadata: object;
    }[];
    expect(holder?.metadata).toMatchObject({ value: "here:80" });

    await request("POST", `/v1/sessions/${holder?.sessionRef}:kill`, { reason: "a test" });
    await until(() => running.stdout().split("pids").length > 2);
    expect(isRunning(first)).toBe(false);
    signal(running.pid, "SIGTERM");

    const result = await running.ended;
    expect(eventNames(result).filter((event) => event === "acquired" || event === "again")).toEqual([
      "acquired",
      "again",
      "acquired",
    ]);
    expect(result.code).toBe(143);
  });
});

describe("`holdfast elect`", () => {
  test("exits with the command's exit code, even if that code is 90", async () => {
    const args = ["elect", name(), "-c", "echo ran; exit 90"];
    const result = await start(args, { environment: { HOLDFAST_ENDPOINTS: cluster.urls.join() } }).ended;

    expect([result.code, result.stdout]).toEqual([90, "ran\n"]);
  });
});

describe("--at-least", () => {
  test("does not keep the lock unavailable if the command does not exist", async () => {
    const lockName = name();
    const missing = await run([lockName, "--at-least", "1m", "--", "./is-not-there"]).ended;
    const next = await run([lockName, "--at-least", "1m", "--if-held", "fail", "--", "true"]).ended;

    expect([missing.code, next.code]).toEqual([127, 0]);
  });

  test("keeps the lock unavailable after the command exits, so that a slightly later run is skipped", async () => {
    const lockName = name();
    const first = await run([lockName, "--at-least", "5s", "--", "true"]).ended;
    const second = await run([lockName, "--at-least", "5s", "--if-held", "skip", "--", "false"]).ended;

    expect([first.code, second.code, eventNames(second).at(-1)]).toEqual([0, 0, "skipped"]);
  });
});
