/**
 * A test cluster whose nodes run as real processes or inside the test process. Runs the built CLI's `init`
 * and `server` commands for each node, using cluster.example.yaml with free ports. On cleanup, kills only the
 * processes that it started (by PID) and removes the files that it wrote.
 */
import { spawn } from "node:child_process";
import { createWriteStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CliResult, run } from "../cli/process.ts";
import { startInProcessNode } from "./in-process-node.ts";
import { freePorts } from "./ports.ts";
import { program, root } from "./root.ts";
import { pause } from "./wait.ts";

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface NodeOptions {
  readonly id: string;
  /** URL of the node's HTTP API. */
  readonly url: string;
  /** Directory for the node's log file. */
  readonly directory: string;
  /** Path of the cluster file used for `init` and `server`. */
  readonly config: string;
  /** Data directory. Defaults to the node's ID inside `directory`. */
  readonly data?: string;
  /** Receives the node's stderr output as it arrives. */
  readonly onText?: (text: string) => void;
  /**
   * Runs the node inside the test process, which is faster. Unsuitable for a node that will be killed, be
   * paused or exit by itself. Defaults to false.
   */
  readonly inProcess?: boolean;
}

export interface StartOptions extends Pick<NodeOptions, "inProcess"> {
  readonly config?: string;
  readonly data?: string;
  /** Node.js options and script to run. Defaults to the built CLI. */
  readonly program?: readonly string[];
  /** A command that prepares the process and then executes its arguments. */
  readonly launcher?: readonly string[];
  /** Additional environment variables. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Runs the node in its own session, which Linux's autogroup scheduling gives its own share of the CPUs. */
  readonly hasOwnSession?: boolean | undefined;
}

export interface RunningServer {
  readonly pid: number | undefined;
  readonly exit: Promise<Exit>;
  signal(name: NodeJS.Signals): void;
}

function startNodeProcess(
  { config, id, data }: { readonly config: string; readonly id: string; readonly data: string },
  onText: (text: string) => void,
  { program: command = [program], environment: extra, hasOwnSession = false, launcher = [] }: StartOptions,
): RunningServer {
  const args = [...command, "server", "--config", config, "--id", id, "--data", data];
  // A terminal's signals do not reach another session.
  if (hasOwnSession) args.push("--until-stdin-ends");
  // Nodes also read configuration from the environment, so drop `HOLDFAST_*`.
  const environment = Object.entries(process.env).filter(([name]) => !name.startsWith("HOLDFAST_"));
  const [file, ...rest] = [...launcher, process.execPath, ...args];
  const child = spawn(file as string, rest, {
    env: { ...Object.fromEntries(environment), ...extra },
    detached: hasOwnSession,
    stdio: [hasOwnSession ? "pipe" : "ignore", "ignore", "pipe"],
  });
  child.stderr?.setEncoding("utf8").on("data", onText);
  const exit = new Promise<Exit>((resolve) => {
    child.on("exit", (code, signal) => resolve({ code, signal }));
  });
  return { pid: child.pid, exit, signal: (name) => void child.kill(name) };
}

export class ClusterNode {
  readonly id: string;
  readonly url: string;
  readonly dataPath: string;
  readonly logPath: string;
  readonly #config: string;
  readonly #onText: (text: string) => void;
  readonly #inProcess: boolean;
  #running: RunningServer | undefined;
  #exit: Promise<Exit> = Promise.resolve({ code: null, signal: null });
  stderr = "";

  constructor(options: NodeOptions) {
    const {
      id,
      url,
      directory,
      config,
      data = join(directory, id),
      onText = () => {},
      inProcess = false,
    } = options;
    this.id = id;
    this.url = url;
    this.#config = config;
    this.#onText = onText;
    this.#inProcess = inProcess;
    this.dataPath = data;
    this.logPath = join(directory, `${id}.log`);
  }

  /** `host:port` of the node's HTTP API. */
  get endpoint(): string {
    return new URL(this.url).host;
  }

