/**
 * A cluster under chaos testing. Each member is a real process with its own cluster file. That file routes
 * the other members' addresses through proxies, so that every directed link can be cut. The initial members
 * bootstrap with a common cluster file, because bootstrap compares addresses. They then restart with their
 * own files. Every process exit is checked against what the current fault expects.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { ClusterView } from "../../../src/api/types.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { ClusterNode, type Exit } from "../../support/cluster.ts";
import { program, root } from "../../support/root.ts";
import { pause } from "../../support/wait.ts";
import { Disk, unmountStale } from "./disks.ts";
import { type MemberPorts, Network } from "./network.ts";
import { probe } from "./probe.ts";
import type { Timeline } from "./timeline.ts";

export interface MembersOptions {
  readonly count: number;
  readonly timeline: Timeline;
  readonly hasDisks: boolean;
  readonly random: Prng;
  /** Defaults to this checkout. */
  readonly build?: Build;
  /** The cluster file, apart from its addresses. Defaults to `stressConfig`. */
  readonly config?: ClusterConfig;
}

export interface Build {
  /** The path of `holdfast.js`. */
  readonly program: string;
  readonly hasOwnSession?: boolean;
  readonly nodeOptions?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

interface ClusterConfig {
  readonly security?: { readonly tls: string; readonly issuers: readonly object[] };
  readonly [key: string]: unknown;
}

/** Shorter than the defaults, so that TTLs can be short and a run spans many TTLs. */
export const timing = { tickMs: 50, heartbeatMs: 100, electionTimeoutMs: 400 };
/** The minimum session TTL: four times the longest election timeout. */
export const ttlMs = 8 * timing.electionTimeoutMs;
/**
 * How long a starting node may take to either exit or become ready. The workload saturates the CPUs, so on two
 * slow cores a node needs 15 s to load, replay its log and catch up.
 */
export const startLimitMs = 45_000;

/** Node.js 20 parses these CAs at startup, in every snapshot process and CLI call. No test needs them. */
export const withoutExtraCas = { NODE_EXTRA_CA_CERTS: "" };

const stressConfig: ClusterConfig = {
  timing,
  settings: { disconnectGraceMs: 3_000 },
  // Frequent snapshots force a member to install a snapshot after a few seconds of downtime. Clients are
  // not redirected away from the node that they connect to. The history is small enough to be rotated.
  node: { snapshotEveryBytes: 65_536, redirectedClients: 0, historyBytes: 262_144 },
};

export interface UnexpectedExit {
  readonly id: string;
  readonly exit: Exit;
  /** The last lines of the member's log. */
  readonly logTail: string;
}

type Expectation = (exit: Exit) => boolean;

export class Member {
  readonly id: string;
  readonly node: ClusterNode;
  readonly disk: Disk | undefined;
  /**
   * The reason that the member permanently left this run, or undefined. The member's behavior is ignored
   * after it has left.
   */
  outBecause: string | undefined;
  /** True if the member started despite a corrupted directory. It may detect the corruption later. */
  isDamaged = false;
  /** Takes effect at the next start. */
  build: Build;
  readonly #configPath: string;
  readonly #tls: string | undefined;
  readonly #timeline: Timeline;
  readonly #setUp: (isUp: boolean) => void;
  readonly #unexpected: UnexpectedExit[];
  #expected: Expectation | undefined;

  constructor(
    node: ClusterNode,
    context: {
      readonly build: Build;
      readonly configPath: string;
      readonly tls: string | undefined;
      readonly disk: Disk | undefined;
      readonly timeline: Timeline;
      readonly setUp: (isUp: boolean) => void;
      readonly unexpected: UnexpectedExit[];
    },
  ) {
    this.id = node.id;
    this.node = node;
    this.disk = context.disk;
    this.build = context.build;
    this.#configPath = context.configPath;
    this.#tls = context.tls;
    this.#timeline = context.timeline;
    this.#setUp = context.setUp;
    this.#unexpected = context.unexpected;
  }

  /** The file that controls the delay of this member's disk writes (`disk-delay.cjs`). */
  get diskDelayPath(): string {
    return `${this.node.logPath}.disk-delay`;
  }

