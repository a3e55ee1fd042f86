import { describe, expect, it } from "vitest";
import { rateOf, windowRatesOf } from "./rates.ts";

/** 100 calls per second for five seconds, 20 for the next five, and then none. */
const totals = [
  { atMs: 1_000, completed: 40 },
  { atMs: 6_000, completed: 540 },
  { atMs: 11_000, completed: 640 },
  { atMs: 16_000, completed: 640 },
];

describe("the rate of completed calls", () => {
  it("is interpolated between reports", () => {
    expect(rateOf(totals, 5_000, 7_000)).toBe(60);
  });

  it("counts no calls before the first report or after the last", () => {
    expect([rateOf(totals, 0, 1_000), rateOf(totals.slice(0, 2), 6_000, 9_000), rateOf([], 0, 1)]).toEqual([
      0, 0, 0,
    ]);
  });

  it.each([
    ["whole windows", 16_000, [100, 20, 0]],
    ["a last window that overlaps", 13_500, [100, 20, 10]],
    ["less than one window", 3_000, [100]],
  ])("is reported for %s", (_title, toMs, expected) => {
    expect(windowRatesOf(totals, 1_000, toMs)).toEqual(expected);
  });
});
