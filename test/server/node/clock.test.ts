/** Tests the cluster clock (Guarantees rule 2). */
import { expect, it } from "vitest";
import { createClusterClock } from "../../../src/server/node/clock.ts";

const stamp = (
  clock: ReturnType<typeof createClusterClock>,
  monotonicMs: number,
  mayRun = true,
  lastStampMs = 0,
) => clock.stamp({ monotonicMs, lastStampMs, mayRun });

it("the cluster clock continues from the last entry's timestamp, in whole milliseconds", () => {
  const clock = createClusterClock({ stepMaxMs: 100, lastStampMs: 5_000, monotonicMs: 1_000.25 });

  expect([stamp(clock, 1_050.5), stamp(clock, 1_051), stamp(clock, 1_051.5)]).toEqual([5_050, 5_050, 5_051]);
});

it("the cluster clock advances at most two ticks between readings and discards the excess", () => {
  const clock = createClusterClock({ stepMaxMs: 100, lastStampMs: 0, monotonicMs: 0 });

  expect([stamp(clock, 60_000), stamp(clock, 60_010)]).toEqual([100, 110]);
});

it("the cluster clock pauses without a quorum and does not catch up afterwards", () => {
  const clock = createClusterClock({ stepMaxMs: 100, lastStampMs: 0, monotonicMs: 0 });

  expect([stamp(clock, 50, false), stamp(clock, 60)]).toEqual([0, 10]);
});

it("the cluster clock never falls below the last entry's timestamp", () => {
  const clock = createClusterClock({ stepMaxMs: 100, lastStampMs: 0, monotonicMs: 0 });

  expect(stamp(clock, 1, true, 700)).toBe(700);
});
