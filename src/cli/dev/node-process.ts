/**
 * Runs one node of a local cluster as a child process. The node stops when `holdfast dev` exits, even by
 * SIGKILL, because the node's stdin pipe then closes. Nothing is ever written to that pipe. The child stays
 * in the process group of `holdfast dev`.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream } from "node:fs";
import { fileURLToPath } from "node:url";
import type { ClusterView } from "../../api/types.ts";
import { parseObject } from "../../base/json.ts";
import { exchange } from "../../clients/typescript/transport/index.ts";
import { type DevDirectory, type DevNode, devHost } from "./directory.ts";

/** How a process exited. Either `exitCode` or `signal` is defined. */
export interface NodeExit {
  readonly exitCode: number | undefined;
  readonly signal: string | undefined;
  /** The node's last error message, if it failed. */
  readonly text: string | undefined;
}

const program = fileURLToPath(new URL("../../../bin/holdfast.js", import.meta.url));
const stopMsMax = 12_000;
const requestMsMax = 1000;

/** Returns the environment with the node-specific variables removed. */
function childEnvironment(): NodeJS.ProcessEnv {
  const own = /^HOLDFAST_(LISTEN_.*|CLUSTER_NAME|CONFIG|ID|DATA|OUTPUT)$/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !own.test(name)));
}

export class NodeProcess {
  readonly node: DevNode;
  readonly http: string;
  readonly peer: string;
  readonly exited: Promise<NodeExit>;
  /** Undefined while the process is running. */
  exit: NodeExit | undefined;
  readonly #child: ChildProcess;
  #lastFailure: string | undefined;
  #rest = "";

  /**
   * `configPath` is a cluster file that lists the node. With `isAppending`, output is appended to the
   * previous process's log file.
   */
  constructor(
    node: DevNode,
    { configPath, tls }: Pick<DevDirectory, "configPath" | "tls">,
    isAppending: boolean,
  ) {
    this.node = node;
    this.http = `${tls === undefined ? "http" : "https"}://${devHost}:${node.httpPort}`;
    this.peer = `${devHost}:${node.peerPort}`;
    const log = createWriteStream(node.logPath, { flags: isAppending ? "a" : "w" });
    const words = ["server", "--config", configPath, "--id", node.id, "--data", node.dataPath];
    const child = spawn(process.execPath, [program, ...words, "-o", "ndjson", "--until-stdin-ends"], {
      stdio: ["pipe", "ignore", "pipe"],
      env: childEnvironment(),
    });
    this.#child = child;
    // A full disk must not stop the cluster.
    log.on("error", () => {});
    child.stdin.on("error", () => {});
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      log.write(text);
      this.#read(text);
    });
    this.exited = new Promise((resolve) => {
      const finish = (exitCode: number | null, signal: string | null, text?: string) => {
        if (this.exit !== undefined) return;
        log.end();
        this.exit = {
          exitCode: exitCode ?? undefined,
          signal: signal ?? undefined,
          text: text ?? this.#lastFailure,
        };
        resolve(this.exit);
      };
      child.once("error", (error) => finish(1, null, error.message));
      child.once("close", (exitCode, signal) => finish(exitCode, signal));
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /**
   * Scans stderr for a failure report: a JSON object with `exitCode` and `detail`. All other lines are log
   * records.
   */
  #read(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = (lines.pop() ?? "").slice(-65_536);
    for (const line of lines) {
      if (!line.includes('"detail"')) continue;
      const detail = parseObject(line)?.["detail"];
      if (typeof detail === "string") this.#lastFailure = detail;
    }
  }

  /** Stops the node gracefully, falling back to SIGKILL after a timeout. Idempotent. */
  async stop(): Promise<void> {
    if (this.exit !== undefined) return;
    this.#child.stdin?.end();
    this.#child.kill("SIGTERM");
    const timer = setTimeout(() => this.kill(), stopMsMax);
    await this.exited;
    clearTimeout(timer);
  }

  kill(): void {
    if (this.exit === undefined) this.#child.kill("SIGKILL");
  }

  /**
   * Polls the node's status. `leader` is undefined if the node knows of no leader. `term` is undefined if the
   * node did not respond.
   */
  async pollStatus() {
    const [cluster, ready] = await Promise.all([this.#get("/v1/cluster"), this.#get("/readyz")]);
    return { leader: cluster?.leader, term: cluster?.term, isReady: ready !== undefined };
  }

  /** Returns the response body, or undefined on an error or timeout. */
  async #get(path: string): Promise<Partial<ClusterView> | undefined> {
    // Do not use `AbortSignal.timeout`: Node 20 may garbage-collect that signal, and a request to an
    // unresponsive node would then hang forever.
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), requestMsMax);
    try {
      const { status, text } = await exchange(`${this.http}${path}`, { signal: timeout.signal });
      return status === 200 ? (JSON.parse(text) as Partial<ClusterView>) : undefined;
    } catch {
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  }
}
