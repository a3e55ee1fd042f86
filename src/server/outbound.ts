/**
 * GET requests to services outside the cluster, such as a JWT issuer. Honors `https_proxy` and `no_proxy`,
 * retries transient failures, follows no redirects, and bounds the response's size. Errors never quote a body
 * or a proxy's credentials.
 */
import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getSecure, type RequestOptions } from "node:https";
import { addAbortSignal, type Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { checkServerIdentity, TLSSocket } from "node:tls";
import { getProxyForUrl } from "proxy-from-env";
import { errorMessageOf } from "../base/error-message.ts";

export interface OutboundOptions {
  readonly headers: Readonly<Record<string, string>>;
  /** Replaces the system's CAs. */
  readonly ca?: string | undefined;
  /** Bounds the time of all attempts together. */
  readonly signal: AbortSignal;
  readonly attemptsMax?: number;
}

/** A failure that a retry would repeat. */
class PermanentError extends Error {}

const documentBytesMax = 262_144;
const attemptMs = 15_000;
const proxyHeadStartMs = 500;
const pauseMsMax = 4_000;

export async function getJson(url: URL, options: OutboundOptions): Promise<unknown> {
  const { signal, attemptsMax = Infinity } = options;
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt(url, options);
    } catch (error) {
      if (error instanceof PermanentError || attempts >= attemptsMax) throw error;
      await sleep(Math.min(pauseMsMax, 100 * 2 ** attempts), undefined, { signal }).catch(() => {
        throw error;
      });
    }
  }
}

async function attempt(url: URL, options: OutboundOptions): Promise<unknown> {
  const ended = new AbortController();
  const timer = setTimeout(() => ended.abort(), attemptMs);
  const bounded = { ...options, signal: AbortSignal.any([options.signal, ended.signal]) };
  try {
    const proxy = proxyFor(url);
    return await (proxy === undefined ? request(url, bounded) : requestEitherWay(url, bounded, proxy));
  } finally {
    clearTimeout(timer);
    ended.abort();
  }
}

function proxyFor(url: URL): string | undefined {
  // A proxy could read the bearer token of a plain request.
  const proxy = url.protocol === "https:" ? getProxyForUrl(url.href) : "";
  if (proxy === "") return undefined;
  // The library completes `proxy:3128` with https://, but curl and most other tools assume http://.
  const completed = Object.values(process.env).includes(proxy) ? proxy : proxy.replace(/^https:/, "http:");
  // curl accepts a bare percent sign in a password, but the agent would fail to decode it.
  return completed.replace(/%(?![0-9a-f]{2})/gi, "%25");
}

/**
 * Also connects directly if the proxy fails or is slow. A host's proxy often cannot reach internal services,
 * and `no_proxy` often omits them.
 */
async function requestEitherWay(url: URL, options: OutboundOptions, proxy: string): Promise<unknown> {
  const { HttpsProxyAgent } = await import("https-proxy-agent");
  const { signal } = options;
  const proxied = (async () => request(url, options, new HttpsProxyAgent(proxy, { signal })))();
  const direct = Promise.race([proxied, sleep(proxyHeadStartMs, undefined, { signal })])
    .catch(() => undefined)
    .then((document) => document ?? request(url, options));
  return Promise.any([proxied, direct]).catch(({ errors }: AggregateError) => {
    const [viaProxy, directly] = errors.map(errorMessageOf);
    const text = `${viaProxy} through the proxy, and ${directly} without it`;
    throw errors.every((one) => one instanceof PermanentError) ? new PermanentError(text) : new Error(text);
  });
}

async function request(
  url: URL,
  { headers, ca, signal }: OutboundOptions,
  agent: RequestOptions["agent"] = false,
): Promise<unknown> {
  const options: RequestOptions = {
    ca,
    signal,
    agent,
    headers: { "user-agent": "holdfast", ...headers },
    // In a tunnel to an IP address, Node.js would check the certificate against the proxy's host name.
    checkServerIdentity: (_, certificate) =>
      checkServerIdentity(url.hostname.replace(/^\[|\]$/g, ""), certificate),
  };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (url.protocol === "http:" ? getPlain : getSecure)(url, options, resolve)
        .on("error", reject)
        .on("close", () => reject(new Error("no response")));
    });
    const { statusCode: status = 0 } = response;
    // If no tunnel opens, the agent passes the proxy's own bytes on as the response. They could forge signing keys.
    const isAuthentic = url.protocol === "http:" || response.socket instanceof TLSSocket;
    if (status === 200 && isAuthentic) return await readJson(response, signal);
    response.destroy();
    if (status === 200) throw new PermanentError("a response without TLS");
    const isTransient = status >= 500 || status === 408 || status === 429;
    throw isTransient ? new Error(`status ${status}`) : new PermanentError(`status ${status}`);
  } catch (error) {
    throw signal.aborted ? new Error("timed out", { cause: error }) : error;
  }
}

export async function readJson(stream: Readable, signal: AbortSignal): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of addAbortSignal(signal, stream) as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > documentBytesMax) throw new PermanentError(`the document exceeds ${documentBytesMax} bytes`);
    chunks.push(chunk);
  }
  try {
    return JSON.parse(new TextDecoder().decode(Buffer.concat(chunks)));
  } catch {
    // The parser's own message quotes the input, which may be a secret.
    throw new PermanentError("the document is not JSON");
  }
}
