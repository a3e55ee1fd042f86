/**
 * Simulates a year of scheduled jobs. The oracle is a cron daemon that walks through the local clock, so it shares
 * no code with the evaluation under test.
 */
import { describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { scheduleKeyOf } from "../../../src/server/schedules/schedule.ts";
import { dueWithinMs, ScheduledJob, scheduleOf } from "./scheduled-job.ts";

const tickMs = 30 * 60_000;
const ticks = Array.from({ length: 367 * 48 }, (_, i) => Date.UTC(2027, 5, 1) + i * tickMs);
const isAt = (local: Date, time: string) => local.toISOString().slice(11, 16) === time;

const jobs: Record<string, (local: Date) => boolean> = {
  "0 23 * * MON-fri": (local) => isAt(local, "23:00") && local.getUTCDay() % 6 !== 0,
  "30 * * * *": (local) => local.getUTCMinutes() === 30,
  "@monthly": (local) => isAt(local, "00:00") && local.getUTCDate() === 1,
  "30 2 * * *": (local) => isAt(local, "02:30"),
};

/** A job at a fixed time fires when the local clock first passes it. An hourly job follows the clock's face. */
function firesOf(expression: string, locals: readonly number[]): readonly number[] {
  const matches = (localMs: number) => jobs[expression]?.(new Date(localMs)) === true;
  let passedMs = locals[0] ?? 0;
  return ticks.filter((_, i) => {
    const localMs = locals[i] ?? 0;
    let hasPassed = false;
    for (; passedMs < localMs; passedMs += tickMs) hasPassed ||= matches(passedMs + tickMs);
    return expression === "30 * * * *" ? matches(localMs) : hasPassed;
  });
}

// Lord Howe Island moves its clocks by 30 minutes.
describe.each(["Europe/Berlin", "America/New_York", "Australia/Lord_Howe"])("a year in %s", (timeZone) => {
  const clock = new Intl.DateTimeFormat("sv", { timeZone, dateStyle: "short", timeStyle: "short" });
  const locals = ticks.map((ms) => Date.parse(`${clock.format(ms).replace(" ", "T")}Z`));

  it.each(Object.keys(jobs))(
    "runs '%s' once per time, and alerts exactly when a run is missing",
    (expression) => {
      const { chance, between } = createPrng(7);
      const [job, schedule, fires] = [
        new ScheduledJob(),
        scheduleOf(expression, timeZone),
        firesOf(expression, locals),
      ];
      const wrong: string[] = [];
      let isOwed = false;
      for (const [i, ms] of fires.slice(0, -1).entries()) {
        const [key, nextMs] = [scheduleKeyOf(ms), fires[i + 1] ?? 0];
        const see = (what: string, actual: unknown, expected: unknown) =>
          actual === expected || wrong.push(`${key}, ${what}: ${actual}`);
        const isMissed = i % 5 === 3 || (i > 0 && chance(0.05));
        if (isMissed) see("before the deadline", job.stateAt(ms + dueWithinMs), isOwed ? "overdue" : "ok");
        else {
          if (chance(0.1)) {
            see("a failure", job.run(schedule, ms - 60_000, { fails: true }), key);
            see("after it", job.stateAt(ms), isOwed ? "overdue" : "failing");
          }
          see("the first host", job.run(schedule, ms + between(-60_000, 2_000)), key);
          if (chance(0.3)) see("a spare host", job.run(schedule, ms + 3_000), undefined);
        }
        isOwed = isMissed;
        see("after the deadline", job.stateAt(ms + dueWithinMs + 1), isOwed ? "overdue" : "ok");
        if (i % 2 === 0) {
          see(
            "a catch-up",
            job.run(schedule, between(ms + dueWithinMs + 2, nextMs - 61_000)),
            isOwed ? key : undefined,
          );
          isOwed = false;
        }
        see("before the next time", job.stateAt(nextMs - 61_000), isOwed ? "overdue" : "ok");
      }

      expect(wrong).toEqual([]);
      expect(fires.length).toBeGreaterThanOrEqual(12);
    },
  );
});
