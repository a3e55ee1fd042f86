/**
 * HTTP transport for the client and the CLI. It avoids `fetch` because of startup cost, which dominates the
 * few requests of a CLI command. On Node.js 20, the first use of `fetch` takes 0.28 s of CPU time, compared
 * with 0.03 s for this module.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import {
  caFor,
  recordTokenResult,
  reloadCa,
  reloadToken,
  type TokenSource,
  tokenFor,
} from "./credentials.ts";
import { createDial } from "./dialing.ts";
import type { Handshake } from "./handshakes.ts";
import { type ClientHttpRequest, type ClientHttpResponse, type HttpFailure, slowMs } from "./http-types.ts";
import { closeExpired, idleConnections, plainPool, recordUse, securedPool } from "./pools.ts";
import { setImmediate, setTimeout } from "./timers.ts";

/** Aborting `signal` aborts the request and closes its connection. */
type OpenOptions = ClientHttpRequest & {
  readonly signal?: AbortSignal | undefined;
  /** The CA that signs the nodes' certificates, as PEM data or a file path. Default: HOLDFAST_CA. */
  readonly ca?: string | undefined;
  /** Default: HOLDFAST_TOKEN, or else the contents of the file at HOLDFAST_TOKEN_FILE. */
  readonly token?: string | TokenSource | undefined;
  /** If true, no token is sent. */
  readonly isAnonymous?: boolean;
};

/**
 * Sends a request and resolves once the status and headers have arrived. The caller must consume or destroy
 * the body. Does not follow redirects.
 */
export async function open(
  url: string,
  {
    method = "GET",
    headers = {},
    body,
    signal,
    ca,
    token: given,
    isAnonymous,
    leaseLeftMs,
    isIdle,
    unreached,
    ending = {},
  }: OpenOptions = {},
): Promise<IncomingMessage> {
  const isSecure = url.startsWith("https:");
  let outgoing: ClientRequest | undefined;
  let endSlowTurn = (): void => undefined;
  let hasResponse = false;
  ending.detach = () => {
    isIdle = true;
    if (outgoing === undefined) {
      ending.end?.();
      endSlowTurn();
    } else if (!hasResponse) outgoing.socket?.unref();
  };
  await Promise.all([isSecure && reloadCa(ca), reloadToken(given)]);
  const pool = isSecure ? await securedPool(url, caFor(ca)) : plainPool(url);
  endSlowTurn = () => pool.handshakes?.endSlowTurn();
  signal?.throwIfAborted();
  const token = isAnonymous === true ? undefined : tokenFor(given);
  // Without this header, Node.js would send the body of a DELETE request without a Content-Length.
  const length = body === undefined ? {} : { "content-length": Buffer.byteLength(body) };
  const allHeaders = {
    ...(token === undefined ? undefined : { "holdfast-token": token }),
    ...headers,
    ...length,
  };
  return new Promise((resolve, reject) => {
    const dial = createDial(url, leaseLeftMs !== undefined);
    let isSent = false;
    // If the client tried several addresses and all of them failed, the error has a code but no message.
    const fail = ({ message, code = "" }: NodeJS.ErrnoException): void => {
      reject(Object.assign(new Error(message || code), { code, isSent }) satisfies HttpFailure);
      outgoing?.destroy();
      pool.handshakes?.remove(handshake);
    };
    const abort = (): void => fail(new Error("aborted"));
    const connected = (): void => {
      isSent = true;
      pool.handshakes?.remove(handshake);
    };
    const start = (): void => {
      try {
        outgoing = pool.request(url, { method, headers: allHeaders, agent: pool.agent, ...dial.options });
      } catch (error) {
        return fail(error as Error);
      }
      outgoing.once("socket", (socket) => {
        // Deno resends a request whose reused connection broke, which would hide that a node may have applied it.
        outgoing?.once("socket", () =>
          fail(Object.assign(new Error("socket hang up"), { code: "ECONNRESET" })),
        );
        if (isIdle === true) socket.unref();
        dial.watch(socket);
        recordUse(socket);
        if (!socket.connecting) return connected();
        socket.once(isSecure ? "secureConnect" : "connect", connected);
        if (unreached !== undefined) watchConnect(socket, unreached);
      });
      outgoing.once("response", (message) => {
        hasResponse = true;
        connected();
        resolve(message);
      });
      outgoing.once("close", () => {
        signal?.removeEventListener("abort", abort);
        // For some responses, such as status 101, this is the only event that Node.js emits.
        if (!hasResponse) fail(new Error("the connection closed before a response arrived"));
      });
      outgoing.on("error", fail);
      outgoing.end(body);
    };
    const handshake: Handshake = { canReuse: true, start };
    ending.demote = () => {
      dial.demote();
      if (outgoing !== undefined) pool.handshakes?.remove(handshake);
    };
    signal?.addEventListener("abort", abort, { once: true });
    closeExpired(pool);
    if (pool.handshakes === undefined || leaseLeftMs !== undefined || idleConnections(pool).length > 0)
      start();
    else pool.handshakes.add(handshake);
  });
}

/** Calls `unreached` if the TCP connection is slow to open. After a stall, its completion is processed first. */
export function watchConnect(socket: Socket, unreached: () => void): void {
  setTimeout(() => setImmediate(() => socket.connecting && unreached()), slowMs).unref();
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
  await reloadToken(given);
  const token = isAnonymous === true ? undefined : tokenFor(given);
  const response = await readResponse(await open(url, { ...options, signal, token: token ?? given }));
  return recordTokenResult(given, token, response);
}

export async function readResponse(message: IncomingMessage): Promise<ClientHttpResponse> {
  let text = "";
  for await (const part of message.setEncoding("utf8")) text += part;
  return { status: message.statusCode ?? 0, headers: message.headers, text };
}
