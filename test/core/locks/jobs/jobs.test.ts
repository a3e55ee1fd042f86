/** Tests monitored jobs in the lock machine. */
import { describe, expect, it } from "vitest";
import type { JobReport } from "../../../../src/core/locks/commands.ts";
import type { Job } from "../../../../src/core/locks/jobs/job-records.ts";
import { jobStateOf } from "../../../../src/core/locks/jobs/job-state.ts";
import { declaredRunsVersion } from "../../../support/versions.ts";
import { type AcquireOptions, TestMachine } from "../test-machine.ts";

const overdueAfterMs = 60_000;

class Jobs extends TestMachine {
  #claims = 0;

  constructor(version = declaredRunsVersion) {
    super({ lockDelayMs: 0 });
    this.do({ kind: "raise-version", version });
    this.open("s");
  }

  hold(options: AcquireOptions = {}, sessionId = "s"): string {
    const claimId = `c${++this.#claims}`;
    this.acquire(sessionId, claimId, options);
    return claimId;
  }

  start(claimId: string, jobsMax = 10, sessionId = "s") {
    return this.do({ kind: "start-job", sessionId, claimId, overdueAfterMs, jobsMax });
  }

  end(claimId: string, report?: JobReport, kind: "release" | "report-job" = "release") {
    return this.do({ kind, sessionId: "s", claimId, report: report as JobReport });
  }

  attempt(report?: JobReport): void {
    const claimId = this.hold();
    this.start(claimId);
    this.time += 100;
    this.end(claimId, report);
  }

  get job(): Job {
    return this.state.jobs.get("a") as Job;
  }

  get outcomes(): readonly string[] {
    return this.job.runs.map(({ outcome, cause }) => (cause ? `${outcome} ${cause}` : outcome));
  }

  stateAfter(ms: number): string {
    return jobStateOf({ ...this.job, attempts: [] }, this.state.wallMs + ms);
  }
}

