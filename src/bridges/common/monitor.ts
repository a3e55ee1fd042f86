/**
 * Serves a bridge's `/readyz` and `/metrics`. They have their own port, because the ZooKeeper port does not
 * speak HTTP, and every path of the OpenTofu port is the name of a state.
 */
import { createServer, type Server } from "node:http";
import type { Server as SocketServer } from "node:net";
import { errorMessageOf } from "../../base/error-message.ts";

export interface Metric {
  /** Without the prefix `holdfast_bridge_`. The name of a counter ends in `_total`. */
  readonly name: string;
  readonly help: string;
  readonly value: number;
}

/** Resolves with the reason why the bridge is not ready, or with undefined if it is. */
export type ReadinessCheck = () => Promise<string | undefined>;

export interface Bridge {
  /** Not listening yet. */
  readonly server: SocketServer;
  readonly readiness: ReadinessCheck;
  metrics(): readonly Metric[];
}

const readyMsMax = 3_000;
const connectionsMax = 64;

/** Returns a server that is not listening yet. */
export function createMonitor(bridge: Bridge): Server {
  const server = createServer(async ({ url = "" }, response) => {
    const respond = (status: number, text: string): void =>
      void response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(`${text}\n`);
    const [path] = url.split("?");
    if (path === "/metrics") return respond(200, bridge.metrics().map(formatMetric).join("\n"));
    if (path !== "/readyz") return respond(404, "Not found. Use /readyz or /metrics.");
    const problem = await bridge.readiness();
    respond(problem === undefined ? 200 : 503, problem ?? "ready");
  });
  server.maxConnections = connectionsMax;
  return server;
}

/** `probe` must send a request that needs a quorum. Concurrent checks share one probe. */
export function createReadinessCheck(probe: () => Promise<unknown>): ReadinessCheck {
  let check: Promise<string | undefined> | undefined;
  const run = (): Promise<string | undefined> =>
    new Promise((resolve) => {
      const timer = setTimeout(resolve, readyMsMax, `The cluster did not respond within ${readyMsMax} ms.`);
      void probe()
        .then(() => resolve(undefined))
        .catch((error: unknown) => resolve(errorMessageOf(error)))
        .finally(() => clearTimeout(timer));
    });
  return () => (check ??= run().finally(() => (check = undefined)));
}

function formatMetric({ name, help, value }: Metric): string {
  const [full, type] = [`holdfast_bridge_${name}`, name.endsWith("_total") ? "counter" : "gauge"];
  return `# HELP ${full} ${help}\n# TYPE ${full} ${type}\n${full} ${value}`;
}