  get isUp(): boolean {
    return this.node.isRunning;
  }

  /** Runs a command of this member's build with its cluster file. */
  async command(...args: readonly string[]): Promise<void> {
    const command = [this.build.program, ...args, "--config", this.#configPath];
    if (this.build.hasOwnSession) await promisify(execFile)("setsid", [process.execPath, ...command]);
    else await promisify(execFile)(process.execPath, command);
  }

  init(...flags: readonly string[]): Promise<void> {
    return this.command("init", "--id", this.id, "--data", this.node.dataPath, ...flags);
  }

  start(options: { readonly config?: string; readonly data?: string } = {}): void {
    this.#expected = undefined;
    const preload = JSON.stringify(join(root, "test/tools/chaos/disk-delay.cjs"));
    const delays = [this.diskDelayPath, sharedDiskDelayPath(dirname(this.#configPath))];
    const environment = { NODE_OPTIONS: `--require ${preload}`, CHAOS_DISK_DELAYS: JSON.stringify(delays) };
    this.node.start({
      ...options,
      hasOwnSession: this.build.hasOwnSession,
      program: [...(this.build.nodeOptions ?? []), this.build.program],
      environment: { ...environment, ...withoutExtraCas, ...this.build.environment },
    });
    this.#timeline.add(this.id, `started as process ${this.node.pid}`);
    void this.node.exit.then((exit) => {
      this.#setUp(false);
      const end = classifyExit(exit, {
        isExpected: this.#expected?.(exit) === true,
        isDamaged: this.isDamaged,
      });
      if (end === "damage-noticed") this.outBecause = "its directory was corrupted";
      this.#timeline.add(
        this.id,
        `exited: ${formatExit(exit)}${end === "unexpected" ? " (unexpected)" : ""}`,
      );
      if (end !== "unexpected") return;
      this.#unexpected.push({
        id: this.id,
        exit,
        logTail: this.node.stderr.split("\n").slice(-12).join("\n"),
      });
    });
  }

  /** Sets which exits are expected until the member is next started. */
  expect(expected: Expectation): void {
    this.#expected = expected;
  }

  async kill(): Promise<void> {
    this.expect(({ signal }) => signal === "SIGKILL");
    await this.node.kill();
  }

  /** Sends SIGTERM and returns true if the process exits within 10 s. Otherwise kills the process. */
  async terminate(): Promise<boolean> {
    this.expect(({ code }) => code === 0);
    this.node.signal("SIGCONT");
    this.node.signal("SIGTERM");
    const ended = await Promise.race([this.node.exit.then(() => true), pause(10_000).then(() => false)]);
    if (!ended) await this.node.kill();
    return ended;
  }

  /** Returns undefined if the process is still running after `limitMs`. */
  async exitWithin(limitMs: number): Promise<Exit | undefined> {
    return Promise.race([this.node.exit, pause(limitMs).then(() => undefined)]);
  }

  async isReady(): Promise<boolean> {
    return this.isUp && (await this.get("/readyz")) !== undefined;
  }

  view(): Promise<ClusterView | undefined> {
    return this.get("/v1/cluster");
  }

  get<T>(path: string, timeoutMs?: number): Promise<T | undefined> {
    return probe(`${this.node.url}${path}`, this.#tls, timeoutMs);
  }
}

/**
 * Classifies a process exit. A member with a corrupted directory may detect the corruption at any time, and
 * is then excluded from the run. An expected exit takes precedence over detected corruption. For example, a
 * power cut produces the same exit code as corruption, but must lead to a restart.
 */
export function classifyExit(
  exit: Exit,
  { isExpected, isDamaged }: { readonly isExpected: boolean; readonly isDamaged: boolean },
): "expected" | "damage-noticed" | "unexpected" {
  if (isExpected) return "expected";
  return isDamaged && isStorageRejection(exit) ? "damage-noticed" : "unexpected";
}

/**
 * Returns true if the exit indicates a storage problem. This means untrustworthy storage (70), an unusable
 * directory (73), a directory barred from the cluster (78), or an abort in LevelDB.
 */
export function isStorageRejection({ code, signal }: Exit): boolean {
  return code === 70 || code === 73 || code === 78 || signal === "SIGABRT";
}

/** The file that delays the disk writes of all members in this directory. */
export function sharedDiskDelayPath(directory: string): string {
  return join(directory, "disk-delay");
}

export function formatExit({ code, signal }: Exit): string {
  return signal === null ? `exit code ${code}` : signal;
}

export class Members {
  readonly directory: string;
  readonly all: readonly Member[];
  readonly network: Network;
  readonly unexpected: UnexpectedExit[];

  private constructor(parts: {
    directory: string;
    all: readonly Member[];
    network: Network;
    unexpected: UnexpectedExit[];
  }) {
    this.directory = parts.directory;
    this.all = parts.all;
    this.network = parts.network;
    this.unexpected = parts.unexpected;
  }

  /**
   * Creates and bootstraps the cluster. Resolves once every member runs with its own cluster file and a
   * leader is elected.
   */
  static async start(options: MembersOptions): Promise<Members> {
    const { count, timeline, hasDisks, random, build = { program }, config = stressConfig } = options;
    const tls = config.security?.tls;
    await sweep();
    const directory = mkdtempSync(join(tmpdir(), directoryPrefix));
    writeFileSync(join(directory, ownerFile), String(process.pid));
    const ports = await nonEphemeralPorts(2 * count, random);
    const addresses = Array.from({ length: count }, (_, i) => ({
      id: `n${i + 1}`,
      peerPort: ports[2 * i] as number,
      httpPort: ports[2 * i + 1] as number,
    }));
    const network = await Network.open(addresses);
    const unexpected: UnexpectedExit[] = [];
    const mounted: (Disk | undefined)[] = [];
    if (hasDisks)
      for (const { id } of addresses) mounted.push(await tryMount(join(directory, `${id}-disk`), timeline));
    const all = addresses.map(({ id, httpPort }, i) => {
      const disk = mounted[i];
      const configPath = join(directory, `${id}.yaml`);
      const node = new ClusterNode({
        id,
        url: `${tls === undefined ? "http" : "https"}://127.0.0.1:${httpPort}`,
        directory,
        config: configPath,
        data: join(disk?.path ?? directory, `${id}-data`),
        onText: (text) => {
          timeline.addLines(id, text);
          if (/ listening /.test(text)) network.setUp(id, true);
        },
      });
      network.setUp(id, false);
      const setUp = (isUp: boolean): void => network.setUp(id, isUp);
      return new Member(node, { build, configPath, tls, disk, timeline, setUp, unexpected });
    });
    const members = new Members({ directory, all, network, unexpected });
    try {
      await members.#bootstrap(addresses, config);
    } catch (error) {
      await members.destroy();
      throw error;
    }
    return members;
  }

  async #bootstrap(addresses: readonly MemberPorts[], config: ClusterConfig): Promise<void> {
    const advertised = ({ id }: MemberPorts) => this.network.peerAddress("bootstrap", id);
    for (const self of addresses) this.#write(self, addresses, advertised, config);
    if (config.security !== undefined) await this.all[0]?.command("cert");
    await Promise.all(this.all.map((member) => member.init()));
    for (const member of this.all) member.start();
    await this.leader();
    await Promise.all(this.all.map((member) => member.terminate()));
    for (const self of addresses) {
      // After a failed dial, a node tries the advertised address, which would bypass every later link fault.
      this.network.blockDial("bootstrap", self.id);
      const seen = (other: MemberPorts) =>
        other === self ? advertised(self) : this.network.peerAddress(self.id, other.id);
      this.#write(self, addresses, seen, config);
    }
    for (const member of this.all) member.start();
    await this.leader();
  }

  #write(
    self: MemberPorts,
    addresses: readonly MemberPorts[],
    peerOf: (directory: MemberPorts) => string,
    config: ClusterConfig,
  ): void {
    const file = {
      clusterName: "chaos",
      members: addresses.map((directory) => ({
        id: directory.id,
        peer: peerOf(directory),
        http: this.network.clientAddress(directory.id),
      })),
      ...config,
      listen: { http: `127.0.0.1:${self.httpPort}`, peer: `127.0.0.1:${self.peerPort}` },
    };
    // JSON is valid YAML.
    writeFileSync(join(this.directory, `${self.id}.yaml`), JSON.stringify(file, undefined, 2));
  }

