/** Checks that virtual time always advances, even for arbitrarily short sleeps in a simulated process. */
import { expect, it } from "vitest";
import { ClientProcess } from "./process.ts";
import { createScheduler } from "./scheduler.ts";

it("a simulated sleep shorter than the resolution of virtual time still advances the clock", () => {
  const scheduler = createScheduler(() => undefined);
  const process = new ClientProcess(scheduler, { clock: 0.97, wall: 1 });
  // A long suspension gives the process's clock a finer floating-point resolution than true time, because the
  // clock's value is smaller.
  process.suspend(16_000);
  scheduler.runUntil(16_477.95458752318, () => false);
  const now = (): number => process.sample().monotonicMs;
  const leaveAt = now() + 1e-13;
  expect(leaveAt).toBeGreaterThan(now());
  expect(scheduler.now + (leaveAt - now())).toBe(scheduler.now);
  let rounds = 0;
  process.spawn(
    (function* () {
      while (now() < leaveAt && rounds < 100) {
        rounds++;
        yield* process.sleep(leaveAt - now());
      }
    })(),
  );
  scheduler.runUntil(scheduler.now + 1, () => false);
  expect(rounds).toBe(1);
});

it("the scheduler throws instead of looping forever when virtual time stops advancing", () => {
  const scheduler = createScheduler(() => undefined);
  const again = (): void => scheduler.after(0, again);
  scheduler.after(5, again);
  expect(() => scheduler.runUntil(10, () => false)).toThrowErrorMatchingInlineSnapshot(
    `[Error: virtual time is not advancing: 200001 events at 5.000 ms]`,
  );
});

it("the scheduler accepts many events as long as virtual time advances", () => {
  const scheduler = createScheduler(() => undefined);
  for (let i = 0; i < 300_000; i++) scheduler.at(Math.floor(i / 3), () => undefined);
  expect(scheduler.runUntil(1e6, () => false)).toBe(true);
});
