/**
 * `holdfast mcp`: locks for coding agents. The agent's MCP client starts this command and talks to it over
 * stdio. The locks live as long as this process.
 */

import { createHoldfast } from "../../clients/typescript/holdfast.ts";
import { defaultRefusedRounds } from "../../clients/typescript/routing/index.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { defaultLabel } from "../../clients/typescript/values/index.ts";
import type { Online } from "../declare.ts";
import { explain } from "../explain.ts";
import { connect, getView } from "../http-client.ts";
import { Agents } from "../mcp/agents.ts";
import { formatLostLocks } from "../mcp/messages.ts";
import { McpServer } from "../mcp/server.ts";
import { type McpCommandOptions, resolverOf } from "../mcp-options.ts";
import { createServiceLog, withQueuedStderr } from "../service-log.ts";
import { type StopReason, watchForStop } from "../signals.ts";
import { queueWrites } from "../stderr-queue.ts";
import { version } from "../version.ts";

/**
 * Time allowed for in-flight requests to finish after stdin ends. Requests that wait for a lock are
 * cancelled.
 */
const drainTimeoutMs = 10_000;
/**
 * Timeout for closing the session. An unresponsive cluster must not keep the process alive, and the lease
 * expires anyway.
 */
const closeTimeoutMs = 3_000;
const parentPollMs = 500;

export function mcp(invocation: Online<McpCommandOptions>): Promise<number> {
  // The executable flushes stdout before it exits, and `main` handles its errors.
  queueWrites(process.stdout, (error) => process.stdout.emit("error", error));
  return withQueuedStderr(() => serve(invocation));
}

async function serve({ options, output }: Online<McpCommandOptions>): Promise<number> {
  const resolver = resolverOf(options);
  // This client only reads. An agent should learn of an outage within seconds, not wait it out.
  const client = connect(options, undefined, { refusedRounds: defaultRefusedRounds, isLongLived: true });
  const stop = watchForStop();
  const logLoss = createServiceLog(output, "lost");
  let agents: Agents | undefined;
  const start = (clientName: string): Agents => {
    const { label = `${clientName} (${defaultLabel()}, pid ${process.pid})` } = options;
    const holdfast = createHoldfast({
      endpoints: client.endpoints,
      // With --timeout, the client keeps retrying until the timeout expires, even if no node is listening.
      timeoutMs: options.hasExplicitTimeout ? options.timeout : undefined,
      label: label.slice(0, 256),
      ttlMs: options.ttl,
    });
    return new Agents({
      holdfast,
      resolver,
      read: async <View extends object>(path: string) => (await getView<View>(client, path)).body,
      explain,
      lost: (losses) => {
        logLoss(formatLostLocks(losses));
        server.notifyLoss(losses);
      },
      maxHoldMs: options.maxHold,
    });
  };
  const server = new McpServer({
    version: version(),
    write: (line) => void process.stdout.write(line),
    agentOf: (name, clientName) => {
      agents ??= start(clientName);
      return agents.of(name);
    },
  });
  if (process.stdin.isTTY)
    output.note(
      "terminal",
      "this MCP server is meant to be started by an MCP client: see docs/guides/coding-agents.md. Press Ctrl-C to exit.",
    );
  output.note("ready", `locks for ${resolver.root} use the prefix ${resolver.prefix}/`);
  const ended = new Promise<void>((end) => {
    process.stdin.setEncoding("utf8").on("data", (text: string) => server.rpc.receive(text));
    process.stdin.on("end", end).on("close", end).on("error", end);
  });
  const stopped = new Promise<void>((end) => stop.signal.addEventListener("abort", () => end()));
  const finished = ended.then(async () => {
    void agents?.stopWaiting();
    await Promise.race([server.rpc.settled(), sleep(drainTimeoutMs)]);
  });
  await Promise.race([finished, stopped, parentExit()]);
  server.rpc.abort();
  await Promise.race([agents?.close(), sleep(closeTimeoutMs)]);
  return stop.signal.aborted ? (stop.signal.reason as StopReason).exitCode : 0;
}

/**
 * Resolves when this process is reparented. EOF on stdin is not enough: another child of a killed agent may
 * keep the pipe open.
 */
function parentExit(): Promise<void> {
  const parent = process.ppid;
  return new Promise((resolve) => {
    setInterval(() => process.ppid !== parent && resolve(), parentPollMs).unref();
  });
}
