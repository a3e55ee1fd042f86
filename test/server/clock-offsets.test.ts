import { expect, it } from "vitest";
import { ClockOffsets } from "../../src/server/clock-offsets.ts";

it.each<[string, number[][], boolean]>([
  [
    "both peers differ",
    [
      [9, 9],
      [-9, -9],
    ],
    true,
  ],
  [
    "one of two peers differs",
    [
      [9, 9],
      [0, 0],
    ],
    false,
  ],
  ["the offset is small", [[4, 4]], false],
  ["one reading was delayed", [[0, -9]], false],
  ["the clock was corrected", [[9, 9, 0]], false],
])("a clock offset is reported or not if %s, until the readings expire", (_, peers, isReported) => {
  let nowMs = 0;
  const offsets = new ClockOffsets({ wallMs: () => 0, monotonicMs: () => nowMs });

  for (const [i, readings] of peers.entries())
    for (const seconds of readings) offsets.handleReading(`n${i}`, 1_000 * seconds);

  expect(offsets.problems()).toEqual(isReported ? ["clock-offset"] : []);
  nowMs += 60_000;
  expect(offsets.problems()).toEqual([]);
});

it("a member's clock advances from its last reading, until that expires", () => {
  let nowMs = 0;
  const offsets = new ClockOffsets({ wallMs: () => 0, monotonicMs: () => nowMs });
  offsets.handleReading("n2", 70_000);

  nowMs += 1_500;
  expect([offsets.wallMsOf("n2"), offsets.wallMsOf("n3")]).toEqual([71_500, undefined]);
  nowMs += 60_000;
  expect(offsets.wallMsOf("n2")).toBeUndefined();
});