  /** The members that are still part of the run. */
  get remaining(): readonly Member[] {
    return this.all.filter(({ outBecause }) => outBecause === undefined);
  }

  get urls(): readonly string[] {
    return this.all.map(({ id }) => `http://${this.network.clientAddress(id)}`);
  }

  /** Returns the member that reports itself as leader in the highest term, or undefined if there is none. */
  async currentLeader(): Promise<Member | undefined> {
    const found = await Promise.all(
      this.remaining
        .filter(({ isUp }) => isUp)
        .map(async (member) => {
          const view = await member.view();
          return view?.leader === member.id ? { member, term: view.term } : undefined;
        }),
    );
    const leading = found.flatMap((one) => one ?? []);
    return leading.sort((a, b) => b.term - a.term)[0]?.member;
  }

  async leader(limitMs = 20_000): Promise<Member> {
    const until = performance.now() + limitMs;
    while (performance.now() < until) {
      const leader = await this.currentLeader();
      if (leader !== undefined && (await leader.isReady())) return leader;
      await pause(100);
    }
    throw new Error(`no leader within ${limitMs} ms`);
  }

  /** Returns the remaining members that are not ready within `limitMs`. */
  async unready(limitMs: number): Promise<readonly Member[]> {
    const until = performance.now() + limitMs;
    for (;;) {
      const { remaining } = this;
      const readiness = await Promise.all(remaining.map((member) => member.isReady()));
      const lacking = remaining.filter((_, i) => readiness[i] !== true);
      if (lacking.length === 0 || performance.now() >= until) return lacking;
      await pause(100);
    }
  }