  get pid(): number | undefined {
    return this.#running?.pid;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Resolves when the most recently started process has exited. */
  get exit(): Promise<Exit> {
    return this.#exit;
  }

  /**
   * Runs `holdfast init`. With `joins`, the node waits to be added instead of bootstrapping. `ifNeeded`
   * passes `--if-needed`, as containers do on every start.
   */
  async init({ joins = false, ifNeeded = false } = {}): Promise<void> {
    const more = [...(joins ? ["--join"] : []), ...(ifNeeded ? ["--if-needed"] : [])];
    const args = ["init", ...more, "--config", this.#config, "--id", this.id, "--data", this.dataPath];
    const { code, stderr } = await run(args);
    if (code !== 0) throw new Error(`init ${this.id} exited with ${code}: ${stderr}`);
  }

  start(options: StartOptions = {}): void {
    const { config = this.#config, data = this.dataPath, inProcess = this.#inProcess } = options;
    this.stderr = "";
    const log = createWriteStream(this.logPath, { flags: "a" });
    const onText = (text: string): void => {
      this.stderr = (this.stderr + text).slice(-20_000);
      log.write(text);
      this.#onText(text);
    };
    const node = { config, id: this.id, data };
    const running = inProcess ? startInProcessNode(node, onText) : startNodeProcess(node, onText, options);
    this.#running = running;
    this.#exit = running.exit.then((exit) => {
      if (this.#running === running) this.#running = undefined;
      log.end();
      return exit;
    });
  }

  signal(name: NodeJS.Signals): void {
    this.#running?.signal(name);
  }

  /** Sends SIGKILL. An in-process node can only be shut down gracefully. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.#exit;
  }

  async stop(): Promise<Exit> {
    this.signal("SIGCONT");
    this.signal("SIGTERM");
    return this.#exit;
  }
}

export interface ClusterOptions extends Pick<NodeOptions, "inProcess"> {
  /** Number of members. One is enough if the test needs no failover. Defaults to 3. */
  readonly size?: 1 | 3;
  /** Parent of the cluster's directory. Defaults to the system's temporary directory. */
  readonly parent?: string;
  /** Transforms the cluster file before it is written. */
  readonly edit?: (yaml: string) => string;
  /** Creates a node's data directory. Defaults to `holdfast init`. */
  readonly init?: (node: ClusterNode) => Promise<void> | void;
}

export class Cluster {
  readonly directory: string;
  readonly configPath: string;
  readonly nodes: readonly ClusterNode[];

  private constructor(directory: string, configPath: string, nodes: readonly ClusterNode[]) {
    this.directory = directory;
    this.configPath = configPath;
    this.nodes = nodes;
  }

  /** Writes the cluster file and creates the data directories, without starting any node. */
  static async create(options: ClusterOptions = {}): Promise<Cluster> {
    const {
      size = 3,
      parent = tmpdir(),
      edit = (yaml) => yaml,
      init = (node) => node.init(),
      inProcess,
    } = options;
    const directory = mkdtempSync(join(parent, "holdfast-e2e-"));
    const ports = await freePorts(6);
    let yaml = readFileSync(join(root, "cluster.example.yaml"), "utf8");
    const replaced = ["7400", "7401", "7402", "7410", "7411", "7412"];
    for (const [i, port] of replaced.entries())
      yaml = yaml.replaceAll(`127.0.0.1:${port}`, `127.0.0.1:<${i}>`);
    for (const i of replaced.keys()) yaml = yaml.replaceAll(`<${i}>`, String(ports[i]));
    if (size === 1) yaml = yaml.replace(/^ {2}- \{ id: n[23], .*\n/gm, "");
    const configPath = join(directory, "cluster.yaml");
    writeFileSync(configPath, edit(yaml));
    const nodes = [1, 2, 3].slice(0, size).map(
      (n) =>
        new ClusterNode({
          id: `n${n}`,
          url: `http://127.0.0.1:${ports[n - 1]}`,
          directory,
          config: configPath,
          ...(inProcess === undefined ? {} : { inProcess }),
        }),
    );
    for (const node of nodes) await init(node);
    return new Cluster(directory, configPath, nodes);
  }

  static async start(options?: ClusterOptions): Promise<Cluster> {
    const cluster = await Cluster.create(options);
    for (const node of cluster.nodes) node.start();
    await cluster.leader();
    return cluster;
  }

  get urls(): readonly string[] {
    return this.nodes.map(({ url }) => url);
  }

  node(id: string): ClusterNode {
    const found = this.nodes.find((node) => node.id === id);
    if (found === undefined) throw new Error(`no node ${id}`);
    return found;
  }

  /** Returns unused `host:port` addresses. */
  async spareAddresses(count: number): Promise<readonly string[]> {
    return (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
  }

  /**
   * Creates a second node with an existing member's ID. The new node is killed when the cluster is destroyed.
   */
  another(id: string): ClusterNode {
    const { url } = this.node(id);
    const node = new ClusterNode({ id, url, directory: this.directory, config: this.configPath });
    this.#others.push(node);
    return node;
  }

  readonly #others: ClusterNode[] = [];

  /** Waits until a running node is ready and reports itself as the leader. */
  leader(): Promise<ClusterNode> {
    const check = async (): Promise<ClusterNode | undefined> => {
      if (!this.nodes.some(({ isRunning }) => isRunning)) throw new Error("no node is running");
      for (const node of this.nodes) {
        if (!node.isRunning) continue;
        const ready = await statusOf(`${node.url}/readyz`);
        const cluster = await bodyOf(`${node.url}/v1/cluster`);
        if (ready === 200 && cluster?.["leader"] === node.id) return node;
      }
      return undefined;
    };
    return eventually(check, () => `there is no leader\n${this.nodes.map((node) => node.stderr).join("\n")}`);
  }

  /** Restarts n1 in its own process and makes it the leader, because in-process nodes cannot be killed. */
  async leaderToKill(): Promise<ClusterNode> {
    const node = this.node("n1");
    await node.stop();
    node.start({ inProcess: false });
    await this.ready(node);
    await this.makeLeader(node);
    return node;
  }

  /** Raft aborts a transfer after one election timeout, so a slow node may need several. */
  async makeLeader({ id }: ClusterNode): Promise<void> {
    let last: CliResult | undefined;
    const transfer = async (): Promise<boolean> => {
      last = await holdfast(["cluster", "transfer-leadership", "--to", id], this.urls);
      return last.code === 0;
    };
    await eventually(transfer, () => `${id} did not become the leader: ${last?.stderr}`);
  }

  async ready(node: ClusterNode): Promise<void> {
    const check = async (): Promise<boolean> => {
      if (!node.isRunning) throw new Error(`${node.id} is not running\n${node.stderr}`);
      return (await statusOf(`${node.url}/readyz`)) === 200;
    };
    await eventually(check, () => `${node.id} is not ready\n${node.stderr}`);
  }

  /** Kills every node and removes the cluster's files. */
  async destroy(): Promise<void> {
    const all = [...this.nodes, ...this.#others];
    for (const node of all) node.signal("SIGCONT");
    await Promise.all(all.map((node) => node.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Runs a CLI command against the endpoints, without blocking the event loop. */
export function holdfast(args: readonly string[], endpoints: readonly string[]): Promise<CliResult> {
  return run(args, { environment: { HOLDFAST_ENDPOINTS: endpoints.join() } });
}

/**
 * Replaces `AbortSignal.timeout`, because Node 20 may garbage-collect that signal before it fires. Here the
 * timer keeps the signal alive.
 */
export function timeoutSignal(ms: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), ms).unref();
  return controller.signal;
}

/**
 * A generous timeout, because a shared machine may stall for many seconds. It detects hangs and does not
 * check speed.
 */
const hangTimeoutMs = 120_000;

/**
 * Polls `check` until it returns a value other than undefined or false, and returns that value. On timeout,
 * throws with the message from `describeFailure`.
 */
export async function eventually<T>(
  check: () => Promise<T | undefined | false>,
  describeFailure: () => string,
): Promise<T> {
  const deadline = performance.now() + hangTimeoutMs;
  while (performance.now() < deadline) {
    const result = await check();
    if (result !== undefined && result !== false) return result;
    await pause(50);
  }
  throw new Error(`timed out after ${hangTimeoutMs / 1000} s: ${describeFailure()}`);
}

/** Returns the HTTP status, or undefined if there was no response. */
export async function statusOf(url: string): Promise<number | undefined> {
  try {
    const response = await fetch(url, { signal: timeoutSignal(1_000) });
    await response.arrayBuffer();
    return response.status;
  } catch {
    return undefined;
  }
}

export async function bodyOf(url: string): Promise<Record<string, unknown> | undefined> {
  try {
    const response = await fetch(url, { signal: timeoutSignal(1_000) });
    return (await response.json()) as Record<string, unknown>;
  } catch {
    return undefined;
  }
}
