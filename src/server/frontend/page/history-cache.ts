/**
 * Keeps history requests from slowing down the page, or the node. The page refreshes every second, and
 * searching a full journal for a rarely used name takes a good part of that. A slow request therefore
 * continues in the background, and its response is reused for a while.
 */
import type { GetResponse, HttpGet } from "./load.ts";

interface Entry {
  /** The latest response, which a refresh uses if the next one is late. */
  response: GetResponse;
  /** The response is reused until this time. Infinity while a request is in flight. */
  untilMs: number;
  request: AbortController | undefined;
}

/** A faster response is not reused, so that a small history is always current. */
const slowMs = 200;
/** A response is reused for this many times as long as it took. */
const reuseFactor = 20;
const reuseMsMax = 10_000;
/** How long a refresh waits for history. */
const waitMs = 1_000;
const timeoutMs = 30_000;
/** One location needs up to three requests. */
const entriesMax = 3;
const noResponse: GetResponse = { status: 0, body: undefined };

export class HistoryCache {
  readonly #createGet: (signal: AbortSignal) => HttpGet;
  /** By path. The most recently used entry is last. */
  readonly #entries = new Map<string, Entry>();
  /** True if a response was reused or late, so that the page must refresh even without a new change. */
  isBehind = false;

  constructor(createGet: (signal: AbortSignal) => HttpGet) {
    this.#createGet = createGet;
  }

  /** Returns a `get` for one refresh, which sends history requests through the cache. */
  wrap(get: HttpGet): HttpGet {
    this.isBehind = false;
    return (path) => (path.startsWith("v1/history") ? this.#get(path) : get(path));
  }

  /** Call when the token changes. */
  clear(): void {
    this.#keepLast(0);
  }

  async #get(path: string): Promise<GetResponse> {
    const entry = this.#entries.get(path) ?? { response: noResponse, untilMs: 0, request: undefined };
    this.#entries.delete(path);
    this.#entries.set(path, entry);
    this.#keepLast(entriesMax);
    const isDue = entry.untilMs <= performance.now();
    const isCurrent = isDue && (await Promise.race([this.#load(path, entry), lateAfter(waitMs)]));
    if (!isCurrent) this.isBehind = true;
    return entry.response;
  }

  async #load(path: string, entry: Entry): Promise<true> {
    const request = new AbortController();
    const limit = setTimeout(() => request.abort(), timeoutMs);
    const startedMs = performance.now();
    entry.request = request;
    entry.untilMs = Infinity;
    entry.response = await this.#createGet(request.signal)(path).catch(() => noResponse);
    clearTimeout(limit);
    const tookMs = performance.now() - startedMs;
    entry.untilMs = tookMs < slowMs ? 0 : performance.now() + Math.min(tookMs * reuseFactor, reuseMsMax);
    return true;
  }

  #keepLast(count: number): void {
    for (const [path, { request }] of this.#entries) {
      if (this.#entries.size <= count) return;
      request?.abort();
      this.#entries.delete(path);
    }
  }
}

function lateAfter(ms: number): Promise<false> {
  return new Promise((resolve) => setTimeout(resolve, ms, false));
}
