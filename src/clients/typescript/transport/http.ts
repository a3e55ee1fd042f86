/**
 * HTTP transport for the client and the CLI. It avoids `fetch` because of startup cost, which dominates the
 * few requests of a CLI command. On Node.js 20, the first use of `fetch` takes 0.28 s of CPU time, compared
 * with 0.03 s for this module.
 */
import { Agent, type IncomingMessage, request } from "node:http";
import { caFor, recordTokenResult, type TokenSource, tokenFor } from "./credentials.ts";
import type { ClientHttpRequest, ClientHttpResponse, HttpFailure } from "./http-types.ts";
import { lookup } from "./lookup.ts";

/** Aborting `signal` aborts the request and closes its connection. */
type OpenOptions = Omit<ClientHttpRequest, "ending"> & {
  readonly signal?: AbortSignal | undefined;
  /** The CA that signs the nodes' certificates, as PEM data or a file path. Default: HOLDFAST_CA. */
  readonly ca?: string | undefined;
  /** Default: HOLDFAST_TOKEN, or else the contents of the file at HOLDFAST_TOKEN_FILE. */
  readonly token?: string | TokenSource | undefined;
};

interface Protocol {
  readonly request: typeof request;
  readonly agent: Agent;
}

/**
 * Each in-flight request has its own connection. Idle connections are kept for a minute, or for the server's
 * keep-alive timeout, and do not keep the process alive.
 */
const agentOptions = { keepAlive: true, timeout: 60_000, lookup };
const plain: Protocol = { request, agent: new Agent(agentOptions) };
/** HTTPS agents by CA. The key "" stands for Node.js's default CAs. */
const secured = new Map<string, Promise<Protocol>>();

function securedBy(ca = ""): Promise<Protocol> {
  const protocol = secured.get(ca) ?? loadSecured(ca);
  secured.set(ca, protocol);
  return protocol;
}

/**
 * Loads `node:https` lazily. TLS session resumption is disabled, because a resumed session gives weaker
 * authentication (docs/operations/security.md).
 */
async function loadSecured(ca: string): Promise<Protocol> {
  const https = await import("node:https");
  const trust = ca === "" ? {} : { ca };
  return {
    request: https.request,
    agent: new https.Agent({ ...agentOptions, ...trust, maxCachedSessions: 0 }),
  };
}

/**
 * Sends a request and resolves once the status and headers have arrived. The caller must consume or destroy
 * the body. Does not follow redirects.
 */
export async function open(
  url: string,
  { method = "GET", headers = {}, body, signal, ca, token: given, isAnonymous }: OpenOptions = {},
): Promise<IncomingMessage> {
  const isSecure = url.startsWith("https:");
  const protocol = isSecure ? await securedBy(caFor(ca)) : plain;
  signal?.throwIfAborted();
  const token = isAnonymous === true ? undefined : tokenFor(given);
  // Without this header, Node.js would send the body of a DELETE request without a Content-Length.
  const length = body === undefined ? {} : { "content-length": Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const outgoing = protocol.request(url, {
      method,
      headers: { ...(token === undefined ? undefined : { "holdfast-token": token }), ...headers, ...length },
      agent: protocol.agent,
    });
    let isSent = false;
    outgoing.once("socket", (socket) => {
      if (socket.connecting) socket.once(isSecure ? "secureConnect" : "connect", () => (isSent = true));
      else isSent = true;
    });
    // If the client tried several addresses and all of them failed, the error has a code but no message.
    const fail = ({ message, code = "" }: NodeJS.ErrnoException): void =>
      reject(Object.assign(new Error(message || code), { code, isSent }) satisfies HttpFailure);
    const abort = (): void => {
      fail(new Error("aborted"));
      outgoing.destroy();
    };
    signal?.addEventListener("abort", abort, { once: true });
    let hasResponse = false;
    outgoing.once("response", (message) => {
      hasResponse = true;
      resolve(message);
    });
    outgoing.once("close", () => {
      signal?.removeEventListener("abort", abort);
      // For some responses, such as status 101, this is the only event that Node.js emits.
      if (!hasResponse) fail(new Error("the connection closed before a response arrived"));
    });
    outgoing.on("error", fail);
    outgoing.end(body);
  });
}

/** Sends a request and reads the complete response. */
export async function exchange(
  url: string,
  options: ClientHttpRequest & OpenOptions = {},
): Promise<ClientHttpResponse> {
  const { ending, token: given, isAnonymous } = options;
  let { signal } = options;
  if (ending !== undefined) {
    const controller = new AbortController();
    ending.end = () => controller.abort();
    signal = controller.signal;
  }
  const token = isAnonymous === true ? undefined : tokenFor(given);
  const response = await readResponse(await open(url, { ...options, signal, token: token ?? given }));
  return recordTokenResult(given, token, response);
}

export async function readResponse(message: IncomingMessage): Promise<ClientHttpResponse> {
  let text = "";
  for await (const part of message.setEncoding("utf8")) text += part;
  return { status: message.statusCode ?? 0, headers: message.headers, text };
}
