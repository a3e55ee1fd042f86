import { expect, test } from "vitest";
import { formatClockJump, isOverByJump, watchJumps } from "../../../src/cli/run/clock-jumps.ts";
import type { ClaimStatus } from "../../../src/clients/typescript/session/lease.ts";
import { createElapsedClock } from "../../../src/clients/typescript/transport/elapsed-clock.ts";
import { machineHost } from "../../../src/clients/typescript/transport/host.ts";

test("a clock jump is measured as how far the wall clock has run ahead of the monotonic clock since the lease was last valid", () => {
  const clocks = { monotonicMs: 5000, wallMs: 1_000_000 };
  const clock = createElapsedClock({ ...machineHost, readClocks: () => ({ ...clocks }) });
  const pass = (ranMs: number, setByMs = 0) => {
    clocks.monotonicMs += ranMs;
    clocks.wallMs += ranMs + setByMs;
  };
  const jumps = watchJumps(clock);

  pass(700);
  expect(jumps.jumpedMs()).toBe(0);
  pass(200, 60_000);
  expect(jumps.jumpedMs()).toBe(60_000);
  jumps.sawGood();
  pass(300, -60_000);
  expect(jumps.jumpedMs()).toBe(0);
  clock.stop();
});

test("a stall between two clock readings does not count as a jump", () => {
  let ms = 0;
  let reads = 0;
  const readClocks = () => {
    // Two readings initialize the clock; the next two are taken when the lease is seen to be valid.
    ms += ++reads === 4 ? 2000 : 10;
    return { monotonicMs: ms, wallMs: ms };
  };
  const clock = createElapsedClock({ ...machineHost, readClocks });

  expect(watchJumps(clock).jumpedMs()).toBeLessThanOrEqual(0);
  clock.stop();
});

test.each([
  ["yes if the deadline passed only because of the jump", "lapsed", 65_000, 60_000, true],
  ["no if the deadline would have passed anyway", "lapsed", 75_000, 60_000, false],
  ["no if the clocks differ only by rounding", "lapsed", 10_003, 5, false],
  ["no if the cluster reports that the session ended", "session-ended", 65_000, 60_000, false],
] as const)(
  "whether a lease expiry is attributed to a clock jump: %s",
  (_, kind, nowMs, jumpedMs, isByJump) => {
    const over = kind === "lapsed" ? { kind } : { kind, detail: "" };
    const status = { kind: "over", over, knownUntilMs: 10_000 } satisfies ClaimStatus;

    expect(isOverByJump(status, { nowMs, jumpedMs })).toBe(isByJump);
  },
);

test("a clock jump is reported rounded to whole seconds", () => {
  expect(formatClockJump(119_999.7)).toBe("the system clock jumped by 2m");
});
