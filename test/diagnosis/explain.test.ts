/** Tests the explanations that `holdfast why` and the status page share. */
import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import type { HolderView, JobView, LockView } from "../../src/api/types.ts";
import { explainName } from "../../src/diagnosis/explain.ts";
import { operandOf } from "../../src/diagnosis/explanation.ts";

const at = (time: string) => `2027-01-04T${time}:00.000Z`;
const clock = {
  nowMs: Date.parse(at("06:00")),
  formatTime: (ms: number) => new Date(ms).toISOString().slice(11, 16),
};
const free: LockView = { lock: "db", state: "free", holders: [], queue: [], queueLength: 0, revision: 1 };
const client = { claimId: "c", sessionRef: "0123456789abcdef", label: "etl@web1", metadata: {} };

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
    [{ lease: { ttlMs: 15_000, expiresInMs: 14_000, named: false } }, "is alive", "--reason hangs"],
    [
      { lease: { ttlMs: 15_000, expiresInMs: 1_000, named: false } },
      "may still be alive",
      "--holder-is-gone",
    ],
    [
      { lease: { ttlMs: 900_000, expiresInMs: 800_000, named: true } },
      "may still be alive",
      "--holder-is-gone",
    ],
    [{ lease: { ttlMs: 900_000, expiresInMs: 800_000, named: false } }, "may be alive", "--reason hangs"],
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

  it("does not count standbys as a problem, even behind a named holder that renews rarely", () => {
    const item = {
      ...held({ lease: { ttlMs: 900_000, expiresInMs: 800_000, named: true } }, true),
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

  it.each(["a b", "it's", "$(false);`false`", "-rf", "~", "*"])("quotes the name %s for a shell", (name) => {
    const word = execFileSync("sh", ["-c", `printf %s ${operandOf(name)}`], { encoding: "utf8" });

    expect([word.trim(), word.startsWith("-")]).toEqual([name, false]);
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
