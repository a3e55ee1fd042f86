/**
 * Tests clients of a cluster whose members have been replaced or have changed address since the clients
 * started.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { bodyOf, ClusterNode, eventually, holdfast } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";

const directory = mkdtempSync(join(tmpdir(), "holdfast-moved-"));
const started = new Set<ClusterNode>();

afterAll(async () => {
  await Promise.all([...started].map((node) => node.stop()));
  rmSync(directory, { recursive: true, force: true });
});

/** The minimum TTL: eight election timeouts. */
const ttlMs = 6_000;

interface Address {
  readonly id: string;
  readonly peer: number;
  readonly http: number;
}

async function addressesOf(...ids: readonly string[]): Promise<readonly Address[]> {
  const ports = await freePorts(2 * ids.length);
  return ids.map((id, i) => ({ id, peer: ports[2 * i] as number, http: ports[2 * i + 1] as number }));
}

/** Creates a node whose cluster file lists these members. See `NodeOptions` for `inProcess`. */
function nodeOf({ id, http }: Address, members: readonly Address[], inProcess = true): ClusterNode {
  const config = join(directory, `${id}-${http}.yaml`);
  const lines = members.map(
    (member) =>
      `  - { id: ${member.id}, peer: "127.0.0.1:${member.peer}", http: "127.0.0.1:${member.http}" }\n`,
  );
  const settings = `settings:\n  defaultTtlMs: ${ttlMs}\n`;
  writeFileSync(config, `clusterName: moved\nmembers:\n${lines.join("")}${settings}`);
  return new ClusterNode({ id, url: `http://127.0.0.1:${http}`, directory, config, inProcess });
}

function start(node: ClusterNode): void {
  node.start();
  started.add(node);
}

/** Resolves with the leader once all the nodes agree on it. */
async function leaderOf(nodes: readonly ClusterNode[]): Promise<ClusterNode> {
  const check = async (): Promise<ClusterNode | undefined> => {
    const views = await Promise.all(nodes.map(({ url }) => bodyOf(`${url}/v1/cluster`)));
    const leaders = new Set(views.map((view) => view?.["leader"]));
    return leaders.size === 1 ? nodes.find(({ id }) => leaders.has(id)) : undefined;
  };
  return eventually(check, () => `there is no leader\n${nodes.map(({ stderr }) => stderr).join("\n")}`);
}

/** Starts a single-node cluster. */
async function bootstrap(initial: ClusterNode): Promise<void> {
  await initial.init();
  start(initial);
  await leaderOf([initial]);
}

async function addMember(joiner: ClusterNode, initial: ClusterNode): Promise<void> {
  await joiner.init({ joins: true });
  start(joiner);
  const add = () => holdfast(["cluster", "add", joiner.id], [initial.url]);
  await eventually(
    async () => (await add()).code === 0,
    () => `${joiner.id} was not added\n${initial.stderr}`,
  );
  await leaderOf([initial, joiner]);
}

/** Returns how long, in milliseconds, `old` keeps redirecting clients to `next` before exiting. */
async function redirectDurationMs(old: ClusterNode, next: ClusterNode): Promise<number> {
  const atMs: number[] = [];
  while (old.isRunning) {
    const response = await fetch(`${old.url}/v1/locks`, { redirect: "manual" }).catch(() => undefined);
    if (response?.headers.get("location")?.startsWith(next.url) === true) atMs.push(performance.now());
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return (atMs.at(-1) ?? 0) - (atMs[0] ?? 0);
}

it("a client with a single endpoint keeps its lock when that node is removed from the cluster", async () => {
  const [n3, n4] = (await addressesOf("n3", "n4")) as [Address, Address];
  const old = nodeOf(n3, [n3], false);
  await bootstrap(old);
  const [started, done] = [join(directory, "started"), join(directory, "done")];
  const script = `touch ${started}; until [ -e ${done} ]; do sleep 0.1; done`;
  const running = holdfast(["run", "report", "--", "sh", "-c", script], [old.url]);
  await eventually(
    async () => existsSync(started),
    () => "the command was not started",
  );
  const next = nodeOf(n4, [n3, n4]);
  await addMember(next, old);
  const redirectMs = redirectDurationMs(old, next);
  expect((await holdfast(["cluster", "remove", "n3"], [old.url])).code).toBe(0);
  expect(await old.exit).toStrictEqual({ code: 72, signal: null });
  // Long enough for every client to send one keepalive.
  expect(await redirectMs).toBeGreaterThan(ttlMs / 3);
  await new Promise((resolve) => setTimeout(resolve, ttlMs));
  writeFileSync(done, "");

  const { code, stderr } = await running;
  expect(code, stderr).toBe(0);
});

it("clients are redirected to the leader's current address, not its original one", async () => {
  const [n1, n2] = (await addressesOf("n1", "n2")) as [Address, Address];
  const initial = nodeOf(n1, [n1]);
  await bootstrap(initial);
  const joiner = nodeOf(n2, [n1, n2]);
  await addMember(joiner, initial);
  await Promise.all([initial.stop(), joiner.stop()]);

  const addresses = await addressesOf("n1", "n2");
  const moved = addresses.map((address) => nodeOf(address, addresses));
  for (const node of moved) start(node);
  const leader = await leaderOf(moved);

  const follower = moved.find((node) => node !== leader) as ClusterNode;
  const response = await fetch(`${follower.url}/v1/sessions`, { method: "POST", redirect: "manual" });
  expect(response.status).toBe(307);
  expect(new URL(response.headers.get("location") ?? "").origin).toBe(leader.url);
  for (const { url } of moved) {
    const view = await bodyOf(`${url}/v1/cluster`);
    const members = view?.["members"] as readonly { readonly http: string }[];
    expect(members.map(({ http }) => http)).toEqual(moved.map((node) => node.url));
  }
});