  /**
   * Stops every process, gracefully if possible, and closes the network. Keeps the logs and data directories.
   */
  async stop(): Promise<void> {
    await Promise.all(this.all.map((member) => (member.isUp ? member.terminate() : undefined)));
    await this.network.close();
  }

  /** Kills all processes and deletes all files. Copy any artifacts first. */
  async destroy(): Promise<void> {
    for (const member of this.all) {
      member.node.signal("SIGCONT");
      await member.kill();
    }
    await this.network.close();
    for (const { disk } of this.all) await disk?.unmount();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

const directoryPrefix = "holdfast-chaos-";
const ownerFile = "owner";

/**
 * Cleans up after runs that were killed with SIGKILL and could not unmount their disks. Skips runs that are
 * still alive.
 */
async function sweep(): Promise<void> {
  for (const name of readdirSync(tmpdir()).filter((one) => one.startsWith(directoryPrefix))) {
    const directory = join(tmpdir(), name);
    try {
      if (isAlive(Number(readFileSync(join(directory, ownerFile), "utf8")))) continue;
      for (const disk of readdirSync(directory).filter((one) => one.endsWith("-disk"))) {
        await unmountStale(join(directory, disk));
      }
      rmSync(directory, { recursive: true, force: true });
    } catch {
      // The directory belongs to another user or is still in use, so leave it.
    }
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** Returns undefined if the mount fails. If loop devices run out, only some members get a dedicated disk. */
async function tryMount(path: string, timeline: Timeline): Promise<Disk | undefined> {
  try {
    return await Disk.mount(path);
  } catch (error) {
    timeline.add(
      "chaos",
      `cannot mount a disk at ${path}: ${error instanceof Error ? error.message : String(error)}`,
    );
    return undefined;
  }
}

/** Returns free ports below the ephemeral range, so that a restarting member finds its ports still free. */
async function nonEphemeralPorts(count: number, random: Prng): Promise<readonly number[]> {
  const found = new Set<number>();
  for (let tries = 0; found.size < count; tries++) {
    if (tries > 1_000) throw new Error("no free ports between 20000 and 31999");
    // Mix in the PID, because two runs with the same seed may run concurrently.
    const port = 20_000 + ((random.between(0, 11_999) + process.pid * 7) % 12_000);
    if (await isFree(port)) found.add(port);
  }
  return [...found];
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
