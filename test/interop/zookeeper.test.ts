/**
 * Tests docs/bridges/zookeeper.mjs with the kazoo and Curator recipes. Each test program also runs against a
 * real ZooKeeper, and must print the same output.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { LockView } from "../../src/api/types.ts";
import { createHoldfast, type Holdfast } from "../../src/index.ts";
import { endAll, type RunningProcess, startFile, temporaryDirectory, until } from "../cli/process.ts";
import { Cluster } from "../e2e/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { root } from "../support/root.ts";
import { find } from "./programs.ts";

const python = find("python3");
const hasZooKeeper = find("zkServer.sh") !== undefined && find("javac") !== undefined;
const hasCurator = hasZooKeeper && find("curator-recipes.jar") !== undefined;
const jars = ["curator-client", "curator-framework", "curator-recipes", "guava", "slf4j-api", "zookeeper"];
const classPath = [...jars, "zookeeper-jute"].map((name) => `/usr/share/java/${name}.jar`).join(":");

const directory = temporaryDirectory();
let cluster: Cluster;
let bridges: Bridge[];
let holdfast: Holdfast;

beforeAll(async () => {
  cluster = await Cluster.start();
  bridges = await Promise.all([startBridge(), startBridge()]);
  holdfast = createHoldfast({ endpoints: cluster.urls });
});

afterAll(async () => {
  await holdfast.close();
  await endAll();
  await cluster.destroy();
  directory.remove();
});

interface Bridge extends RunningProcess {
  readonly address: string;
}

async function startBridge(wanted?: string): Promise<Bridge> {
  const address = wanted ?? `127.0.0.1:${(await freePorts(1))[0]}`;
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  const file = join(root, "docs/bridges/zookeeper.mjs");
  const bridge = startFile(process.execPath, [file, address], { environment });
  await bridge.waitForOutput("stdout", /can connect/);
  return { ...bridge, address };
}

let zooKeeper: Promise<string> | undefined;

/** Starts a ZooKeeper server that all tests share, and returns its address. */
function startZooKeeper(): Promise<string> {
  zooKeeper ??= (async () => {
    const [port = 0] = await freePorts(1);
    const data = join(directory.path, "zookeeper");
    mkdirSync(data);
    const lines = ["tickTime=2000", `dataDir=${data}`, `clientPort=${port}`, "admin.enableServer=false"];
    const config = join(directory.path, "zoo.cfg");
    writeFileSync(config, [...lines, "clientPortAddress=127.0.0.1", ""].join("\n"));
    const server = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    startFile("java", ["-cp", classPath, server, config]);
    await until(() => isListening(port));
    return `127.0.0.1:${port}`;
  })();
  return zooKeeper;
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => resolve(true)).on("error", () => resolve(false));
    socket.on("connect", () => socket.destroy());
  });
}

/** Runs a test program against the given servers and returns its output. */
async function outputOf(file: string, args: readonly string[], hosts: string): Promise<string> {
  const program = join(root, "test/interop", file);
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

async function getLock(name: string): Promise<LockView> {
  const response = await fetch(`${cluster.urls[0]}/v1/locks/${name}`);
  return (await response.json()) as LockView;
}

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
    expect(bridged).toBe(await outputOf("kazoo-recipes.py", args, await startZooKeeper()));
  },
);

it.skipIf(!hasCurator)("Curator's recipes behave the same with the bridge as with ZooKeeper", async () => {
  const args = ["java", "-cp", classPath];
  const hosts = bridges.map(({ address }) => address).join();

  const bridged = await outputOf("CuratorRecipes.java", args, hosts);

  expect(bridged).toContain("InterProcessMutex: 20 rounds, at most 1 inside");
  expect(bridged).toBe(await outputOf("CuratorRecipes.java", args, await startZooKeeper()));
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
      bridges[i] = await startBridge(bridge.address);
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

it.skipIf(!python)("Holdfast clients and ZooKeeper clients exclude each other on the same lock", async () => {
  const ours = await holdfast.lock("shared/name");
  const theirs = hold("/shared/name");
  await until(async () => (await getLock("shared/name")).queueLength === 1);
  await ours.release();
  await theirs.waitForOutput("stdout", /held/);

  expect(await holdfast.tryLock("shared/name")).toBeUndefined();
  const [kazooHolder] = (await getLock("shared/name")).holders;
  expect(kazooHolder).toMatchObject({ label: /^ZooKeeper client 127/, metadata: { data: "a holder" } });
  theirs.child.stdin?.end("\n");
  await theirs.ended;
  await (await holdfast.lock("shared/name", { waitMs: 0 })).release();
});

it.skipIf(!python)(
  "a ZooKeeper writer does not overtake an earlier reader, even if the writer lists the contenders first",
  async () => {
    const program = `
import sys
from kazoo.client import KazooClient
reader, writer = clients = [KazooClient(hosts=sys.argv[1]) for _ in range(2)]
for zk in clients: zk.start(timeout=30)
reader.create("/rw/r__rlock__", ephemeral=True, sequence=True, makepath=True)
writer.create("/rw/w__lock__", ephemeral=True, sequence=True)
for zk in (writer, reader): print([name[0] for name in sorted(zk.get_children("/rw"), key=lambda name: name[-10:])])
for zk in clients: zk.stop()
`;

    const { stdout } = await startFile(python as string, ["-c", program, bridges[0]?.address ?? ""]).ended;

    expect(stdout).toBe("['r', 'w']\n['r', 'w']\n");
  },
);

it("the ZooKeeper bridge warns at startup that it is experimental", async () => {
  await expect.poll(() => bridges[0]?.stderr()).toMatch(/experimental: a lock can have two holders/);
});
