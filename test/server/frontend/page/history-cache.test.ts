import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { HistoryCache } from "../../../../src/server/frontend/page/history-cache.ts";
import type { HttpGet } from "../../../../src/server/frontend/page/load.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

/** The node takes `tookMs` for each request, and responds with the request's number. */
function cacheOf(tookMs: number) {
  const signals: AbortSignal[] = [];
  const createGet =
    (signal: AbortSignal): HttpGet =>
    () => {
      const body = signals.push(signal);
      return new Promise((resolve) => setTimeout(resolve, tookMs, { status: 200, body }));
    };
  const cache = new HistoryCache(createGet);
  /** Takes one second. */
  const refresh = async (query = "name=a"): Promise<unknown> => {
    const response = cache.wrap(() => Promise.reject())(`v1/history?${query}`);
    await vi.advanceTimersByTimeAsync(1_000);
    return (await response).body;
  };
  return { cache, signals, refresh };
}

describe("the page's history cache", () => {
  it("does not reuse a fast response", async () => {
    const { cache, refresh } = cacheOf(10);

    expect([await refresh(), await refresh(), cache.isBehind]).toEqual([1, 2, false]);
  });

  it("does not hold up a refresh for a slow response, and reuses it for a while", async () => {
    const { cache, refresh } = cacheOf(1_500);
    const bodies: unknown[] = [];

    for (let i = 0; i < 15; i++) bodies.push(await refresh());

    expect(bodies).toEqual([undefined, undefined, ...Array(12).fill(1), 2]);
    expect(cache.isBehind).toBe(true);
  });

  it("cancels the requests of earlier searches, and those of an earlier token", async () => {
    const { cache, signals, refresh } = cacheOf(20_000);
    for (const prefix of ["a", "ab", "abc", "abcd"]) await refresh(`prefix=${prefix}`);
    const before = signals.map(({ aborted }) => aborted);

    cache.clear();

    expect([before, signals.map(({ aborted }) => aborted)]).toEqual([
      [true, false, false, false],
      [true, true, true, true],
    ]);
  });
});
