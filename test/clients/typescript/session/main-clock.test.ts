import { describe, expect, it } from "vitest";
import { MainClock } from "../../../../src/clients/typescript/session/main-clock.ts";

const reading = (atMs: number, originMs = 0, wallStepMs = 0) => ({
  monotonicMs: atMs - originMs,
  wallMs: 1e12 + atMs + wallStepMs,
});

describe("the renewal thread's estimate of the main thread's clock", () => {
  it("is exact if the threads share their origin, however slowly the thread starts", () => {
    const clock = new MainClock();

    clock.calibrate(reading(60_000), reading(63_000));

    expect(clock.translate(reading(70_000)).monotonicMs).toBe(70_000);
  });

  it.each([0, 9_000, -9_000])(
    "otherwise lags by the quickest message, if the wall clock steps by %i ms",
    (stepMs) => {
      const clock = new MainClock();

      for (const delayMs of [300, 2, 4_000])
        clock.calibrate(reading(60_000), reading(60_000 + delayMs, 59_000, stepMs));

      expect(clock.translate(reading(70_000, 59_000)).monotonicMs).toBe(69_998);
    },
  );
});