describe("a monitored job", () => {
  it("is failing until it succeeds, and overdue once its last success is too old", () => {
    const jobs = new Jobs();
    jobs.attempt({ outcome: "failed", exitCode: 3 });
    jobs.attempt({ outcome: "terminated", cause: "signal" });
    expect([jobs.job.failures, jobs.stateAfter(0), jobs.stateAfter(overdueAfterMs)]).toEqual([
      2,
      "failing",
      "overdue",
    ]);

    jobs.attempt({ outcome: "succeeded" });

    expect([jobs.stateAfter(overdueAfterMs), jobs.stateAfter(overdueAfterMs + 1)]).toEqual(["ok", "overdue"]);
    expect(jobs.outcomes).toEqual(["failed", "terminated signal", "succeeded"]);
  });

  it.each([[{ outcome: "skipped" }], [undefined]] as const)("is unchanged by a release with %j", (report) => {
    const jobs = new Jobs();
    jobs.attempt({ outcome: "failed" });
    const before = jobs.job;

    jobs.attempt(report);

    expect(jobs.job).toEqual(before);
  });

  it.each<[string, (jobs: Jobs, claimId: string) => unknown]>([
    ["lost", (jobs) => jobs.advance(11_000)],
    ["lost", (jobs) => jobs.kill("s")],
    ["terminated shutdown", (jobs) => jobs.close("s")],
    ["terminated max-hold", (jobs) => jobs.advance(6_000)],
    ["terminated revoked", (jobs, claimId) => [jobs.revoke(claimId, 0), jobs.advance(1)]],
  ])("is %s without a report from its holder (%#)", (outcome, end) => {
    const jobs = new Jobs();
    const claimId = jobs.hold(outcome.endsWith("max-hold") ? { maxHoldMs: 5_000 } : {});
    jobs.start(claimId);
    expect(jobs.stateAfter(0)).toBe("running");

    end(jobs, claimId);
    // The holder learns of the end later, and must not replace it with a success.
    jobs.end(claimId, { outcome: "succeeded" });

    expect([jobs.outcomes, jobs.stateAfter(0)]).toEqual([[outcome], "failing"]);
  });

  it.each([
    [{ outcome: "succeeded" }, "terminated shutdown"],
    [{ outcome: "skipped" }, "terminated shutdown"],
    [undefined, "terminated shutdown"],
    [{ outcome: "failed" }, "failed"],
  ] as const)("is failing if the hold of an unreported step is released with %j", (report, outcome) => {
    const jobs = new Jobs();
    const claimId = jobs.hold();
    jobs.do({ kind: "start-job", sessionId: "s", claimId, overdueAfterMs, jobsMax: 1, isStep: true });

    jobs.end(claimId, report);

    expect([jobs.outcomes, jobs.stateAfter(0)]).toEqual([[outcome], "failing"]);
  });

  it("counts a retried start, report and release once", () => {
    const jobs = new Jobs();
    const claimId = jobs.hold();
    for (const _ of [1, 2]) jobs.start(claimId);
    for (const kind of ["report-job", "report-job", "release", "release"] as const)
      jobs.end(claimId, { outcome: "failed" }, kind);

    expect([jobs.outcomes, jobs.job.failures]).toEqual([["failed"], 1]);
  });

  it("counts each step of a named holder, and keeps a failed step in the hold's report", () => {
    const jobs = new Jobs();
    const claimId = jobs.hold();
    for (const outcome of ["failed", "succeeded"] as const) {
      jobs.start(claimId);
      jobs.end(claimId, { outcome }, "report-job");
    }
    jobs.end(claimId);

    expect(jobs.outcomes).toEqual(["failed", "succeeded"]);
    expect(jobs.changes).toMatchObject([{ state: "ended", report: { outcome: "failed" } }]);
  });

  it.each([
    [
      ["succeeded", "failed", "failed"],
      ["succeeded", "failed"],
    ],
    [["skipped", "failed"], ["failed"]],
    [["failed", "succeeded"], ["failed"]],
  ] as const)("is failing in version 14 after parallel steps without IDs report %j", (reported, counted) => {
    const jobs = new Jobs(14);
    const claimId = jobs.hold();
    for (const _ of [1, 2]) jobs.start(claimId);

    for (const outcome of reported) jobs.end(claimId, { outcome }, "report-job");

    expect([jobs.outcomes, jobs.stateAfter(0)]).toEqual([counted, "failing"]);
  });

  it.each([
    ["counts other work under its lock in version 14", 14, "ok", "succeeded"],
    ["ignores other work under its lock", declaredRunsVersion, "failing", "failed"],
  ])("%s, and keeps its 14 newest runs", (_, version, state, last) => {
    const jobs = new Jobs(version);
    for (let run = 0; run < 20; run++) jobs.attempt({ outcome: "failed" });

    jobs.end(jobs.hold(), { outcome: "succeeded" });

    expect([jobs.stateAfter(0), jobs.job.runs.length, jobs.outcomes.at(-1)]).toEqual([state, 14, last]);
  });

  it("stays removed if its attempt ends after the removal", () => {
    const jobs = new Jobs();
    const claimId = jobs.hold();
    jobs.start(claimId);

    jobs.do({ kind: "remove-job", name: "a" });
    jobs.end(claimId, { outcome: "failed" });

    expect(jobs.state.jobs.size).toBe(0);
  });
});

describe("starting a job", () => {
  it("requires an exclusive hold on one lock", () => {
    const jobs = new Jobs();
    jobs.open("other");
    jobs.hold({ lock: "busy" }, "other");
    const two = ["x", "y"].map((name) => ({ kind: "lock", name, mode: "exclusive" }) as const);
    const claims: AcquireOptions[] = [
      { mode: "shared" },
      { semaphore: "p", capacity: 1 },
      { resources: two },
      { lock: "busy", waitMs: 1_000 },
    ];

    for (const options of claims) expect(jobs.start(jobs.hold(options)).kind).toBe("not-a-job");
  });

  it("is limited to half of the records per token, but a known job always starts", () => {
    const jobs = new Jobs();
    jobs.open("ci", { realm: jobs.token("ci") });
    const held = ["a", "b", "c"].map((lock) => jobs.hold({ lock }, "ci"));

    const ofToken = held.map((claimId) => jobs.start(claimId, 4, "ci"));
    const ofOthers = ["d", "e", "f"].map((lock) => jobs.start(jobs.hold({ lock }), 4));

    expect(ofToken).toMatchObject([{ kind: "job" }, { kind: "job" }, { kind: "quota", max: 2, token: "ci" }]);
    expect(ofOthers).toMatchObject([{ kind: "job" }, { kind: "job" }, { kind: "quota", max: 4 }]);
    expect(jobs.start(held[0] as string, 4, "ci").kind).toBe("job");
  });
});
