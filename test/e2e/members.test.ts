/**
 * Changes the membership while clients use the cluster. The cluster grows from 1 real node to 5 (4 outside
 * the deep run). The initial member loses its disk and is replaced. Members are removed, including the
 * leader, and the rest get a rolling restart. A backup is restored as a second cluster alongside the first.
 * Finally, all nodes are restarted together. Checks only what the clients observed.
 *
 * `MEMBERS_SECONDS=300` stretches the pauses between steps to a total of 300 s.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { CliResult } from "../cli/process.ts";
import { bodyOf, ClusterNode, eventually, holdfast } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { scaled } from "../support/scale.ts";
import { testSeed as seed } from "../support/seed.ts";
import { pause } from "../support/wait.ts";
import { ClientLoad, sessionsLost } from "./client-load.ts";

const seconds = Number(process.env["MEMBERS_SECONDS"] ?? scaled(10, 2));
const steps = 10;
/** The cluster's largest size: five nodes in the deep run, otherwise four. */
const names = ["n1", "n2", "n3", "n4", "n5"].slice(0, scaled(5, 4));

let workDirectory: string;
let urls: readonly string[];
/** URL of the cluster that is restored from the backup. */
let restoredUrl: string;
const nodes = new Map<string, ClusterNode>();

beforeAll(async () => {
  workDirectory = mkdtempSync(join(tmpdir(), "holdfast-members-"));
  const ports = await freePorts(2 * names.length + 4);
  urls = names.map((_, i) => `http://127.0.0.1:${ports[i]}`);
  const entryOf = (id: string, peer: number | undefined, http: number | undefined): string =>
    `  - { id: ${id}, peer: "127.0.0.1:${peer}", http: "127.0.0.1:${http}" }`;
  const entries = names.map((id, i) => entryOf(id, ports[names.length + i], ports[i]));
  const rest = "node: { snapshotEveryBytes: 131072 }\n";
  const fileOf = (members: readonly string[]): string =>
    `clusterName: members-test\nmembers:\n${members.join("\n")}\n${rest}`;
  writeFileSync(join(workDirectory, "founder.yaml"), fileOf(entries.slice(0, 1)));
  writeFileSync(join(workDirectory, "cluster.yaml"), fileOf(entries));
  const elsewhere = entryOf("n1", ports.at(-1), ports.at(-2));
  restoredUrl = `http://127.0.0.1:${ports.at(-4)}`;
  writeFileSync(join(workDirectory, "restored.yaml"), fileOf([entryOf("n1", ports.at(-3), ports.at(-4))]));
  writeFileSync(join(workDirectory, "elsewhere.yaml"), fileOf([elsewhere, ...entries.slice(1)]));
});

afterAll(async () => {
  for (const node of nodes.values()) {
    node.signal("SIGCONT");
    await node.kill();
  }
  rmSync(workDirectory, { recursive: true, force: true });
});

/** Initializes and starts a node with this ID in its own data directory. */
async function startNode(
  id: string,
  { joins = true, inProcess = true, directory = id }: NodeChoice = {},
): Promise<ClusterNode> {
  const config = join(workDirectory, joins ? "cluster.yaml" : "founder.yaml");
  const url = urls[names.indexOf(id)] as string;
  const node = new ClusterNode({
    id,
    url,
    directory: workDirectory,
    config,
    data: join(workDirectory, directory),
    inProcess,
  });
  await node.init({ joins });
  node.start();
  nodes.set(directory, node);
  return node;
}

interface NodeChoice {
  readonly joins?: boolean;
  readonly inProcess?: boolean;
  readonly directory?: string;
}

const running = (): ClusterNode[] => [...nodes.values()].filter(({ isRunning }) => isRunning);

/**
 * Runs a `holdfast cluster` command against the running nodes, retrying until the new node is ready to be
 * added.
 */
async function change(...args: readonly string[]): Promise<CliResult> {
  for (;;) {
    const result = await holdfast(
      ["cluster", ...args],
      running().map(({ url }) => url),
    );
    if (result.code === 0) return result;
    if (!/sees no node named \S+ waiting to join/.test(result.stderr))
      throw new Error(`cluster ${args.join(" ")}: ${result.stderr}`);
    await pause(200);
  }
}

async function leaderName(among = running): Promise<string> {
  for (;;) {
    for (const { url } of among()) {
      const leader = (await bodyOf(`${url}/v1/cluster`))?.["leader"];
      if (typeof leader === "string") return leader;
    }
    await pause(50);
  }
}

/** Waits until every running node knows a leader and reports exactly these members. */
async function untilMembersAre(members: readonly string[]): Promise<void> {
  for (;;) {
    const views = await Promise.all(running().map(({ url }) => bodyOf(`${url}/v1/cluster`)));
    const allAgree = views.every((view) => {
      const known = (view?.["members"] ?? []) as readonly { readonly id: string }[];
      return known.map(({ id }) => id).join() === members.join() && view?.["leader"] !== undefined;
    });
    if (allAgree) return;
    await pause(100);
  }
}

/**
 * Restores a single-node cluster alongside the old one. Returns the restored cluster's fencing token for one
 * lock. That lock may have been held at backup time.
 */
