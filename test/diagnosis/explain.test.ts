/** Tests the explanations that `holdfast why` and the status page share. */
import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import type { HolderView, JobView, LockView, SemaphoreView } from "../../src/api/types.ts";
import { printable } from "../../src/base/printable.ts";
import { explainName } from "../../src/diagnosis/explain.ts";
import { operandOf } from "../../src/diagnosis/explanation.ts";

const at = (time: string) => `2027-01-04T${time}:00.000Z`;
const clock = {
  nowMs: Date.parse(at("06:00")),
  formatTime: (ms: number) => new Date(ms).toISOString().slice(11, 16),
};
const free: LockView = { lock: "db", state: "free", holders: [], queue: [], queueLength: 0, revision: 1 };
const client = { claimId: "c", sessionRef: "0123456789abcdef", label: "etl@web1", metadata: {} };
const fresh = { ttlMs: 15_000, expiresInMs: 14_000, named: false, renewed: true };

function held(holder: Partial<HolderView>, standby = false): LockView {
  const queue = [{ ...client, waitedMs: 90_000, mode: "exclusive", standby }] as const;
  return {
    ...free,
    state: "held",
    holders: [{ ...client, fence: 7, heldMs: 100_000, ...holder }],
    queue,
    queueLength: 1,
    waitedMs: 90_000,
  };
}

describe("a lock's explanation", () => {
  it.each([
    [{ lease: fresh }, "is alive", "--reason hangs"],
    [{ lease: { ...fresh, renewed: false } }, "may be alive", "--reason hangs"],
    [
      { lease: { ttlMs: 15_000, expiresInMs: 1_000, named: false, renewed: true } },
      "may still be alive",
      "--holder-is-gone",
    ],
    [
      { lease: { ttlMs: 900_000, expiresInMs: 800_000, named: true, renewed: true } },
      "may still be alive",
      "--holder-is-gone",
    ],
    [
      { lease: { ttlMs: 900_000, expiresInMs: 800_000, named: false, renewed: true } },
      "may be alive",
      "--reason hangs",
    ],
    [{}, "may be alive", "--reason hangs"],
  ])("says whether the holder is alive when it offers a revoke (%j)", (holder, text, option) => {
    expect(explainName({ item: held(holder) }, clock)).toMatchObject({
      level: "warning",
      steps: [
        {
          text: expect.stringContaining(text),
          command: expect.stringContaining(`revoke db --fence 7 ${option}`),
        },
      ],
    });
  });

  it.each([
    ["points out that its holder's session also waits for it", client.sessionRef, true],
    ["does not suspect a deadlock if another session waits", "fedcba9876543210", false],
  ])("%s", (_, sessionRef, isSuspected) => {
    const { details } = explainName({ item: held({ lease: fresh, sessionRef }) }, clock);

    expect(details.some((line) => line.includes("also waiting for it"))).toBe(isSuspected);
  });

  it("does not count standbys as a problem, even behind a named holder that renews rarely", () => {
    const item = {
      ...held({ lease: { ttlMs: 900_000, expiresInMs: 800_000, named: true, renewed: true } }, true),
      queueLength: 101,
    };

    expect(explainName({ item }, clock)).toMatchObject({ level: "ok", steps: [] });
  });

  it("leads to the end of a chain of waits, instead of blaming the holder", () => {
    const wait = { waitedMs: 1, reason: "held", queueLength: 1 };
    const waitsFor = {
      ...wait,
      lock: "b",
      blockedBy: [{ ...client, heldMs: 1, waitsFor: { ...wait, lock: "c", blockedBy: [] } }],
    };

    expect(explainName({ item: held({ waitsFor }) }, clock).steps).toMatchObject([
      { command: "holdfast why c" },
    ]);
  });

  it.each([
    ["released", [], "--at-least", "ok"],
    ["session-expired", [], "lock-delay", "warning"],
    ["revoked", [{ fence: 7, leftMs: 3_600_000 }], "hand-back", "warning"],
  ])("names the delay after a hold that was %s, and its end", (reason, handBacks, delay, level) => {
    const item: LockView = {
      ...free,
      state: "delayed",
      availableInMs: 3_600_000,
      delayedBy: { ...client, reason },
      handBacks,
    };

    const explanation = explainName({ item }, clock);

    expect(explanation).toMatchObject({ level, summary: expect.stringContaining("until 07:00") });
    expect([explanation.details.join().includes(delay), explanation.steps.length]).toEqual([
      true,
      handBacks.length,
    ]);
  });

  it.each(["a b", "it's", "$(false);`false`", "-rf", "~", "*", "a\u200f\u202eb"])(
    "quotes the name %j for a shell",
    (name) => {
      const word = execFileSync("sh", ["-c", `printf %s ${printable(operandOf(name))}`], {
        encoding: "utf8",
      });

      expect([word.trim(), word.startsWith("-")]).toEqual([name, false]);
    },
  );
});

