/**
 * `holdfast dev`: runs a local cluster. Prepares its directory, starts the nodes, waits until they are ready,
 * prints example commands, and reports node events. A node that dies is reported, and restarted only at the
 * user's request.
 */

import { join } from "node:path";
import { areLocalEndpoints } from "../../api/endpoints.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { Invocation } from "../declare.ts";
import type { startDemo } from "../dev/demo.ts";
import {
  type DevDirectory,
  type DevDirectoryOptions,
  type DevNode,
  prepareDevDirectory,
} from "../dev/directory.ts";
import { hasKeys, watchKeys } from "../dev/keys.ts";
import { type NodeExit, NodeProcess } from "../dev/node-process.ts";
import { exitCodes } from "../exit-codes.ts";
import { exportCredentialFiles } from "../options.ts";
import { columns, type Output, paint } from "../output.ts";

/** Interval between polls for the leader. */
const pollIntervalMs = 250;
/** The poll interval while all nodes are running and a leader is known. */
const idlePollIntervalMs = 1_000;
/** The command prints a notice after this long without a leader. */
const noLeaderNoticeMs = 15_000;

export async function dev({
  options,
  output,
}: Invocation<DevDirectoryOptions & { readonly demo?: boolean }>): Promise<number> {
  const directory = await prepareDevDirectory(options);
  const { tls } = directory;
  // Credentials for the requests that this command sends to its nodes.
  if (tls !== undefined)
    exportCredentialFiles({ ca: join(tls, "ca.crt"), tokenFile: join(tls, "admin.token") });
  const demo = options.demo === true ? (await import("../dev/demo.ts")).startDemo : undefined;
  return new DevCluster(directory, output, demo).run();
}

/** The leader with the highest term known to any node. */
interface Leadership {
  readonly leader: string;
  readonly term: number;
}

class DevCluster {
  readonly #directory: DevDirectory;
  readonly #output: Output;
  readonly #processes = new Map<string, NodeProcess>();
  /** Nodes that the user killed deliberately. */
  readonly #killed = new Set<string>();
  #leader: Leadership | undefined;
  #isReady = false;
  #isStopping = false;
  #end: (exitCode: number) => void = () => {};
  #timer: NodeJS.Timeout | undefined;
  readonly #parent = process.ppid;
  readonly #startDemo: typeof startDemo | undefined;
  #stopDemo: ReturnType<typeof startDemo> | undefined;

  constructor(directory: DevDirectory, output: Output, demo: typeof startDemo | undefined) {
    this.#startDemo = demo;
    this.#directory = directory;
    this.#output = output;
  }

