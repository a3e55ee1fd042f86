/**
 * The HTTP server of the OpenTofu bridge. It has no TLS, so it must listen only on loopback. It rejects requests
 * from web pages, and those without the password, before it reads their body.
 */
import { createServer, type IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";
import { encodeLockName } from "../../api/names.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Requests } from "../../clients/typescript/routing/index.ts";
import { expectView, HoldfastError } from "../../clients/typescript/values/index.ts";
import { createLimitedLog } from "../common/limited-log.ts";
import { type Bridge, createReadinessCheck, type Metric } from "../common/monitor.ts";
import { Backend, type BackendResponse } from "./backend.ts";
import { BackendError, lockNameOf, parseOperation } from "./operation.ts";
import type { Password } from "./password.ts";
import { StateFolder } from "./state-folder.ts";

export interface OpenTofuBridgeOptions {
  /** Holds the states. */
  readonly directory: string;
  readonly password: Password;
  readonly requests: Requests;
  /** How long a request to the cluster is retried. */
  readonly timeoutMs: number;
  /** Receives one line for each rejected or failed request, at a limited rate. */
  log(line: string): void;
}

const bodyBytesMax = 100_000_000;
const inFlightBytesMax = 4 * bodyBytesMax;
const connectionsMax = 256;

export function createOpenTofuBridge(options: OpenTofuBridgeOptions): Bridge {
  const { directory, password, log: logLine, ...cluster } = options;
  const log = createLimitedLog(logLine);
  const counts = { requests: 0, rejections: 0, failures: 0 };
  const backend = new Backend({ folder: new StateFolder(directory), ...cluster });
  let inFlightBytes = 0;
  const handle = async (request: IncomingMessage): Promise<BackendResponse> => {
    const bytes = checkHeaders(request, password);
    if (inFlightBytes + bytes > inFlightBytesMax)
      throw new BackendError(503, "Too many uploads are in flight.");
    inFlightBytes += bytes;
    try {
      const { method = "", url = "" } = request;
      const [md5] = request.headersDistinct["content-md5"] ?? [];
      return await backend.execute(parseOperation({ method, url, md5, body: await buffer(request) }));
    } finally {
      inFlightBytes -= bytes;
    }
  };
  const server = createServer(async (request, response) => {
    counts.requests++;
    const { status, body } = await handle(request).catch((error: unknown): BackendResponse => {
      const { status: failed, message, holder } = rejectionOf(error);
      counts[failed < 500 ? "rejections" : "failures"]++;
      log(`${request.method} ${request.url}: ${failed} ${message}`);
      return { status: failed, body: JSON.stringify({ ...holder, Info: message }) };
    });
    if (status === 401) response.setHeader("www-authenticate", 'Basic realm="holdfast"');
    response.writeHead(status).end(body);
  });
  server.maxConnections = connectionsMax;
  // Any lock will do, if the bridge's token may read it.
  const probe = { method: "GET", path: `/v1/locks/${encodeLockName(lockNameOf("readyz"))}` } as const;
  const readiness = createReadinessCheck(async () => expectView(await cluster.requests.request(probe)));
  const metrics = (): readonly Metric[] => [
    { name: "requests_total", help: "Requests received.", value: counts.requests },
    {
      name: "rejections_total",
      help: "Requests rejected with a 4xx status, including lock conflicts.",
      value: counts.rejections,
    },
    { name: "failures_total", help: "Requests that failed with a 5xx status.", value: counts.failures },
    { name: "upload_bytes", help: "Announced size of the requests in flight.", value: inFlightBytes },
  ];
  return { server, readiness, metrics };
}

/** Returns the length of the body. */
function checkHeaders({ headers }: IncomingMessage, password: Password): number {
  // A web page can send requests to loopback, and can point its own host name there.
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(headers.host ?? ""))
    throw new BackendError(421, "The Host header must be 127.0.0.1 or localhost.");
  if (headers.origin !== undefined) throw new BackendError(403, "Requests from web pages are not allowed.");
  if (!password.accepts(headers.authorization))
    throw new BackendError(401, `The password is missing or wrong. Run: ${password.exportCommand}`);
  if (headers["transfer-encoding"] !== undefined) throw new BackendError(411, "Content-Length is required.");
  const bytes = Number(headers["content-length"] ?? 0);
  if (bytes > bodyBytesMax) throw new BackendError(413, `A state must be at most ${bodyBytesMax} bytes.`);
  return bytes;
}

function rejectionOf(error: unknown): BackendError {
  if (error instanceof BackendError) return error;
  return new BackendError(error instanceof HoldfastError ? error.statusCode : 500, errorMessageOf(error));
}
