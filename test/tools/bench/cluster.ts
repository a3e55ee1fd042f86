/**
 * The cluster under test: real processes that sync every write to the configured disk. An unexpected node
 * exit rejects every promise that is waiting on the cluster.
 */
import { appendFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster, type ClusterNode, eventually, holdfast } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import type { CleanUps } from "./processes.ts";

export interface ClusterOptions {
  /** The parent folder of the data directories. */
  readonly data: string;
  readonly cleanUps: CleanUps;
  /** If set, each node is CPU-profiled for its whole run and writes the profile when it exits. */
  readonly isProfiled?: boolean;
  /** Defaults to 3, as in the example cluster file. */
  readonly nodes?: 1 | 3;
  /** The limit on client connections per node. Defaults to the value in the example cluster file. */
  readonly connections?: number;
  /** If set, the ports also accept TLS, as in a secured cluster. */
  readonly speaksTls?: boolean;
  /** Defaults to true, as in the example cluster file. */
  readonly keepsHistory?: boolean;
  /** If set, clients connect to a follower, which proxies every request. */
  readonly isProxied?: boolean;
  /** The `bin/holdfast.js` of another build. */
  readonly program?: string;
}

export class BenchCluster {
  /** A promise that rejects when a node exits unexpectedly, and never resolves. */
  readonly failure: Promise<never>;
  /** Stops all nodes and removes their files. Idempotent. */
  readonly destroy: () => Promise<void>;
  readonly #cluster: Cluster;
  readonly #isProfiled: boolean;
  readonly #options: ClusterOptions;
  /** Nodes that are expected to exit. */
  readonly #mayExit = new Set<ClusterNode>();
  #fail: (error: Error) => void = () => {};

  private constructor(cluster: Cluster, options: ClusterOptions) {
    const { cleanUps, isProfiled = false } = options;
    this.#options = options;
    this.#cluster = cluster;
    this.#isProfiled = isProfiled;
    this.failure = new Promise<never>((_resolve, reject) => {
      this.#fail = reject;
    });
    this.failure.catch(() => {});
    this.destroy = cleanUps.add(() => {
      for (const node of this.nodes) this.#mayExit.add(node);
      return cluster.destroy();
    });
  }

  /** Resolves once the cluster is serving requests. */
  static async start(options: ClusterOptions): Promise<BenchCluster> {
    const { data, nodes = 3, connections, speaksTls = false, keepsHistory = true } = options;
    const edit = (yaml: string): string =>
      yaml
        .replace(/connections: \d+/, (line) =>
          connections === undefined ? line : `connections: ${connections}`,
        )
        .replace(/redirectedClients: \d+/, (line) => (options.isProxied ? "redirectedClients: 0" : line))
        // An older build would reject these keys.
        .replace(/^ {2}(jobs|memoryBytes): .*\n/gm, "")
        .replace(/historyBytes: \d+/, (line) => (keepsHistory ? line : "historyBytes: 0"));
    const cluster = await Cluster.create({ parent: data, size: nodes, edit });
    const bench = new BenchCluster(cluster, options);
    if (speaksTls) {
      await command(["cert", "--config", cluster.configPath]);
      appendFileSync(cluster.configPath, "security: { tls: tls, plain: true, anonymous: admin }\n");
    }
    for (const node of bench.nodes) bench.startNode(node);
    await bench.leader();
    await Promise.all(bench.nodes.map((node) => bench.ready(node)));
    return bench;
  }

  get nodes(): readonly ClusterNode[] {
    return this.#cluster.nodes;
  }

  /** The CA certificate. Available only if TLS is enabled. */
  get authority(): string {
    return readFileSync(join(this.#cluster.directory, "tls/ca.crt"), "utf8");
  }

  get pids(): readonly number[] {
    return this.nodes.flatMap(({ pid }) => (pid === undefined ? [] : [pid]));
  }

  startNode(node: ClusterNode): void {
    const profile = ["--cpu-prof", `--cpu-prof-dir=${this.#profilesOf(node)}`];
    const program = [...profile, join(root, "test/tools/bench/modules.mjs")];
    this.#mayExit.delete(node);
    const other = this.#options.program;
    node.start(this.#isProfiled ? { program } : other === undefined ? {} : { program: [other] });
    void node.exit.then(({ code, signal }) => {
      if (this.#mayExit.has(node)) return;
      const cause = signal ?? `exit code ${code}`;
      this.#fail(
        new Error(`node ${node.id} exited unexpectedly (${cause}); last log lines:\n${node.stderr}`),
      );
    });
  }

  kill(node: ClusterNode): Promise<void> {
    this.#mayExit.add(node);
    return node.kill();
  }

  async stop(node: ClusterNode): Promise<void> {
    this.#mayExit.add(node);
    await node.stop();
  }

  /** Waits until a node reports that it is the leader and ready to serve. */
  leader(): Promise<ClusterNode> {
    return Promise.race([this.#cluster.leader(), this.failure]);
  }

  /** Returns the node that clients connect to. */
  entryBeside(leader: ClusterNode): ClusterNode {
    return (this.#options.isProxied && this.nodes.find((node) => node !== leader)) || leader;
  }

  ready(node: ClusterNode): Promise<void> {
    return Promise.race([this.#cluster.ready(node), this.failure]);
  }

  /** Removes all other members with `holdfast cluster remove`, as an operator would. */
  async removeAllExcept(node: ClusterNode): Promise<void> {
    for (const other of this.nodes) {
      if (other === node) continue;
      this.#mayExit.add(other);
      await command(["cluster", "remove", other.id, "--endpoint", node.url]);
      await eventually(
        async () => !other.isRunning,
        () => `${other.id} was removed but has not exited`,
      );
    }
  }

  /**
   * Returns the CPU profile that the node wrote on exit. Must be called after `stop` and before `destroy`.
   */
  profileOf(node: ClusterNode): string {
    const folder = this.#profilesOf(node);
    const [name] = readdirSync(folder);
    if (name === undefined) throw new Error(`${node.id} wrote no profile`);
    return readFileSync(join(folder, name), "utf8");
  }

  #profilesOf({ id }: ClusterNode): string {
    return join(this.#cluster.directory, `profile-${id}`);
  }
}

async function command(args: readonly string[]): Promise<void> {
  const { code, stderr } = await holdfast(args, []);
  if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${stderr}`);
}
