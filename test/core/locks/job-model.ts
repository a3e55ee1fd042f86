/**
 * A reference model of jobs. Simulated processes work under one lock, and send what clients of 0.5.0 or of this
 * release would. The oracle is what each process really did, which the lock machine never sees.
 */
import { isUnsuccessful } from "../../../src/base/job-outcomes.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { JobReport } from "../../../src/core/locks/commands.ts";
import type { JobRun } from "../../../src/core/locks/jobs/job-records.ts";
import type { Proposal } from "../../../src/server/node/contract.ts";
import { attemptsVersion, jobsVersion } from "../../support/versions.ts";
import { TestMachine } from "./test-machine.ts";

/** `released` is 0.5.0 throughout. `upgrade` mixes clients, and raises the version at a random moment. */
export type Era = "released" | "upgrade" | "current";

interface Work {
  /** Also sent as the exit code, which identifies a report without an attempt ID. */
  readonly id: number;
  readonly hasId: boolean;
  readonly isMonitored: boolean;
  readonly isStep: boolean;
  readonly key: string | undefined;
  truth: "running" | "succeeded" | "failed" | "killed";
  /** True if its lease lapsed while it was running. */
  wasCutOff: boolean;
}

const ttlMs = 10_000;

export class JobModel {
  readonly machine = new TestMachine({ lockDelayMs: 0 });
  readonly violations = new Set<string>();
  /** What has happened, so that a test can tell that the generator reaches it. */
  readonly seen = new Set<string>();
  readonly #random: Prng;
  readonly #era: Era;
  #lastId = 0;
  #hold = { sessionId: "", claimId: "" };
  /** These four are those of the current hold. */
  #works: Work[] = [];
  #runs: JobRun[] = [];
  #sent: Proposal[] = [];
  #history: JobReport | undefined;

  constructor(seed: number, era: Era) {
    this.#random = createPrng(seed);
    this.#era = era;
    this.machine.do({ kind: "raise-version", version: era === "current" ? attemptsVersion : jobsVersion });
  }

