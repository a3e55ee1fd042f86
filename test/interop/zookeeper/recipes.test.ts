/**
 * Tests `holdfast bridge zookeeper` with the kazoo and Curator recipes. Each test program also runs against a
 * real ZooKeeper, and must print the same output.
 */
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { type Bridge, startBridge } from "../../bridges/zookeeper/bridges.ts";
import { calls, errors, ZooKeeperClient } from "../../bridges/zookeeper/client.ts";
import { endAll, type RunningProcess, startFile } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { find } from "../programs.ts";
import { classPath, hasZooKeeper, startZooKeeper } from "./server.ts";

const python = find("python3");
const hasCurator = hasZooKeeper && find("curator-recipes.jar") !== undefined;

const directory = temporaryDirectory();
let cluster: Cluster;
let bridges: Bridge[];

beforeAll(async () => {
  cluster = await Cluster.start();
  bridges = await Promise.all([startBridge(cluster.urls), startBridge(cluster.urls)]);
});

afterAll(async () => {
  await endAll();
  await cluster.destroy();
  directory.remove();
});

let zooKeeper: Promise<string> | undefined;

/** Returns the address of a ZooKeeper server that all tests share. */
function sharedZooKeeper(): Promise<string> {
  zooKeeper ??= startZooKeeper(directory.path);
  return zooKeeper;
}

/** Runs a test program against the given servers and returns its output. */
async function outputOf(file: string, args: readonly string[], hosts: string): Promise<string> {
  const program = join(root, "test/interop/zookeeper", file);
  const { code, stdout, stderr } = await startFile(args[0] as string, [...args.slice(1), program, hosts])
    .ended;
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

/** Acquires a lock, and releases it after reading a line from stdin. Prints every connection state change. */
const holder = `
import sys
from kazoo.client import KazooClient
zk = KazooClient(hosts=sys.argv[1], timeout=6)
zk.add_listener(lambda state: print(state, flush=True))
zk.start(timeout=30)
lock = zk.Lock(sys.argv[2], "a holder")
lock.acquire()
print("held", flush=True)
sys.stdin.readline()
print("at the end:", zk.retry(lock.contenders), lock.release(), flush=True)
zk.stop()
`;

function hold(path: string): RunningProcess {
  const hosts = bridges.map(({ address }) => address).join();
  return startFile(python as string, ["-c", holder, hosts, path]);
}

it.skipIf(!python || !hasZooKeeper)(
  "kazoo's recipes behave the same with the bridge as with ZooKeeper",
  async () => {
    const args = [python as string];
    const hosts = bridges.map(({ address }) => address).join();

    const bridged = await outputOf("kazoo-recipes.py", args, hosts);

    expect(bridged).toContain("Lock: 20 rounds, at most 1 inside");
    expect(bridged).toBe(await outputOf("kazoo-recipes.py", args, await sharedZooKeeper()));
  },
);

it.skipIf(!hasCurator)("Curator's recipes behave the same with the bridge as with ZooKeeper", async () => {
  const args = ["java", "-cp", classPath];
  const hosts = bridges.map(({ address }) => address).join();

  const bridged = await outputOf("CuratorRecipes.java", args, hosts);

  expect(bridged).toContain("InterProcessMutex: 20 rounds, at most 1 inside");
  expect(bridged).toBe(await outputOf("CuratorRecipes.java", args, await sharedZooKeeper()));
});

it.skipIf(!python)(
  "a kazoo lock survives ZooKeeper bridge restarts and a leader's hang and crash",
  async () => {
    const first = hold("/kept");
    await first.waitForOutput("stdout", /held/);
    const second = hold("/kept");
    await second.waitForOutput("stdout", /CONNECTED/);

    for (const [i, bridge] of [...bridges].entries()) {
      bridge.child.kill("SIGKILL");
      await bridge.ended;
      bridges[i] = await startBridge(cluster.urls, { address: bridge.address });
    }
    const leader = await cluster.leaderToKill();
    leader.signal("SIGSTOP");
    first.child.stdin?.end("\n");
    await second.waitForOutput("stdout", /held/);
    await leader.kill();
    leader.start();
    await cluster.ready(leader);
    second.child.stdin?.end("\n");

    // kazoo reports LOST when the client closes its session. LOST must not appear any earlier.
    expect((await first.ended).stdout).toMatch(/at the end: \['a holder', 'a holder'\] True\nLOST\n$/);
    const { stdout } = await second.ended;
    expect(stdout).toMatch(/at the end: \['a holder'\] True\nLOST\n$/);
    expect(stdout.match(/LOST/g)).toHaveLength(1);
  },
);

it.skipIf(!python)("a kazoo waiter takes over from a Holdfast client, and then excludes it", async () => {
  const holdfast = createHoldfast({ endpoints: cluster.urls });
  onTestFinished(() => holdfast.close());
  const ours = await holdfast.lock("shared/name");
  const theirs = hold("/shared/name");
  await expect.poll(async () => (await holdfast.locks.query()).pending).toHaveLength(1);
  expect(theirs.stdout()).not.toContain("held");

  await ours.release();

  await theirs.waitForOutput("stdout", /held/);
  expect(await holdfast.tryLock("shared/name")).toBeUndefined();
});

it.skipIf(!hasCurator).each(["WriteLock", "LeaderElectionSupport", "downgrade"])(
  "Java's %s waits for a Holdfast client, and then excludes it",
  async (recipe) => {
    const holdfast = createHoldfast({ endpoints: cluster.urls });
    onTestFinished(() => holdfast.close());
    const ours = await holdfast.lock(recipe);
    const source = join(root, "test/interop/zookeeper/Holder.java");
    const theirs = startFile("java", ["-cp", classPath, source, bridges[0]?.address ?? "", recipe]);
    expect(await theirs.waitForOutput("stdout", /waiting|held/)).not.toContain("held");

    await ours.release();

    await theirs.waitForOutput("stdout", /held/);
    expect(await holdfast.tryLock(recipe)).toBeUndefined();
    theirs.child.stdin?.end("\n");
    await holdfast.lock(recipe);
  },
);

it.skipIf(!python)("kazoo reads the bridge's version", async () => {
  const script =
    "import sys, kazoo.client as k; c = k.KazooClient(sys.argv[1]); c.start(60); print(c.server_version())";

  const { stdout } = await startFile(python as string, ["-c", script, bridges[0]?.address ?? ""]).ended;

  expect(stdout).toBe("(3, 8, 0)\n");
});

it.skipIf(!hasZooKeeper)("zkCli deletes a large subtree, and fails to set a quota", async () => {
  const [{ address }] = bridges as [Bridge];
  const zkCli = (...args: readonly string[]) =>
    startFile(join(dirname(find("zkServer.sh") ?? ""), "zkCli.sh"), ["-server", address, ...args]).ended;
  const client = await ZooKeeperClient.open(address);
  const paths = ["/kept", "/tree", "/tree/a", ...Array.from({ length: 1_200 }, (_, i) => `/tree/a/${i}`)];
  await Promise.all(paths.map((path) => client.call(calls.create(path))));
  await client.call(calls.close());

  const results = await Promise.all([zkCli("deleteall", "/tree"), zkCli("setquota", "-N", "1", "/kept")]);

  expect(results).toMatchObject([{ code: 0 }, { code: 1 }]);
  const reader = await ZooKeeperClient.open(address);
  expect((await reader.call(calls.exists("/tree"))).error).toBe(errors.noNode);
  await reader.call(calls.close());
});
