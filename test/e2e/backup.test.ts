/**
 * Takes a backup under load and restores a new cluster from it. The state must be preserved, and no session
 * from the old cluster may hold a lock. All new fencing tokens must exceed the old cluster's tokens.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { readBackup } from "../../src/server/snapshots/backup-file.ts";
import { bodyOf, Cluster, type ClusterNode, holdfast } from "../support/cluster.ts";
import { ClientLoad } from "./client-load.ts";

let old: Cluster;
let file: string;
/** Fencing token of the `orders` lock in the old cluster. */
let fence: number;

beforeAll(async () => {
  old = await Cluster.start({ inProcess: true });
  fence = await lock(await old.leader(), "the-holder-of-the-old-one", "orders", 6_000);
  file = join(old.directory, "monday.backup");
});

afterAll(async () => {
  await old.destroy();
});

interface JsonResponse {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

async function request(
  node: ClusterNode,
  method: string,
  path: string,
  body?: object,
): Promise<JsonResponse> {
  const response = await fetch(node.url + path, {
    method,
    headers: { "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  return { status: response.status, body: (await response.json()) as JsonResponse["body"] };
}

/** Opens a session, acquires a free lock, and returns its fencing token. */
async function lock(node: ClusterNode, sessionId: string, name: string, ttlMs = 60_000): Promise<number> {
  const opened = await request(node, "POST", "/v1/sessions", { sessionId, ttlMs });
  expect([200, 201]).toContain(opened.status);
  const claim = { sessionId, claimId: `${sessionId}-${name}`, waitMs: 60_000, pollMs: 25_000 };
  const held = await request(node, "POST", `/v1/locks/${name}:acquire`, claim);
  expect(held.status, JSON.stringify(held.body)).toBe(200);
  return Number(held.body["fence"]);
}

it("a restored cluster keeps the backup's state, with a new cluster ID and higher fencing tokens", async () => {
  const clients = new ClientLoad({ urls: old.urls, seed: 1, count: 2, locks: ["busy"] });
  const leader = await old.leader();
  await request(leader, "PUT", "/v1/semaphores/gpu", { capacity: 3 });
  await request(leader, "PUT", "/v1/cluster/settings", { lockDelayMs: 700 });
  const made = await holdfast(["cluster", "snapshot", "-o", "json"], [leader.url]);
  const taken = await holdfast(["cluster", "backup", file, "-o", "json"], old.urls);
  const again = await holdfast(["cluster", "backup", file], old.urls);
  const later = await lock(leader, "a-later-one-of-the-old", "later");
  await clients.end();
  const oldView = await bodyOf(`${leader.url}/v1/cluster`);

  expect(JSON.parse(made.stdout)).toMatchObject({ node: leader.id });
  expect(taken.code, taken.stderr).toBe(0);
  const { revision, sha256, bytes } = JSON.parse(taken.stdout) as Record<string, unknown>;
  expect(await readBackup(file)).toMatchObject({ sha256, bytes, loaded: { last: { index: revision } } });
  expect([again.code, again.stderr.includes("--force")]).toEqual([73, true]);
  // The old cluster is lost permanently.
  for (const node of old.nodes) await node.kill();

  const fresh = await Cluster.create({ inProcess: true, init: () => {} });
  try {
    for (const node of fresh.nodes) {
      const args = [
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
      ];
      const result = await holdfast(args, []);
      expect(result.code, result.stderr).toBe(0);
      expect(result.stdout).toContain("fencing tokens resume far above the old ones");
    }
    for (const node of fresh.nodes) node.start();
    const first = await fresh.leader();
    const view = await bodyOf(`${first.url}/v1/cluster`);
    const semaphore = await request(first, "GET", "/v1/semaphores/gpu");
    const sequencer = await request(first, "GET", "/v1/locks/orders");
    const renewed = await request(first, "POST", "/v1/sessions/the-holder-of-the-old-one:keepalive", {});
    const after = await lock(first, "the-holder-of-the-new-one", "orders");

    expect(view).toMatchObject({ name: oldView?.["name"], settings: { lockDelayMs: 700 } });
    expect(view?.["clusterId"]).not.toBe(oldView?.["clusterId"]);
    expect(Number(view?.["revision"])).toBeGreaterThan(Number(revision));
    expect(semaphore.body).toMatchObject({ capacity: 3, available: 3 });
    expect(sequencer.body["state"]).not.toBe("held");
    expect([renewed.status, renewed.body["code"]]).toEqual([410, "session-expired"]);
    expect(after).toBeGreaterThan(later);
    expect(view?.["members"]).toMatchObject([{ id: "n1" }, { id: "n2" }, { id: "n3" }]);

    // Every node has a full copy of the state, so any two nodes can keep serving, even after a restart.
    await first.kill();
    const next = await fresh.leader();
    expect(await lock(next, "and-the-next-one-of-the-new", "other")).toBeGreaterThan(after);
    first.start();
    await fresh.ready(first);
    const own = await holdfast(["cluster", "backup", `${file}.2`, "-o", "json"], fresh.urls);
    expect(own.code, own.stderr).toBe(0);
    expect(JSON.parse(own.stdout)).toMatchObject({ clusterId: view?.["clusterId"] });
  } finally {
    await fresh.destroy();
  }
});

it("bootstrap fails if the initial members were not restored from the same backup", async () => {
  const fresh = await Cluster.create({ init: () => {} });
  try {
    const [restored, made] = fresh.nodes as [ClusterNode, ClusterNode];
    const { id, dataPath } = restored;
    const args = ["cluster", "restore", file, "--config", fresh.configPath, "--id", id, "--data", dataPath];
    await holdfast(args, []);
    await made.init();
    for (const node of [restored, made]) node.start();
    const exit = await Promise.race([restored.exit, made.exit]);

    expect(exit).toMatchObject({ code: 78 });
    expect(fresh.nodes.map(({ stderr }) => stderr).join()).toContain("not restored from the same backup");
  } finally {
    await fresh.destroy();
  }
});

it("`cluster restore` rejects a damaged, truncated, missing or unrelated file", async () => {
  const bytes = readFileSync(file);
  const middle = bytes.length >> 1;
  bytes[middle] = (bytes[middle] as number) ^ 1;
  const damaged = join(old.directory, "damaged.backup");
  writeFileSync(damaged, bytes);
  const short = join(old.directory, "short.backup");
  writeFileSync(short, readFileSync(file).subarray(0, -10));
  for (const bad of [damaged, short, join(old.directory, "nowhere"), old.configPath]) {
    const data = join(old.directory, "of-nothing");
    const args = ["cluster", "restore", bad, "--config", old.configPath, "--id", "n1", "--data", data];
    const result = await holdfast(args, []);

    expect(result.code).toBe(73);
    expect(result.stderr).toContain("holdfast cluster backup");
  }
});

it("`recover` builds a backup from the surviving directories and reports which members are missing", async () => {
  const fresh = await Cluster.create({
    inProcess: true,
    edit: (yaml) => yaml.replaceAll(/^ +- \{ id: n[23],.*\n/gm, ""),
    init: () => {},
  });
  try {
    const first = fresh.node("n1");
    for (const node of old.nodes) await node.stop();
    const [n1, n2, n3] = old.nodes.map(({ dataPath }) => dataPath) as [string, string, string];
    const saved = join(old.directory, "saved.backup");
    const anchor = readFileSync(join(n1, "anchor"));
    writeFileSync(join(n1, "anchor"), anchor.subarray(0, 10));
    const both = await holdfast(["recover", "--to", saved, n1, n2, n3, "-o", "json"], []);
    const alone = await holdfast(["recover", "--to", `${saved}.1`, n1, n3, "-o", "json"], []);
    const torn = await holdfast(["recover", "--to", `${saved}.2`, n1, "-o", "json"], []);
    for (const part of ["store", "snapshots"]) rmSync(join(n1, part), { recursive: true });
    mkdirSync(join(n1, "snapshots"));
    const nothing = await holdfast(["recover", "--to", `${saved}.3`, n1], []);

    expect(both.code, both.stderr).toBe(0);
    expect(JSON.parse(both.stdout)).toMatchObject({
      isWhole: true,
      missing: [expect.stringMatching(/^n1@/)],
      directories: [{ node: "n1", verdict: "damaged" }, { verdict: "sound" }, { verdict: "sound" }],
    });
    const { revision, directories } = JSON.parse(both.stdout);
    expect(revision).toBe(Math.max(...directories.map(({ index }: { index: number }) => index)));
    expect(JSON.parse(alone.stdout)).toMatchObject({
      isWhole: false,
      missing: [/^n1@/, /^n2@/].map((id) => expect.stringMatching(id)),
    });
    expect(JSON.parse(torn.stdout)).toMatchObject({
      isWhole: false,
      missing: [/1/, /2/, /3/].map((id) => expect.stringMatching(id)),
    });
    expect([nothing.code, nothing.stderr.includes("cluster restore")]).toEqual([70, true]);

    const { id, dataPath } = first;
    const args = ["cluster", "restore", saved, "--config", fresh.configPath, "--id", id, "--data", dataPath];
    const result = await holdfast([...args, "--holders-are-gone"], []);
    expect(result.code, result.stderr).toBe(0);
    first.start();
    expect(await lock(await fresh.leader(), "a-holder-of-the-new-one", "orders")).toBeGreaterThan(fence);
  } finally {
    await fresh.destroy();
  }
});
