/** Tests the benchmark's statistics. */
import { describe, expect, it } from "vitest";
import { distribution, longestGap, median, memoryByMinute, pairRows, percentile, ratios } from "./stats.ts";

describe("memory by minute", () => {
  const samples = (seconds: number) =>
    Array.from({ length: seconds }, (_, i) => ({ atMs: 5_000 + 1_000 * i, bytes: i }));

  it("has each minute's median and peak, and omits an incomplete minute", () => {
    expect(memoryByMinute(samples(150))).toEqual([
      { medianBytes: 29.5, peakBytes: 59 },
      { medianBytes: 89.5, peakBytes: 119 },
    ]);
    expect([0, 8, 120].map((seconds) => memoryByMinute(samples(seconds)).length)).toEqual([0, 0, 2]);
  });
});

describe("percentiles", () => {
  it("use the nearest-rank method, so each one is a measured sample", () => {
    const hundred = Array.from({ length: 100 }, (_, i) => i + 1);

    expect(percentile(hundred, 0.5)).toBe(50);
    expect(percentile(hundred, 0.99)).toBe(99);
    expect(percentile(hundred, 1)).toBe(100);
    expect(percentile([7], 0.5)).toBe(7);
    expect(percentile([1, 2], 0.5)).toBe(1);
    expect(percentile([1, 2], 0.51)).toBe(2);
  });

  it("cover every sample and sort numerically", () => {
    expect(distribution([10, 9, 100, 1])).toEqual({ count: 4, p50: 9, p99: 100, max: 100 });
  });

  it("throw for an empty sample instead of returning zero", () => {
    expect(() => distribution([])).toThrow(RangeError);
    expect(() => median([])).toThrow(RangeError);
  });

  it("compute the median of an even number of samples as the mean of the two middle values", () => {
    expect(median([4, 1, 3, 2])).toBe(2.5);
    expect(median([3, 1, 2])).toBe(2);
  });
});

describe("the longest gap between acquires in a failover benchmark", () => {
  it("ignores gaps that end before the fault", () => {
    const times = [0, 500, 600, 610, 900, 950];

    expect(longestGap(times, { after: 605, until: 1_000 })).toEqual({ from: 610, to: 900, ms: 290 });
  });

  it("starts at the last event before the fault", () => {
    expect(longestGap([90, 100, 400, 410], { after: 150, until: 420 })).toEqual({
      from: 100,
      to: 400,
      ms: 300,
    });
  });

  it("extends to the end of the window if no further event occurs", () => {
    expect(longestGap([10, 20, 30], { after: 25, until: 5_000 }).ms).toBe(4_970);
    expect(longestGap([10, 20], { after: 25, until: 5_000 })).toEqual({ from: 20, to: 5_000, ms: 4_980 });
  });

  it("starts at the fault if no event precedes it", () => {
    expect(longestGap([], { after: 25, until: 5_000 })).toEqual({ from: 25, to: 5_000, ms: 4_975 });
    expect(longestGap([4_000], { after: 25, until: 5_000 }).ms).toBe(3_975);
  });

  it("accepts events in any order, and clamps late events to the end of the window", () => {
    expect(longestGap([30, 10, 20, 99], { after: 15, until: 50 })).toEqual({ from: 30, to: 50, ms: 20 });
  });
});

describe("benchmark ratios", () => {
  const row = (clients: number, round: number, value: number) => ({ clients, round, value });

  it("compare windows that have the same client count and round", () => {
    const ours = [row(1, 1, 10), row(1, 2, 30), row(64, 1, 500)];
    const theirs = [row(64, 1, 100), row(1, 2, 10), row(1, 1, 5)];

    const values = ratios(
      pairRows(ours, theirs),
      ({ value }) => value,
      ({ value }) => value,
    );

    expect(values).toEqual([2, 3, 5]);
  });

  it("skip windows with no counterpart, a missing value or a zero divisor", () => {
    const pairs = pairRows([row(1, 1, 10), row(2, 1, 10), row(3, 1, 10)], [row(1, 1, 0), row(3, 1, 4)]);

    expect(pairs.length).toBe(2);
    expect(
      ratios(
        pairs,
        ({ value }) => value,
        ({ value }) => value,
      ),
    ).toEqual([2.5]);
    expect(
      ratios(
        pairs,
        () => undefined,
        ({ value }) => value,
      ),
    ).toEqual([]);
  });
});
