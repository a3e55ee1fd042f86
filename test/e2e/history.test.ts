/** Tests `holdfast history` against a cluster of real processes. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { HistoryView } from "../../src/api/types.ts";
import { createHoldfast } from "../../src/index.ts";
import { commandLine, run } from "../cli/process.ts";
import { bodyOf, Cluster, type ClusterNode, holdfast } from "../support/cluster.ts";
import { until } from "../support/wait.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterAll(() => cluster.destroy());

const cli = (...args: readonly string[]) =>
  holdfast(
    args,
    cluster.nodes.map(({ url }) => url),
  );
const rowsOf = (text: string): string[][] =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => line.split("\t"));

/** Waits until the node's history of `name` has `count` claims, and returns it. */
async function historyOn(node: ClusterNode, name: string, count: number): Promise<HistoryView> {
  const read = async () =>
    (await bodyOf(`${node.url}/v1/history?local=true&name=${name}`)) as Partial<HistoryView> | undefined;
  let page: Partial<HistoryView> | undefined;
  await until(async () => {
    page = await read();
    return (page?.items?.length ?? -1) >= count;
  });
  return page as HistoryView;
}

async function send(method: string, path: string, body?: object): Promise<void> {
  const content = body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${cluster.nodes[0]?.url}/v1/${path}`, { method, ...content });
  expect(response.ok, await response.text()).toBe(true);
}

async function snapshotOn(node: ClusterNode): Promise<void> {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  expect((await fetch(`${node.url}/v1/cluster:snapshot`, request)).status).toBe(200);
}

describe("holdfast history", () => {
  it("shows each run with its exit code, including a command that was not found", async () => {
    await cli("run", "jobs/backup", "--label", "cron", "--", "true");
    await cli("run", "jobs/backup", "--label", "cron", "-c", "exit 3");
    await cli("run", "jobs/backup", "--label", "cron", "--", "no-such-command");

    const { stdout, stderr, code } = await cli("history", "jobs/backup", "--since", "1h");

    expect([code, stderr]).toEqual([0, expect.stringMatching(/^from .* to now\n$/)]);
    expect(rowsOf(stdout)).toEqual(
      ["0", "3", "127"].map((exitCode) => [
        expect.stringMatching(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d (UTC|[+-]\d\d:\d\d)$/),
        "jobs/backup",
        "-",
        "cron",
        "0ms",
        expect.any(String),
        expect.stringMatching(/^\d+$/),
        "released",
        exitCode,
        exitCode === "0" ? "succeeded" : "failed",
        "-",
      ]),
    );
  });

  it("finds a run by its printed time and by its fencing token, and summarizes a prefix", async () => {
    await cli("run", "stats/a", "--", "false");
    const [[when = "", , , , , , fence = ""] = []] = rowsOf((await cli("history", "stats/a")).stdout);

    const found = [await cli("history", "stats/", "--at", when), await cli("history", "--fence", fence)];
    const earlier = await cli("history", "stats/a", "--until", "1h");
    const stats = await cli("history", "stat", "--prefix", "--stats", "-o", "json");

    for (const { stdout } of found) expect(rowsOf(stdout).map((row) => row[1])).toEqual(["stats/a"]);
    expect([earlier.stdout, earlier.stderr]).toEqual(["", expect.stringContaining("no matching claims")]);
    expect(JSON.parse(stats.stdout)).toMatchObject({
      items: [{ name: "stats/a", holds: 1, medianWaitMs: 0, timeouts: 0, losses: 0, failures: 1 }],
    });
  });

  it("ranks the bottleneck first, lists its waiter under a prefix, and keeps JSON per name", async () => {
    const options = { endpoints: cluster.nodes.map(({ url }) => url), ttlMs: 300_000 };
    const [holder, waiter] = [createHoldfast(options), createHoldfast(options)];
    onTestFinished(() => waiter.close().then(() => holder.close()));
    await Promise.all(Array.from({ length: 101 }, (_, i) => holder.withLock(`shop/orders/${i}`, () => {})));
    await holder.lock("shop/stock");
    void waiter.lock("shop/stock").catch(() => undefined);
    await until(async () =>
      (await cli("show", "shop/stock", "-o", "json")).stdout.includes('"queueLength":1'),
    );

    const text = await cli("history", "shop/", "--stats");
    const json = await cli("history", "shop/", "--stats", "-o", "json");
    const now = await cli("history", "shop/", "--at", "now");

    expect(rowsOf(text.stdout).map((row) => row.slice(0, 2))).toEqual([
      ["shop/stock", "1"],
      ["shop/orders/*", "101"],
    ]);
    expect(JSON.parse(json.stdout).items).toHaveLength(101);
    expect(rowsOf(now.stdout).map((row) => row[7])).toEqual(["still held", "still waiting"]);
  });

  it("includes the current holder, and keeps terminal escapes out of its output", async () => {
    const label = "\u001b[2Jevil\u009b\u202e\t";
    await cli("run", "escapes", "--label", label, "--", "true");

    const text = await cli("run", "escapes", "--label", label, "-c", commandLine(["history", "escapes"]));
    const json = await cli("history", "escapes", "-o", "ndjson", "--limit", "1");

    expect(rowsOf(text.stdout).map((row) => [row[3], row[7]])).toEqual([
      ["\ufffd[2Jevil\ufffd\ufffd\ufffd", "released"],
      ["\ufffd[2Jevil\ufffd\ufffd\ufffd", "still held"],
    ]);
    expect(json.stdout).toMatch(/^[ -~]+\n$/);
    expect([JSON.parse(json.stdout).label, JSON.parse(json.stderr).event]).toEqual([label, "more"]);
  });

  it.each([
    [["--since", "last night"], "--since must be a time such as"],
    [["--since", "1h", "--until", "2h"], "is before --since"],
    [["--at", "1h", "--since", "2h"], "cannot be combined"],
    [["--token", "hft_secret"], "the name of a token"],
  ])("rejects %j", async (args, message) => {
    const { code, stderr } = await run(["history", ...args]);

    expect([code, stderr]).toEqual([64, expect.stringContaining(message)]);
    expect(stderr).not.toContain("hft_secret");
  });

  it("shows an outcome for a hold that ended before its holder could report one", async () => {
    const sessionId = "a-session-that-overruns";
    await send("POST", "sessions", { sessionId, ttlMs: 300_000 });
    await send("POST", "locks/overrun-a:acquire", { sessionId, claimId: "a", maxHoldMs: 1_000 });
    await send("POST", "locks/overrun-b:acquire", { sessionId, claimId: "b" });
    await send("POST", "claims/b:revoke", { inMs: 0, reason: "stuck" });
    await historyOn(cluster.nodes[0] as ClusterNode, "overrun-a", 1);

    const { stdout } = await cli("history", "overrun", "--prefix");

    expect(rowsOf(stdout).map((row) => row[9])).toEqual([
      "terminated (max-hold)",
      expect.stringMatching(/^terminated \(revoked: stuck/),
    ]);
  });

  it("lists a holder that reuses the ID of a finished claim", async () => {
    const [first, second] = ["the-first-session", "the-second-session"];
    await cli("cluster", "settings", "set", "tombstones", "0");
    for (const sessionId of [first, second]) await send("POST", "sessions", { sessionId, ttlMs: 300_000 });
    await send("POST", "locks/reused:acquire", { sessionId: first, claimId: "nightly" });
    await send("DELETE", `sessions/${first}`);
    await send("POST", "locks/reused:acquire", { sessionId: second, claimId: "nightly" });

    const { stdout } = await cli("history", "reused");

    expect(rowsOf(stdout).map((row) => row[7])).toEqual(["session-closed", "still held"]);
  });

  it("is the same on every node after all are killed, whether or not they made a snapshot", async () => {
    await cli("run", "killed", "--", "true");
    await historyOn(cluster.node("n1"), "killed", 1);
    await snapshotOn(cluster.node("n1"));
    await cli("run", "killed", "--", "false");

    await Promise.all(cluster.nodes.map((node) => node.kill()));
    for (const node of cluster.nodes) node.start();
    await cluster.leader();
    await cli("run", "killed", "-c", "exit 2");

    for (const node of cluster.nodes) {
      const { items, gaps } = await historyOn(node, "killed", 3);
      expect([items.map(({ exitCode }) => exitCode), gaps]).toEqual([[2, 1, 0], []]);
    }
  });

  it("asks another node about a gap, and reports the gap once no other node and no leader is left", async () => {
    const node = cluster.node("n2");
    await cli("run", "gap", "--", "true");
    await historyOn(node, "gap", 1);
    await snapshotOn(node);
    await node.stop();
    rmSync(join(node.dataPath, "history"), { recursive: true });
    node.start();
    await cluster.ready(node);
    await until(async () => {
      await cli("cluster", "transfer-leadership", "--to", node.id);
      return (await cluster.leader()) === node;
    });

    const merged = await bodyOf(`${node.url}/v1/history?name=gap`);
    const filled = await holdfast(["history", "gap"], [node.url]);
    await Promise.all(cluster.nodes.filter((other) => other !== node).map((other) => other.kill()));
    const alone = await holdfast(["history", "gap"], [node.url]);

    expect(merged).toMatchObject({ node: "n2", items: { length: 1 }, gaps: [] });
    expect([rowsOf(filled.stdout).map((row) => row[1]), filled.stderr]).toEqual([["gap"], ""]);
    expect([alone.code, alone.stdout]).toEqual([0, ""]);
    expect(alone.stderr).toMatch(
      /current holders may be missing[^]*n2 lacks claims that ended before .*snapshot/,
    );
  });
});
