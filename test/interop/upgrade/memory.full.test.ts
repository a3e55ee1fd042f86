/** What fitted into 512 MiB before there was a memory budget still fits. Needs the right to create cgroups. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { Redis } from "ioredis";
import { expect, it } from "vitest";
import type { ClusterView } from "../../../src/api/types.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { bodyOf, type ClusterNode } from "../../support/cluster.ts";
import { MemoryCgroup } from "../../support/memory-cgroup.ts";
import { openSession, overloadOf, post } from "../../support/plain-api.ts";
import { startCluster } from "./releases.ts";

/** 0.4.0. */
const release = "9fe79396";

async function setKeys({ endpoint }: ClusterNode, count: number): Promise<void> {
  const redis = new Redis(`redis://${endpoint}`);
  try {
    for (let i = 0; i < count; i++)
      expect(await redis.set(`lock:${randomUUID()}`, randomUUID(), "PX", 3_600_000, "NX")).toBe("OK");
  } finally {
    redis.disconnect();
  }
}

const viewOf = async ({ url }: ClusterNode) => (await bodyOf(`${url}/v1/cluster`)) as ClusterView | undefined;

it.for(["numbered", "free-form"])(
  "a cluster with 10,000 Redis locks and 60,000 %s ended claims works throughout an upgrade, snapshots and restarts",
  async (ids, { skip }) => {
    skip(!hasCommit(release), "the release is not in the git history");
    const groups = new Map(
      ["n1", "n2", "n3"].map((id) => [
        id,
        MemoryCgroup.create(512 << 20) ?? skip("it needs to create cgroups"),
      ]),
    );
    const launcherOf = ({ id }: ClusterNode, isNested = false) =>
      groups.get(id)?.launcher({ isNested }) ?? [];
    const cluster = await startCluster(join(buildRelease(release), "bin/holdfast.js"), launcherOf);
    const first = await cluster.leader();
    await Promise.all(Array.from({ length: 50 }, () => setKeys(first, 200)));
    // With an owner each, the rejections share no memory.
    const tryLock = () => ({
      lock: "busy",
      owner: randomUUID(),
      ...(ids === "free-form" && { claimId: randomUUID() }),
    });
    await (await openSession(first.url)).acquire(1, tryLock);
    for (let i = 0; i < 60; i++) {
      const session = await openSession(first.url);
      for (let j = 0; j < 4; j++) expect(overloadOf(await session.acquire(250, tryLock))).toBeUndefined();
    }
    const expectWork = async (): Promise<void> => {
      const leader = await cluster.leader();
      expect(await (await openSession(leader.url)).acquire(1)).toMatchObject([{ body: { state: "held" } }]);
      await setKeys(leader, 1);
    };

    for (const node of cluster.nodes) {
      await node.stop();
      await expectWork();
      node.start({ launcher: launcherOf(node) });
      await cluster.ready(node);
      await cluster.makeLeader(node);
      await expectWork();
      // Until the last node is upgraded, the cluster can forget nothing.
      if (node.id !== "n3") expect((await viewOf(node))?.memory?.rememberedClaims).toBe(60_000);
      expect(await post(node.url, "cluster:snapshot")).toMatchObject({ status: 200 });
    }
    for (const node of cluster.nodes)
      expect(await post(node.url, "cluster:snapshot")).toMatchObject({ status: 200 });
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    for (const node of cluster.nodes) node.start({ launcher: launcherOf(node, true) });
    for (const node of cluster.nodes) await cluster.ready(node);

    await expectWork();
    const view = await viewOf(await cluster.leader());
    expect(view?.counts.claimsHeld).toBe(10_015);
    expect(view?.memory).toMatchObject({ source: "cgroup", totalBytes: 512 << 20 });
    expect(view?.memory?.rememberedClaims === 60_000).toBe(ids === "free-form");
    expect(Array.from(groups.values(), ({ kills }) => kills)).toEqual([0, 0, 0]);
  },
);