async function restoredFrom(file: string): Promise<number> {
  const config = join(workDirectory, "restored.yaml");
  const data = join(workDirectory, "restored");
  const made = await holdfast(
    ["cluster", "restore", file, "--config", config, "--id", "n1", "--data", data, "--holders-are-gone"],
    [],
  );
  expect(made.code, made.stderr).toBe(0);
  const node = new ClusterNode({
    id: "n1",
    url: restoredUrl,
    directory: workDirectory,
    config,
    data,
    inProcess: true,
  });
  nodes.set("restored", node);
  node.start();
  await leaderName(() => [node]);
  const sessionId = "the-first-of-the-restored";
  const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
    for (;;) {
      const response = await fetch(node.url + path, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      });
      const json = (await response.json()) as Record<string, unknown>;
      if (response.status === 200 || response.status === 201) return json;
      if (response.status !== 503) throw new Error(JSON.stringify(json));
      await pause(50);
    }
  };
  await post("/v1/sessions", { sessionId, ttlMs: 60_000 });
  const claim = { sessionId, claimId: "c", waitMs: 60_000, pollMs: 25_000 };
  return Number((await post("/v1/locks/orders:acquire", claim))["fence"]);
}

it(`membership changes under load lose no acknowledged write (seed ${seed})`, async () => {
  await startNode("n1", { joins: false, inProcess: false });
  await leaderName();
  // The other addresses are no members yet. The clients discover them.
  const clients = new ClientLoad({ urls: urls.slice(0, 1), seed, count: scaled(6, 2) });
  const letClientsRun = async (): Promise<void> => {
    const wanted = clients.completed + scaled(50, 20);
    await pause((seconds * 1_000) / steps);
    await eventually(
      async () => clients.completed >= wanted,
      () => "the clients are not making progress",
    );
  };
  await letClientsRun();
  // Take two snapshots, so that a new node can catch up only by receiving a snapshot. The log is retained
  // back to the second-newest snapshot.
  for (let i = 0; i < 2; i++) await change("snapshot");

  // Grow from 1 to 5 (or 4) members.
  for (const [i, id] of names.slice(1).entries()) {
    await startNode(id);
    await change("add", id);
    await untilMembersAre(names.slice(0, i + 2));
    await letClientsRun();
  }

  // Simulate a lost disk: kill the node and replace it with an empty node of the same name.
  const victim = "n1";
  await (nodes.get(victim) as ClusterNode).kill();
  const again = await startNode(victim, { directory: `${victim}-again` });
  const replaced = await change("replace", victim);
  const quorum = Math.floor(names.length / 2) + 1;
  const counts = `quorum ${quorum}, tolerates ${names.length - quorum} failure`;
  expect(replaced.stdout).toContain(`${names.length} members (${names.join(", ")}), ${counts}`);
  await untilMembersAre(names);
  // Restart the old node from its original directory. The node learns of its replacement only when its peers
  // reject it.
  const old = nodes.get(victim) as ClusterNode;
  old.start({ config: join(workDirectory, "elsewhere.yaml") });
  expect(await old.exit).toStrictEqual({ code: 72, signal: null });
  expect(old.stderr).toContain(
    `is no longer a member of this cluster: another node has replaced it as ${victim}`,
  );
  await letClientsRun();

  // Shrink to three members, removing the leader each time.
  const removed: string[] = [];
  while (names.length - removed.length > 3) {
    const leader = await leaderName();
    const node = leader === victim ? again : (nodes.get(leader) as ClusterNode);
    await change("remove", leader);
    expect(await node.exit).toStrictEqual({ code: 72, signal: null });
    expect(node.stderr).toContain(`holdfast init --join --config FILE --id ${leader}`);
    removed.push(leader);
    await untilMembersAre(names.filter((id) => !removed.includes(id)));
    // A removed node does not rejoin, even if it is restarted.
    node.start();
    expect(await node.exit).toStrictEqual({ code: 72, signal: null });
    await letClientsRun();
  }

  // Rolling restart.
  for (const node of running()) {
    expect(await node.stop()).toStrictEqual({ code: 0, signal: null });
    node.start();
    await untilMembersAre(names.filter((id) => !removed.includes(id)));
    await letClientsRun();
  }

  // Take a backup under load and restore it as a separate cluster.
  const file = join(workDirectory, "all.backup");
  const taken = await holdfast(
    ["cluster", "backup", file],
    running().map(({ url }) => url),
  );
  expect(taken.code, taken.stderr).toBe(0);
  await letClientsRun();
  const history = await clients.end();
  const restored = await restoredFrom(file);

  expect(sessionsLost(history)).toStrictEqual([]);
  expect(restored).toBeGreaterThan(Math.max(...history.leaseIntervals.map(({ fence }) => fence)));

  // None of the remaining nodes is an initial member, yet all of them recover from a full restart.
  await (nodes.get("restored") as ClusterNode).stop();
  nodes.delete("restored");
  const last = running();
  expect(last).toHaveLength(3);
  for (const node of last) await node.stop();
  for (const node of last) node.start();
  await untilMembersAre(last.map(({ id }) => id).sort());
});