  /** Plays one hold: a pipeline's, or that of a run with nested steps. */
  playHold(): void {
    const { chance, between } = this.#random;
    const id = ++this.#lastId;
    this.#hold = { sessionId: `s${id}`, claimId: `c${id}` };
    [this.#works, this.#runs, this.#sent, this.#history] = [[], [], [], undefined];
    this.machine.open(`s${id}`, { ttlMs });
    this.machine.acquire(`s${id}`, `c${id}`);
    const outer = chance(0.5) ? this.#start(false) : undefined;
    for (let i = between(0, 12); i > 0; i--) this.#act();
    if (chance(0.2)) this.#pass(false);
    else if (outer !== undefined) this.#finish(outer);
    else
      this.#do(chance(0.5) ? { kind: "release", ...this.#hold } : { kind: "close-session", ...this.#hold });
    this.#judgeHold();
  }

  #act(): void {
    const { pick, chance } = this.#random;
    const running = this.#works.filter(({ truth, isStep }) => truth === "running" && isStep);
    const step = running.length > 0 ? pick(running) : undefined;
    if (chance(0.1)) this.machine.startTerm();
    if (this.#era === "upgrade" && chance(0.08)) this.machine.raiseVersion();
    if (this.#sent.length > 0 && chance(0.3)) this.#do(pick(this.#sent));
    if (chance(0.1)) this.#pass(true);
    if (step === undefined || chance(0.3)) this.#start(true);
    else if (chance(0.7)) this.#finish(step);
    else if (chance(0.75)) step.truth = "killed";
    else step.wasCutOff = true;
  }

  #start(isStep: boolean): Work {
    const { chance, pick } = this.#random;
    const hasId = this.machine.state.version >= attemptsVersion && (this.#era === "current" || chance(0.6));
    const [id, isMonitored, key] = [++this.#lastId, chance(0.6), pick([undefined, undefined, "monday"])];
    const work: Work = { id, hasId, isMonitored, isStep, key, truth: "running", wasCutOff: false };
    this.#works.push(work);
    const fields = { ...this.#hold, isStep, jobsMax: 1, overdueAfterMs: 60_000 };
    if (!hasId && isMonitored) this.#do({ kind: "start-job", ...fields });
    if (!hasId || !(isStep || isMonitored)) return work;
    if (isStep && isMonitored) this.machine.open(`l${id}`, { ttlMs });
    this.#send({
      kind: "start-attempt",
      ...fields,
      attemptId: `${id}`,
      key,
      name: undefined,
      schedule: undefined,
      leaseRef: this.machine.state.sessions.get(`l${id}`)?.ref,
      overdueAfterMs: isMonitored ? 60_000 : undefined,
    });
    return work;
  }

  #finish(work: Work): void {
    const { chance } = this.#random;
    const { id, hasId, isStep, key } = work;
    work.truth = chance(0.7) ? "succeeded" : "failed";
    const report = { outcome: work.truth, exitCode: id, key };
    if (hasId && key !== undefined && work.truth === "succeeded") {
      this.#send({
        kind: "write-note",
        ...this.#hold,
        name: undefined,
        text: key,
        seen: undefined,
        isKey: true,
        attemptId: `${id}`,
      });
      // The process dies between its record and its report.
      if (isStep && chance(0.3)) return;
    }
    if (!isStep) this.#do({ kind: "release", ...this.#hold, report });
    else if (hasId) this.#send({ kind: "report-job", ...this.#hold, report, attemptId: `${id}` });
    else this.#do({ kind: "report-job", ...this.#hold, report });
    this.#do({ kind: "close-session", sessionId: `l${id}` });
  }

  /** Lets two TTLs pass, in which only live processes renew their sessions. */
  #pass(isHolderAlive: boolean): void {
    const leases = this.#works
      .filter(({ truth, wasCutOff }) => truth === "running" && !wasCutOff)
      .map(({ id }) => `l${id}`);
    const items = (isHolderAlive ? [this.#hold.sessionId, ...leases] : []).map((sessionId) => ({
      sessionId,
      seen: 0,
    }));
    for (let i = 0; i < 4; i++) {
      this.machine.time += ttlMs / 2;
      this.#do({ kind: "keep-alive", items });
    }
    for (const work of this.#works.filter((one) => one.isMonitored && one.truth === "killed" && one.hasId))
      this.#expect(this.#runsOf(work).length > 0, "a killed step outlives its lease");
  }

  /** The network may deliver the command again at any time. */
  #send(proposal: Proposal): void {
    this.#sent.push(proposal);
    this.#do(proposal);
  }

  #do(proposal: Proposal): void {
    const runsNow = () => this.machine.state.jobs.get("a")?.runs ?? [];
    const before = new Set(runsNow());
    this.machine.do(proposal);
    this.#runs.push(...runsNow().filter((run) => !before.has(run)));
    this.#history ??= this.machine.changes.find(({ state }) => state === "ended")?.report;
  }

  #runsOf({ id }: Work): readonly JobRun[] {
    return this.#runs.filter(({ details, exitCode }) => Number(details?.attemptId ?? exitCode) === id);
  }

  #judgeHold(): void {
    // A client without attempt IDs keeps the results of 0.5.0, which are judged only to show that they are wrong.
    const judged = this.#works.filter(({ hasId }) => hasId || this.#era === "released");
    const isSuccess = this.#history?.outcome === "succeeded";
    for (const work of judged) {
      this.#judge(work);
      if (work.isStep && work.truth !== "succeeded")
        this.#expect(!isSuccess, "history hides an unfinished step");
    }
    const finished = this.#works
      .filter(({ truth }) => truth === "succeeded")
      .flatMap((work) => this.#runsOf(work));
    for (const run of this.#runs) {
      if (run.outcome === "succeeded")
        this.#expect(finished.includes(run), "a success belongs to no finished work");
      else this.#expect(isUnsuccessful(this.#history?.outcome), "the job and the history disagree");
    }
    if (this.#works.every(({ truth, wasCutOff, hasId }) => truth === "succeeded" && !wasCutOff && hasId))
      this.#expect(isSuccess || this.#works.length === 0, "history reports a false failure");
    const monitored = this.#works.filter(({ isMonitored }) => isMonitored);
    if (
      judged.some(({ isMonitored }) => isMonitored) &&
      monitored.every((work) => judged.includes(work) && work.truth !== "succeeded")
    )
      this.#expect(
        this.machine.state.jobs.get("a")?.failures !== 0,
        "a job is ok although none of its attempts succeeded",
      );
    this.#expect(
      this.machine.state.attempts.size + this.machine.state.attemptLeases.size === 0,
      "an attempt is left behind",
    );
  }

  #judge(work: Work): void {
    const { truth, isMonitored, wasCutOff } = work;
    const runs = this.#runsOf(work);
    this.seen.add(`${isMonitored ? "monitored" : "manual"} ${truth} as ${runs[0]?.outcome}`);
    if (!work.hasId) return;
    this.#expect(isMonitored ? runs.length === 1 : runs.length <= 1, "an attempt does not end exactly once");
    const allowed =
      truth === "running" || truth === "killed" ? ["lost"] : wasCutOff ? [truth, "lost"] : [truth];
    // An older client's step, which has not reported, takes the release's report.
    if (!work.isStep && !isMonitored && this.#works.some(({ hasId }) => !hasId)) return;
    for (const { outcome, details } of runs)
      this.#expect(
        allowed.includes(outcome) && details?.isManual !== isMonitored,
        "an attempt has the wrong outcome",
      );
  }

  #expect(holds: boolean, violation: string): void {
    if (!holds) this.violations.add(violation);
  }
}
