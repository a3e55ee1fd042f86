/** A cluster of real processes with TLS and tokens, which starts with the built-in CA. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type CliResult, run } from "../cli/process.ts";
import { Cluster, type ClusterNode } from "./cluster.ts";
import { until } from "./wait.ts";

export class SecuredCluster {
  readonly cluster: Cluster;
  readonly tls: string;
  readonly urls: readonly string[];
  readonly #yaml: string;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.tls = join(cluster.directory, "tls");
    this.urls = cluster.urls.map((url) => url.replace("http:", "https:"));
    // A long TTL, so that a stalled machine costs no session.
    this.#yaml = readFileSync(cluster.configPath, "utf8").replace(/defaultTtlMs: \d+/, "defaultTtlMs: 60000");
  }

  /** Creates the files, without starting any node. */
  static async create(size: 1 | 3 = 3, edit = (yaml: string) => yaml): Promise<SecuredCluster> {
    const secured = new SecuredCluster(await Cluster.create({ size, edit }));
    secured.configure({});
    await secured.admin("cert", "--config", secured.cluster.configPath);
    return secured;
  }

  /** The environment of a client that uses the token in `tokenFile`. */
  environment(tokenFile = join(this.tls, "admin.token")): Readonly<Record<string, string>> {
    return {
      HOLDFAST_ENDPOINTS: this.urls.join(),
      HOLDFAST_CA: join(this.tls, "ca.crt"),
      HOLDFAST_TOKEN_FILE: tokenFile,
    };
  }

  /** Writes the cluster file with these `security` keys. */
  configure(security: object): void {
    writeFileSync(
      this.cluster.configPath,
      `${this.#yaml}\nsecurity: ${JSON.stringify({ tls: "tls", ...security })}\n`,
    );
  }

  async start(): Promise<void> {
    for (const node of this.cluster.nodes) node.start();
    await this.leader();
  }

  /** Runs a command with the admin token and returns its stdout. Throws if it fails. */
  async admin(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(undefined, ...args);
    if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  run(tokenFile: string | undefined, ...args: readonly string[]): Promise<CliResult> {
    return run(args, { environment: this.environment(tokenFile) });
  }

  /** Waits until a leader is in contact with every running node. */
  async leader(): Promise<ClusterNode> {
    let id = "";
    await until(async () => {
      const { stdout } = await this.run(undefined, "cluster", "status", "-o", "json");
      const { leader, members = [] } = JSON.parse(stdout || "{}");
      const running = this.cluster.nodes.filter(({ isRunning }) => isRunning).map((node) => node.id);
      const reachable = members.filter((member: { state: string }) => member.state === "up");
      id = leader;
      return running.includes(id) && reachable.length === running.length;
    });
    return this.cluster.node(id);
  }

  /** Sends SIGHUP, and waits until the node has reloaded. */
  async reload(node: ClusterNode): Promise<void> {
    node.stderr = "";
    node.signal("SIGHUP");
    await until(() => node.stderr.includes("reloaded"));
  }
}