  async run(): Promise<number> {
    const ended = new Promise<number>((resolve) => (this.#end = resolve));
    const quit = (): void => this.#end(exitCodes.ok);
    process.on("SIGINT", quit).on("SIGTERM", quit).on("SIGHUP", quit);
    process.stdout.on("error", quit);
    const { nodes, path } = this.#directory;
    this.#output.note(
      "starting",
      `starting ${nodes.length} ${nodes.length === 1 ? "node" : "nodes"} in ${path}`,
    );
    for (const node of nodes) this.#start(node, false);
    const restoreTerminal = watchKeys({
      q: quit,
      k: () => this.#killLeader(),
      r: () => this.#restart(),
    });
    void this.#watch(performance.now());
    const code = await ended;
    this.#isStopping = true;
    restoreTerminal();
    clearTimeout(this.#timer);
    await this.#stopDemo?.();
    await Promise.all([...this.#processes.values()].map((running) => running.stop()));
    this.#output.note("stopped", "all nodes stopped");
    return code;
  }

  #start(node: DevNode, isAppending: boolean): void {
    const running = new NodeProcess(node, this.#directory, isAppending);
    this.#processes.set(node.id, running);
    void running.exited.then((exit) => this.#exited(running, exit));
  }

  #exited({ node }: NodeProcess, exit: NodeExit): void {
    if (this.#isStopping) return;
    const killed = this.#killed.delete(node.id);
    const { exitCode, signal, text } = exit;
    const how = signal === undefined ? `exit code ${exitCode}` : signal;
    const reason = text === undefined ? `see ${node.logPath}` : text.replaceAll("\n", "\n  ");
    const fields = { node: node.id, exitCode, signal, killed, detail: text, log: node.logPath };
    this.#output.line(
      { event: "node-down", ...fields },
      killed ? `${node.id} is down (killed)` : `${paint("red", `${node.id} is down`)} (${how}): ${reason}`,
    );
    const isBootstrapping = this.#directory.isNew && !this.#isReady;
    const isLast = [...this.#processes.values()].every((running) => running.exit !== undefined);
    if ((isLast && !hasKeys()) || isBootstrapping) this.#end(exitCode || exitCodes.fault);
  }

  async #watch(sinceMs: number): Promise<void> {
    const views = await Promise.all(this.#running().map((running) => running.pollStatus()));
    if (this.#isStopping) return;
    // Exit when the parent process changes, which means that npm's shell has exited. npm forwards termination
    // signals only to that shell, not to this process.
    if (process.env["npm_lifecycle_event"] !== undefined && process.ppid !== this.#parent)
      return this.#end(exitCodes.ok);
    const known = views.flatMap(({ leader, term }): readonly Leadership[] =>
      leader === undefined || term === undefined ? [] : [{ leader, term }],
    );
    const leader = known.sort((a, b) => b.term - a.term)[0];
    if (leader !== undefined) {
      if (!this.#isReady) {
        if (views.every(({ isReady }) => isReady)) this.#ready(leader, sinceMs);
      } else if (leader.leader !== this.#leader?.leader) {
        // Print the new leader's status page URL, because the browser may still be showing the page of a
        // stopped node.
        const page = this.#processes.get(leader.leader)?.http;
        const text = `${paint("bold", leader.leader)} is the leader (term ${leader.term}): ${page}/`;
        this.#output.line({ event: "leader", ...leader }, text);
      }
      this.#leader = leader;
    } else if (this.#leader !== undefined && 2 * views.length <= this.#directory.nodes.length) {
      // Clear the cached leader. The next leader is then announced even if the same node is reelected.
      this.#leader = undefined;
      const remedy = hasKeys() ? "press r to restart the stopped nodes" : "restart `holdfast dev`";
      const text = `${paint("red", "quorum lost")}: locks cannot be acquired or renewed; ${remedy}`;
      this.#output.line({ event: "no-majority" }, text);
    }
    const waitedMs = performance.now() - sinceMs;
    const isQuiet = this.#isReady && leader !== undefined && views.length === this.#directory.nodes.length;
    this.#timer = setTimeout(() => void this.#watch(sinceMs), isQuiet ? idlePollIntervalMs : pollIntervalMs);
    if (!this.#isReady && waitedMs > noLeaderNoticeMs && waitedMs % noLeaderNoticeMs < pollIntervalMs) {
      this.#output.note("waiting", `no leader yet; see the node logs in ${this.#directory.path}/*.log`);
    }
  }

  #running(): readonly NodeProcess[] {
    return [...this.#processes.values()].filter(({ exit }) => exit === undefined);
  }

  #ready(leader: Leadership, sinceMs: number): void {
    this.#isReady = true;
    const nodes = this.#running().map(({ node, http, peer, pid }) => ({
      id: node.id,
      role: node.id === leader.leader ? "leader" : "follower",
      http,
      peer,
      pid,
      data: node.dataPath,
    }));
    const endpoints = nodes.map(({ http }) => http);
    // A follower's page stays up when the user kills the leader.
    const page = nodes.find(({ role }) => role === "follower")?.http ?? endpoints[0];
    this.#stopDemo = this.#startDemo?.(endpoints);
    const [head = "", ...lines] = columns(
      nodes.map(({ id: node, role, http, pid, data }) => ({ node, role, http, pid, data })),
    );
    this.#output.line(
      { event: "ready", ...leader, endpoints, nodes },
      [
        paint("bold", head.toUpperCase()),
        ...lines,
        "",
        `Status page: ${page}/`,
        ...(this.#stopDemo
          ? ["The demo is running. To see why one of its jobs fails, open that page or run `holdfast why`."]
          : []),
        "",
        ...nextCommands(programName(), endpoints, this.#directory.tls),
        "",
        `Ready after ${Math.round(performance.now() - sinceMs)} ms. ${this.#directory.tls === undefined ? "For development only: no TLS and no authentication." : "For development only: all nodes and the admin token are on this host."}`,
        ...(hasKeys() ? ["Keys: q quits, k kills the leader, r restarts stopped nodes"] : []),
      ].join("\n"),
    );
    this.#output.line({ event: "leader", ...leader }, "");
  }

  #killLeader(): void {
    const running = this.#processes.get(this.#leader?.leader ?? "");
    if (running === undefined || running.exit !== undefined) {
      this.#output.note("keys", "there is no leader at the moment");
      return;
    }
    this.#killed.add(running.node.id);
    running.kill();
  }

  #restart(): void {
    const down = [...this.#processes.values()].filter(({ exit }) => exit !== undefined);
    for (const { node } of down) this.#start(node, true);
    const names = down.map(({ node: { id } }) => `${id} (pid ${this.#processes.get(id)?.pid})`).join(", ");
    this.#output.note("keys", down.length === 0 ? "all nodes are running" : `restarting ${names}`);
  }
}

/** Under `npm start` or `npx`, the user's other terminals do not have `holdfast` on their PATH. */
function programName(): string {
  return process.env["npm_lifecycle_event"] === undefined
    ? "holdfast"
    : shellQuote(process.argv[1] ?? "holdfast");
}

/** Returns a first command to try. Its lock is not one of the README's, so the two do not wait for each other. */
export function nextCommands(program: string, endpoints: readonly string[], tls?: string): readonly string[] {
  const files =
    tls === undefined
      ? ""
      : ` HOLDFAST_CA='${join(tls, "ca.crt")}' HOLDFAST_TOKEN_FILE='${join(tls, "admin.token")}'`;
  // With a CA or an access token in the environment, the default endpoints would mean HTTPS.
  const isSecured = ["HOLDFAST_CA", "HOLDFAST_TOKEN", "HOLDFAST_TOKEN_FILE"].some(
    (name) => process.env[name],
  );
  const needsNoSetup = tls === undefined && !isSecured && areLocalEndpoints(endpoints);
  return [
    "In another terminal, run a command under a lock. A second copy waits for the first:",
    ...(needsNoSetup ? [] : [`  export HOLDFAST_ENDPOINTS=${endpoints.join(",")}${files}`]),
    `  ${program} run try-it -- sh -c 'echo "fencing token: $HOLDFAST_FENCE"; sleep 10'`,
  ];
}
