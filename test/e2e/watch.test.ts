/** Checks that a watcher sees every lock change exactly once and in order, regardless of node failures. */
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { createHoldfast, type Holdfast } from "../../src/index.ts";
import { endAll, type RunningProcess, start } from "../cli/process.ts";
import { bodyOf, Cluster, type ClusterNode, eventually, holdfast } from "../support/cluster.ts";

let cluster: Cluster;
let client: Holdfast;

beforeAll(async () => {
  cluster = await Cluster.start();
  client = createHoldfast({ endpoints: cluster.urls, label: "ann" });
});

afterEach(() => endAll());

afterAll(async () => {
  await client.close();
  await cluster.destroy();
});

function watch(endpoints: readonly string[], ...args: readonly string[]): RunningProcess {
  return start(["watch", ...args], { environment: { HOLDFAST_ENDPOINTS: endpoints.join() } });
}

const summary = (line: string): string => {
  const { resources, reason, state } = JSON.parse(line);
  return `${resources[0].lock} ${reason ?? state}`;
};

const linesOf = (running: RunningProcess): readonly string[] =>
  running.stdout().split("\n").slice(0, -1).map(summary);

const revisionNow = async ({ url }: ClusterNode): Promise<number> =>
  Number((await bodyOf(`${url}/v1/changes`))?.["revision"]);

/** Acquires and releases `count` locks in turn, and returns the changes that watchers should see. */
async function lockInTurn(name: string, count: number): Promise<readonly string[]> {
  const names = Array.from({ length: count }, (_, i) => `${name}/${i}`);
  for (const lock of names) await client.withLock(lock, () => undefined);
  return names.flatMap((lock) => [`${lock} held`, `${lock} released`]);
}

describe("watched lock changes", () => {
  it("arrive exactly once and in order while successive leaders are killed", async () => {
    const since = await revisionNow(await cluster.leader());
    const command = watch(cluster.urls, "killed/", "-o", "ndjson", "--since", String(since));
    const received: string[] = [];
    const stop = new AbortController();
    const reading = (async () => {
      for await (const change of client.changes("killed/", { since, signal: stop.signal }))
        received.push(summary(JSON.stringify(change)));
    })();
    const expected = [...(await lockInTurn("killed/0", 3))];
    for (let round = 1; round <= 3; round++) {
      const leader = await cluster.leader();
      await leader.kill();
      expected.push(...(await lockInTurn(`killed/${round}`, 3)));
      leader.start();
      await cluster.ready(leader);
    }
    const isComplete = async (): Promise<boolean> =>
      linesOf(command).length >= expected.length && received.length >= expected.length;
    await eventually(
      isComplete,
      () => `received: ${received.join()}\n${command.stdout()}${command.stderr()}`,
    );
    stop.abort();
    await reading;
    command.child.kill("SIGINT");

    expect((await command.ended).code).toBe(130);
    expect(linesOf(command)).toEqual(expected);
    expect(received).toEqual(expected);
  });

  it("are fetched from other nodes if a snapshot install made one node skip them", async () => {
    const leader = await cluster.leader();
    const lagging = cluster.nodes.find((node) => node !== leader) as ClusterNode;
    const since = await revisionNow(leader);
    await lagging.stop();
    const expected = [...(await lockInTurn("away/0", 3))];
    // The log is retained back to the second-newest snapshot.
    for (const part of [1, 2, 3]) {
      for (const { url, isRunning } of cluster.nodes)
        if (isRunning) await fetch(`${url}/v1/cluster:snapshot`, { method: "POST" });
      expected.push(...(await lockInTurn(`away/${part}`, 2)));
    }
    lagging.start();
    await cluster.ready(lagging);
    expected.push(...(await lockInTurn("away/last", 1)));

    const path = `/v1/changes?prefix=away/&since=${since}`;
    await eventually(
      async () => (await bodyOf(lagging.url + path))?.["forgotten"],
      () => `${lagging.id} did not receive a snapshot\n${lagging.stderr}`,
    );
    const order = [lagging.url, ...cluster.urls.filter((url) => url !== lagging.url)];
    const command = watch(order, "away/", "-o", "ndjson", "--since", String(since));
    await eventually(
      async () => linesOf(command).length >= expected.length,
      () => `${command.stdout()}${command.stderr()}`,
    );

    expect(linesOf(command)).toEqual(expected);
    expect(command.stderr()).toBe("");
    const alone = watch([lagging.url], "away/", "--since", "0");
    expect(await alone.waitForOutput("stderr", /missed/)).toContain("no node retains them");
  });
});

describe("holdfast watch", () => {
  it("prints waiting, grant and release events, and exits when its output is closed", async () => {
    const since = await revisionNow(await cluster.leader());
    const first = await client.lock("text/a");
    const second = holdfast(["run", "text/a", "--label", "bob", "--", "true"], cluster.urls);
    await eventually(
      async () =>
        ((await bodyOf(`${(await cluster.leader()).url}/v1/locks/text/a`))?.["queueLength"] as number) > 0,
      () => "there is no waiter",
    );
    await first.release();
    await second;
    const command = watch(cluster.urls, "text/", "--since", String(since));
    const text = await command.waitForOutput("stdout", /bob after .*released/);

    const time = /^\d{4}-\d\d-\d\dT[\d:.]+Z text\/a: /;
    expect(
      text
        .trim()
        .split("\n")
        .map((line) => line.replace(time, "").replace(/[\d.]+m?s/, "T")),
    ).toEqual([
      "held by ann",
      "bob is waiting",
      "no longer held by ann after T (released)",
      "held by bob after T",
      "no longer held by bob after T (released)",
    ]);
    command.child.stdout?.destroy();
    await client.withLock("text/b", () => undefined);
    expect((await command.ended).code).toBe(0);
  });

  it("prints a revocation with its grace period and reason", async () => {
    const since = await revisionNow(await cluster.leader());
    const lock = await client.lock("back/a");
    await holdfast(["revoke", "back/a", "--in", "5m", "--reason", "hotfix first"], cluster.urls);
    const command = watch(cluster.urls, "back/", "--since", String(since));
    expect(await command.waitForOutput("stdout", /revoking/)).toMatch(
      /back\/a: revoking from ann in 5m.*: hotfix first/,
    );
    await lock.release();
  });

  it("exits with 69 if no node is reachable at startup", async () => {
    const [address] = await cluster.spareAddresses(1);
    const result = await holdfast(["watch"], [`http://${address}`]);
    expect([result.code, result.stdout]).toEqual([69, ""]);
  });
});
