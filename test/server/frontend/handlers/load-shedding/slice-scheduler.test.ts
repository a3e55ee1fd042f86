import { expect, it } from "vitest";
import { SliceScheduler } from "../../../../../src/server/frontend/handlers/load-shedding/slice-scheduler.ts";

/** Creates a scheduler on a manual clock. */
function createScheduler() {
  let nowMs = 0;
  const due: { readonly atMs: number; readonly run: () => void }[] = [];
  return {
    turns: new SliceScheduler(
      () => nowMs,
      (ms, run) => {
        due.push({ atMs: nowMs + ms, run });
        return () => undefined;
      },
    ),
    now: () => nowMs,
    /** Simulates a scan that takes `ms`. */
    spend: (ms: number) => {
      nowMs += ms;
    },
    /** Advances the clock to the end of the next pause. Returns false if no pause is scheduled. */
    pass: (): boolean => {
      const next = due.shift();
      if (next === undefined) return false;
      nowMs = Math.max(nowMs, next.atMs);
      next.run();
      return true;
    },
  };
}

/** Returns a scan that takes a single step. */
const once = (step: () => void) => (done: (hasMore: boolean) => void) => {
  step();
  done(false);
};

it("the slice scheduler runs scans in order, and follows a long scan with an equally long pause", () => {
  const { turns: scheduler, now, spend, pass: advance } = createScheduler();
  const started: (readonly [string, number])[] = [];
  const schedule = (name: string, ms: number): void =>
    scheduler.submit(
      "",
      once(() => {
        started.push([name, now()]);
        spend(ms);
      }),
    );

  schedule("a", 40);
  schedule("b", 10);
  schedule("c", 30);
  while (advance());
  schedule("d", 0.25);

  expect(started).toEqual([
    ["a", 0],
    ["b", 80],
    ["c", 100],
    ["d", 160],
  ]);
});

it("the slice scheduler runs short scans back to back", () => {
  const { turns: scheduler, now, spend, pass: advance } = createScheduler();
  const started: number[] = [];

  for (let i = 0; i < 20; i++)
    scheduler.submit(
      "",
      once(() => {
        started.push(now());
        spend(0.25);
      }),
    );

  expect(started).toEqual(Array.from({ length: 20 }, (_, i) => i / 4));
  expect(advance()).toBe(false);
});

it("the slice scheduler spends at most 50% of the time on a backlog of short scans", () => {
  const { turns: scheduler, now, spend, pass: advance } = createScheduler();
  let spentMs = 0;

  scheduler.submit(
    "",
    once(() => spend(10)),
  );
  for (let i = 0; i < 100; i++)
    scheduler.submit(
      "",
      once(() => {
        spend(0.25);
        spentMs += 0.25;
      }),
    );
  while (advance());

  expect(spentMs).toBe(25);
  expect(now()).toBeGreaterThanOrEqual(2 * spentMs);
});

it("the slice scheduler serves callers round-robin, regardless of how many scans each caller requests", () => {
  const { turns: scheduler, spend, pass: advance } = createScheduler();
  const started: string[] = [];
  const callers = [...Array.from({ length: 50 }, () => "many"), "one", "another"];
  for (const caller of callers)
    scheduler.submit(
      caller,
      once(() => {
        started.push(caller);
        spend(10);
      }),
    );

  while (advance());

  expect(started.slice(0, 4)).toEqual(["many", "many", "one", "another"]);
  expect(started).toHaveLength(callers.length);
});

it("the slice scheduler pauses a long scan after each time slice, and lets other callers in", () => {
  const { turns: scheduler, now, spend, pass: advance } = createScheduler();
  const events: string[] = [];
  let steps = 0;

  scheduler.submit("a", (done) => {
    spend(1);
    if (++steps === 12) events.push(`long ends at ${now()}`);
    done(steps < 12);
  });
  events.push(`first slice ends at ${now()}`);
  scheduler.submit(
    "a",
    once(() => events.push("same caller")),
  );
  scheduler.submit(
    "b",
    once(() => events.push("other caller")),
  );
  while (advance());

  expect(events).toEqual(["first slice ends at 5", "other caller", "long ends at 23", "same caller"]);
});

it("the slice scheduler runs one asynchronous step at a time, and counts its duration", () => {
  const { turns: scheduler, now, spend, pass: advance } = createScheduler();
  const started: string[] = [];
  const pending: ((hasMore: boolean) => void)[] = [];
  for (const caller of ["a", "b", "c"])
    scheduler.submit(caller, (done) => {
      started.push(`${caller} at ${now()}`);
      pending.push(done);
    });

  pending.shift()?.(false);
  spend(6);
  pending.shift()?.(false);
  advance();

  expect(started).toEqual(["a at 0", "b at 0", "c at 12"]);
});
