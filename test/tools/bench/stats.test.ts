import { describe, expect, it } from "vitest";
import { isSteady, pairedRatio, percentile } from "./stats.ts";

it("a percentile is a measured sample, by the nearest rank", () => {
  expect([0.5, 0.51, 0.99].map((share) => percentile([10, 9, 100, 1], share))).toEqual([9, 10, 100]);
  expect(() => percentile([], 0.5)).toThrow(RangeError);
});

it("a subject is steady after twelve windows, of which the last eight show no trend", () => {
  const windows = (length: number, step: number) => Array.from({ length }, (_, i) => 100 + step * i);

  expect([windows(11, 0), windows(12, 2), windows(12, -2)].map((each) => isSteady(each, 4))).not.toContain(
    true,
  );
  expect(isSteady([10, 20, 30, 40, ...windows(8, 1)], 4)).toBe(true);
});

describe("a paired ratio", () => {
  it("is unaffected by drift that both subjects share", () => {
    expect(pairedRatio([20, 40, 60], [10, 20, 30])).toEqual({ ratio: 2, margin: 0 });
  });

  it("has the margin of a t interval", () => {
    expect(pairedRatio([9, 10, 11], [10, 10, 10])?.margin).toBeCloseTo(0.248, 3);
  });

  it("is undefined for one round, a missing round or a zero divisor", () => {
    expect(pairedRatio([1], [1])).toBeUndefined();
    expect(pairedRatio([1, 2, 3], [1, 2])).toBeUndefined();
    expect(pairedRatio([1, 2], [0, 0])).toBeUndefined();
  });
});