describe("a lock with live holders", () => {
  const commandsFor = (item: LockView) => explainName({ item }, clock).steps.map(({ command }) => command);
  const lock = held({ lease: fresh });

  it("gets no revoke while its waiter is also blocked elsewhere", () => {
    expect(commandsFor({ ...lock, blockedOn: [{ semaphore: "gpu" }] })).toEqual([
      "holdfast why gpu",
      "holdfast show db",
    ]);
  });

  it("names all of many readers, and offers to revoke none", () => {
    const labels = Array.from({ length: 9 }, (_, i) => `reader-${i}`);
    const holders = labels.flatMap((label) => held({ lease: fresh, label }).holders);
    const item: LockView = { ...lock, mode: "shared", holders };

    const details = explainName({ item }, clock).details.join();

    expect(labels.filter((label) => !details.includes(label))).toEqual([]);
    expect(commandsFor(item)).toEqual(["holdfast show db"]);
  });

  it("is not excused by a brief wait of its holder's session", () => {
    const other: LockView = {
      ...held({ sessionRef: "f".repeat(16) }),
      lock: "other",
      queue: [{ ...client, waitedMs: 200, mode: "exclusive" }],
    };

    expect(explainName({ item: lock, awaited: [other] }, clock).steps).toMatchObject([
      { command: expect.stringContaining("revoke db") },
    ]);
  });
});

describe("a semaphore's explanation", () => {
  function full(count: number, waitedMs: number, heldMs: number): SemaphoreView {
    const holders = Array.from({ length: count }, (_, fence) => ({
      ...client,
      fence,
      heldMs,
      permits: 1,
      lease: fresh,
    }));
    const queue = [{ ...client, waitedMs, permits: 1 }];
    const counts = { capacity: count, available: 0, cooling: 0, queueLength: 1 };
    return { semaphore: "gpu", isSet: true, revision: 1, ...counts, holders, queue, waitedMs };
  }

  it.each([
    ["two minutes", "ok", full(2, 120_000, 3_600_000)],
    ["an hour, in a queue that moves", "ok", full(2, 3_600_000, 60_000)],
    ["an hour without any grant", "warning", full(2, 3_600_000, 3_600_000)],
  ])("rates a wait of %s as %s, and offers no revoke", (_, level, item) => {
    expect(explainName({ item }, clock)).toMatchObject({
      level,
      steps: [{ command: "holdfast semaphore show gpu" }],
    });
  });

  it.each([
    [3_000_000, "ok"],
    [1_000_000, "warning"],
  ])("rates named holders with %i ms left of an hour as %s", (expiresInMs, level) => {
    const item = full(2, 120_000, 3_600_000);
    const lease = { ...fresh, ttlMs: 3_600_000, expiresInMs, named: true };
    const holders = item.holders.map((holder) => ({ ...holder, lease }));

    expect(explainName({ item: { ...item, holders } }, clock).level).toBe(level);
  });

  it("offers to revoke a sole holder, because that unblocks the waiter", () => {
    expect(explainName({ item: full(1, 120_000, 120_000) }, clock).steps).toMatchObject([
      { command: "holdfast revoke gpu --fence 0 --reason hangs" },
    ]);
  });

  it("does not offer to end a hand-back whose permits the waiter does not need", () => {
    const item = {
      ...full(2, 120_000, 1),
      capacity: 9,
      available: 6,
      cooling: 1,
      handBacks: [{ fence: 9, leftMs: 1 }],
    };

    expect(explainName({ item }, clock).steps).toMatchObject([
      { command: expect.stringContaining("session show") },
    ]);
  });
});

describe("a job's explanation", () => {
  const job: JobView = {
    name: "db",
    state: "overdue",
    overdueAfterMs: 1,
    overdueAt: at("05:00"),
    failures: 0,
    runs: [],
  };
  const failure = {
    outcome: "failed",
    exitCode: 3,
    host: "web1",
    startedAt: at("03:00"),
    durationMs: 1_000,
    error: "disk full",
  } as const;

  it.each([
    [{}, "it has not run"],
    [{ runningSince: at("03:00") }, "has not finished"],
    [{ failures: 1, runs: [failure] }, "exit code 3"],
    [{ overdueAt: at("23:00") }, "in the future"],
  ])("gives the cause of being overdue (%j)", (more, cause) => {
    expect(explainName({ item: free, job: { ...job, ...more } }, clock).summary).toContain(cause);
  });

  it("says where and when it failed, and that a retry is running", () => {
    const retry = {
      runningSince: at("05:58"),
      running: [{ attemptId: "x", host: "web2", startedAt: at("05:58") }],
    };
    const failing: JobView = {
      ...job,
      state: "failing",
      overdueAt: at("07:00"),
      failures: 1,
      runs: [failure],
      ...retry,
    };

    const { details, stderr, steps } = explainName({ item: held({}, true), job: failing }, clock);

    expect(details.join(" ")).toMatchInlineSnapshot(
      `"The attempt started on web1 at 03:00. After 1 s, it failed with exit code 3. A retry has been running on web2 for 2 min. The job has never succeeded. The job is overdue unless it succeeds by 07:00. db has been held for 1 min 40 s by etl@web1. 1 standby is ready to take over."`,
    );
    expect([stderr, steps]).toEqual(["disk full", [{ text: expect.stringContaining("Wait for the retry") }]]);
  });
});
