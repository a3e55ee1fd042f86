/**
 * Reuses history responses that were slow to produce. The page refreshes every second, and searching a full
 * journal for a rarely used name takes the node a good part of that.
 */
import type { HttpGet } from "./load.ts";

/** A response is reused for this many times as long as it took. */
const reuseFactor = 20;
const reuseMsMax = 10_000;
/** Faster responses are not cached, so that a small history is always current. */
const slowMs = 200;

export class HistoryCache {
  readonly #entries = new Map<
    string,
    { readonly response: Awaited<ReturnType<HttpGet>>; readonly untilMs: number }
  >();

  /** Returns a `get` that uses the cache for history requests. */
  wrap(get: HttpGet): HttpGet {
    return async (path) => {
      if (!path.startsWith("v1/history?")) return get(path);
      const startedMs = performance.now();
      for (const [key, { untilMs }] of this.#entries) if (untilMs <= startedMs) this.#entries.delete(key);
      const cached = this.#entries.get(path);
      if (cached !== undefined) return cached.response;
      const response = await get(path);
      const tookMs = performance.now() - startedMs;
      if (response.status === 200 && tookMs > slowMs)
        this.#entries.set(path, {
          response,
          untilMs: startedMs + Math.min(tookMs * reuseFactor, reuseMsMax),
        });
      return response;
    };
  }

  /** Call when the token changes. */
  clear(): void {
    this.#entries.clear();
  }

  /** True if a cached response may be out of date, so the page must refresh even without a new change. */
  get isInUse(): boolean {
    return this.#entries.size > 0;
  }
}
