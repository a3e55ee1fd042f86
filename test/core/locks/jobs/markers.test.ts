/** Tests how the lock machine decides whether a key or a number is due, and records it. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { JobMarker } from "../../../../src/core/locks/commands.ts";
import { attemptsPerHoldMax } from "../../../../src/core/locks/jobs/attempt-store.ts";
import { jobKeysVersion } from "../../../support/versions.ts";
import { TestMachine } from "../test-machine.ts";

const hold = { sessionId: "s", claimId: "c" };
const markerOf = (job: string | number, bytesMax?: number): JobMarker => ({
  text: `${job}`,
  isKey: typeof job === "string",
  bytesMax,
});

class Jobs extends TestMachine {
  constructor(version = jobKeysVersion) {
    super();
    this.do({ kind: "raise-version", version });
    this.open("s");
    this.acquire("s", "c");
  }

  start(job: string | number, { attemptId = `${job}`, isStep = false, bytesMax = 1e6 } = {}): string {
    const none = { leaseRef: undefined, key: undefined, name: undefined, schedule: undefined };
    const fields = {
      attemptId,
      isStep,
      overdueAfterMs: undefined,
      jobsMax: 1,
      marker: markerOf(job, bytesMax),
    };
    const outcome = this.do({ kind: "start-attempt", ...hold, ...none, ...fields });
    return outcome.kind === "attempt" ? (outcome.skip ?? "due") : outcome.kind;
  }

  succeed(job: string | number, { attemptId = `${job}`, bytesMax = 1e6 } = {}): string {
    const fields = { attemptId, report: { outcome: "succeeded" }, marker: markerOf(job, bytesMax) } as const;
    return this.do({ kind: "report-job", ...hold, ...fields }).kind;
  }

  get text(): string | undefined {
    return this.state.notes.get("a")?.text;
  }
}

describe("a key", () => {
  it("is due until its success is reported", () => {
    const jobs = new Jobs();

    const verdicts = [jobs.start("mon"), jobs.start("mon"), jobs.succeed("mon"), jobs.start("mon")];
    jobs.succeed("tue");

    expect([...verdicts, jobs.start("mon")]).toEqual(["due", "due", "job-reported", "done", "done-earlier"]);
  });

  it("is independent of the note, through the note routes too", () => {
    const jobs = new Jobs();
    jobs.note("s", "c", "wed");

    jobs.succeed("mon");
    jobs.note("s", "c", "tue", { isKey: true });
    expect([jobs.text, jobs.start("wed")]).toEqual(["wed", "due"]);

    jobs.release("s", "c");
    jobs.acquire("s", "next");
    jobs.note("s", "next", "");
    expect(["mon", "tue"].map((key) => jobs.reserve("s", "next", key))).toMatchObject([
      { isDone: true },
      { isDone: true },
    ]);

    jobs.removeNote("a");
    expect(jobs.reserve("s", "next", "mon")).toMatchObject({ isDone: false });
  });

  it("is rejected at the start if there is no space for it, and never after the start", () => {
    const jobs = new Jobs();

    const verdicts = [jobs.start("mon", { bytesMax: 100 }), jobs.start("mon")];

    expect([...verdicts, jobs.succeed("mon", { bytesMax: 100 })]).toEqual(["quota", "due", "job-reported"]);
  });

  it("is recorded for an attempt that the cluster cannot track", () => {
    const jobs = new Jobs();
    for (let i = 0; i < attemptsPerHoldMax; i++) jobs.start(`step ${i}`, { isStep: true });

    jobs.start("mon", { isStep: true });
    jobs.succeed("mon");

    expect(jobs.state.attempts.get("c")?.attempts.map(({ id }) => id)).not.toContain("mon");
    expect(jobs.start("mon")).toBe("done");
  });
});

describe("a number", () => {
  it("is due only above the note, which a success never lowers", () => {
    const jobs = new Jobs();
    jobs.succeed(42);
    jobs.succeed(41);

    expect([jobs.text, ...[41, 42, 43].map((n) => jobs.start(n))]).toEqual([
      "42",
      "superseded",
      "done",
      "due",
    ]);
  });

  it("is rejected if the note is not a number", () => {
    const jobs = new Jobs();
    jobs.note("s", "c", "row 5");

    expect(jobs.start(6)).toBe("not-a-number");
  });

  it("stays rolled back if its report arrives again", () => {
    const jobs = new Jobs();
    jobs.succeed(42);
    jobs.note("s", "c", "40");

    jobs.succeed(42);

    expect(jobs.text).toBe("40");
  });
});

describe("the upgrade that separates keys from notes", () => {
  const keysAndNumbers = ["mon", "tue", "7", "8"];

  /** Returns whether each text is done, as a key and as a number, before and after the upgrade. */
  function verdictsAround(play: (jobs: Jobs) => void, all = keysAndNumbers): boolean[][] {
    return [false, true].map((isUpgraded) => {
      const jobs = new Jobs(jobKeysVersion - 1);
      jobs.checksEach = false;
      play(jobs);
      if (isUpgraded) jobs.raiseVersion();
      // Without space, the check changes nothing.
      const isDone = (text: string, isKey: boolean) => {
        const outcome = jobs.reserve("s", "c", text, { isKey, bytesMax: 0 });
        return outcome.kind === "note-reserved" && outcome.isDone;
      };
      return all.flatMap((text) => [isDone(text, true), isDone(text, false)]);
    });
  }

  it("changes no verdict", () => {
    const text = fc.constantFrom(...keysAndNumbers);
    const step = fc.tuple(fc.constantFrom("note", "clear", "key", "reserve"), text, fc.boolean());
    const property = fc.property(fc.array(step), (steps) => {
      const [before, after] = verdictsAround((jobs) => {
        for (const [kind, text, isKey] of steps)
          if (kind === "reserve") jobs.reserve("s", "c", text, { isKey });
          else jobs.note("s", "c", kind === "clear" ? "" : text, { isKey: kind === "key" });
      });
      expect(after).toEqual(before);
    });

    fc.assert(property, { seed: 1, numRuns: 200 });
  });

  it("evicts no key to keep a note that counts as one", () => {
    const keys = Array.from({ length: 400 }, (_, i) => `key ${i}`);

    const [before, after] = verdictsAround(
      (jobs) => {
        for (const key of keys) jobs.note("s", "c", key, { isKey: true });
        jobs.note("s", "c", "plain");
      },
      ["key 0", "plain"],
    );

    expect([before, after]).toEqual([
      [true, false, true, true],
      [true, false, true, true],
    ]);
  });
});
