/**
 * Checks that a window's longest event loop pause excludes pauses from before the window. This must hold
 * regardless of when the metrics were scraped. Uses a fake clock.
 */
import { afterEach, expect, it, vi } from "vitest";
import { createMetrics } from "../../../src/server/metrics/metrics.ts";
import { parseMaxEventLoopDelay, resetEventLoopDelay } from "./event-loop-delay.ts";

afterEach(() => vi.restoreAllMocks());

let nowMs = 0;
const wait = async (ms: number): Promise<void> => {
  nowMs += ms;
};

/** Creates a node's real metrics on the fake clock. */
function node() {
  nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const metrics = createMetrics({ version: "1.2.3", readGauges: () => undefined });
  const scrape = async (): Promise<number> =>
    Math.round(parseMaxEventLoopDelay(await metrics.text()) ?? Number.NaN);
  /** Simulates an event loop pause of `lateMs`. */
  const turn = (lateMs: number): void => metrics.recordTick({ lateMs, isLate: false });
  /**
   * Simulates a window of `seconds` with a longest pause of `longestMs`. Returns the pause reported for that
   * window.
   */
  const windowOf = async (longestMs: number, seconds = 40): Promise<number> => {
    await resetEventLoopDelay(scrape, wait);
    turn(longestMs);
    await wait(seconds * 1_000);
    return scrape();
  };
  return { ask: scrape, turn, windowOf, close: () => metrics.close() };
}

it.each([0, 1, 20, 40, 100])(
  "a benchmark window ignores an earlier event loop pause if metrics were scraped %i s before the pause",
  async (secondsBefore) => {
    const { ask: scrape, turn, windowOf, close } = node();
    await wait(100_000);
    await scrape();
    await wait(secondsBefore * 1_000);
    turn(1500);

    expect(await windowOf(200)).toBeCloseTo(200);
    close();
  },
);

it("a benchmark window ignores an earlier event loop pause if metrics were scraped again after the pause", async () => {
  const { ask: scrape, turn, windowOf, close } = node();
  await wait(100_000);
  await scrape();
  turn(1500);
  await wait(5_000);
  await scrape();

  expect(await windowOf(200)).toBeCloseTo(200);
  close();
});

it.each([5, 29, 32, 60])(
  "consecutive benchmark windows of %i s each report their own longest event loop pause",
  async (seconds) => {
    const { windowOf, close } = node();
    const found: number[] = [];
    for (const longest of [1500, 200, 900, 100]) found.push(await windowOf(longest, seconds));

    expect(found.map((ms) => Math.round(ms))).toEqual([1_500, 200, 900, 100]);
    close();
  },
);

it.each([1, 20, 40, 100])(
  "an event loop pause in a %i s gap between two benchmark windows counts toward neither window",
  async (seconds) => {
    const { turn, windowOf, close } = node();
    const found: number[] = [];
    for (const longest of [200, 100]) {
      turn(1500);
      await wait(seconds * 1_000);
      found.push(await windowOf(longest));
    }

    expect(found.map((ms) => Math.round(ms))).toEqual([200, 100]);
    close();
  },
);
