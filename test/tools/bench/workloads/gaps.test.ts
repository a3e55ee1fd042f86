import { describe, expect, it } from "vitest";
import { gapsOf, hasRecovered, longestGap } from "./gaps.ts";

describe("failover gaps in the comparison benchmark", () => {
  const round = { faultMs: 100, endedMs: 1_000, boundMs: 900 };

  it("are reported for all clients combined, the median client and the slowest client", () => {
    const times = [
      [90, 400, 600, 800, 990],
      [95, 500, 700, 990],
      [80, 101, 900, 950, 990],
    ];

    expect(gapsOf(times, round)).toEqual({
      "no grant (ms)": 299,
      "median client (ms)": 405,
      "slowest client (ms)": 799,
      "unrecovered clients": 0,
    });
  });

  it("last until the end of the measurement for a client that never recovers", () => {
    const times = [
      [90, 400, 600, 800],
      [90, 500],
    ];

    expect(gapsOf(times, round)).toMatchObject({ "slowest client (ms)": 900, "unrecovered clients": 1 });
    expect(gapsOf([[50]], round)["no grant (ms)"]).toBe(900);
  });

  it("are not ended by a grant that was already in flight when the fault occurred", () => {
    expect(hasRecovered([], 100)).toBe(false);
    expect(hasRecovered([80, 90, 101], 100)).toBe(false);
    expect(hasRecovered([90, 101, 400, 410], 100)).toBe(true);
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
