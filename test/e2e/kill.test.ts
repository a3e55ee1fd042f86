/**
 * Runs clients while sending SIGKILL and SIGSTOP to random nodes, with real processes, sockets and disks.
 * Checks only what the clients observed: no acknowledged write is lost, no two clients hold a lock at once,
 * and fencing tokens increase.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createPrng } from "../../src/base/prng.ts";
import { Cluster, type ClusterNode, eventually } from "../support/cluster.ts";
import { scaled } from "../support/scale.ts";
import { testSeed as seed } from "../support/seed.ts";
import { pause } from "../support/wait.ts";
import { ClientLoad } from "./client-load.ts";

const faultCount = scaled(20, 3);
/** Snapshot often enough that some kills interrupt a snapshot being written. */
const snapshotEveryBytes = 163_840 / scaled(20, 10);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({
    edit: (yaml) =>
      yaml
        .replace("snapshotEveryBytes: 33554432", `snapshotEveryBytes: ${snapshotEveryBytes}`)
        .replace("redirectedClients: 250", "redirectedClients: 0"),
  });
});

afterAll(async () => {
  await cluster.destroy();
});

it(`no acknowledged write is lost across ${faultCount} node kills and pauses (seed ${seed})`, async () => {
  const random = createPrng(seed, "kill test");
  const clients = new ClientLoad({ urls: cluster.urls, seed, count: scaled(8, 4) });
  const counts = { kills: 0, pauses: 0 };

  for (let fault = 0; fault < faultCount; fault++) {
    await pause(300 + random.between(0, 700));
    const leader = await cluster.leader();
    const victim = random.chance(0.6) ? leader : random.pick(cluster.nodes);
    if (random.chance(0.6)) {
      counts.kills++;
      await victim.kill();
      await pause(random.between(0, 800));
      victim.start();
    } else {
      counts.pauses++;
      victim.signal("SIGSTOP");
      await pause(random.between(200, 2_500));
      victim.signal("SIGCONT");
    }
    await cluster.ready(victim);
  }
  await eventually(
    async () => clients.completed >= 100 * faultCount,
    () => "the clients are not making progress",
  );
  await clients.end();

  expect(counts.kills + counts.pauses).toBe(faultCount);
});

it("held locks are recovered from snapshots and logs after all nodes are killed at the same time", async () => {
  const sessionId = "holds-while-all-are-killed";
  const request = (path: string, body?: object): Promise<unknown> => {
    const headers = { "content-type": "application/json" };
    const init = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
    const attempt = async (): Promise<unknown> => {
      const { url } = await cluster.leader();
      const response = await fetch(url + path, init);
      return response.status === 503 ? undefined : await response.json();
    };
    return eventually(attempt, () => `${path} still responds with 503`);
  };
  const acquireMany = async (name: string, count: number): Promise<void> => {
    const operations = Array.from({ length: count }, (_, i) => {
      const lock = `${name}-${i}`;
      return { op: "acquire", sessionId, claimId: lock, lock };
    });
    const { results } = (await request("/v1/batch", { operations })) as {
      readonly results: readonly object[];
    };
    expect(results).toMatchObject(operations.map(() => ({ status: 200 })));
  };
  await request("/v1/sessions", { sessionId, ttlMs: 600_000 });
  await acquireMany("lock", 200);
  const hasSnapshot = ({ dataPath }: ClusterNode): boolean =>
    readdirSync(join(dataPath, "snapshots")).some((name) => name.endsWith(".snap"));
  await eventually(
    async () => cluster.nodes.every(hasSnapshot),
    () => "not every node has written a snapshot",
  );
  await acquireMany("behind", 10);

  await Promise.all(cluster.nodes.map((node) => node.kill()));
  for (const node of cluster.nodes) node.start({ inProcess: true });

  for (const lock of ["lock-0", "lock-199", "behind-9"])
    expect(await request(`/v1/locks/${lock}`)).toMatchObject({
      state: "held",
      holders: [{ claimId: lock }],
    });
});
