/** Monitored jobs: a holder starts and reports attempts, and readers list the jobs. */
import { createRoleFilter } from "../../../../api/access.ts";
import type { JobsView, JobView, RemovedJobView } from "../../../../api/types.ts";
import { compareStrings } from "../../../../base/order.ts";
import type { Scan } from "../../../../base/scan.ts";
import { trimName } from "../../../../base/trim-name.ts";
import { type JobState, jobStateOf, overdueAtOf } from "../../../../core/locks/job-state.ts";
import type { Job } from "../../../../core/locks/records.ts";
import { jobsVersion } from "../../../../core/locks/versions.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { scheduleScan } from "../load-shedding/scans.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { invalid, olderMembers, ProblemError } from "../render/problems.ts";
import { wallTime } from "../render/views.ts";
import { demandOfHolder } from "../request/authorize.ts";
import { claimIdParam, nameParam, ownClaimId, presentedSession } from "../request/fields.ts";
import { jobReportOf } from "../request/job-report.ts";
import { respondWithClaim } from "./claims.ts";

const jobsMaxDefault = 1_000;
const limitDefault = 100;
const limitMax = 1_000;
/** A job with all its runs takes up to 2 KB, apart from its name. */
const pageMax = 250;

export function startJob(exchange: Exchange<"start-job">): void {
  const ids = checkedIds(exchange);
  if (ids === undefined) return;
  const { overdueAfterMs, step: isStep } = exchange.request.body;
  const { jobsMax = jobsMaxDefault } = exchange.context.options;
  exchange.write({ kind: "start-job", ...ids, overdueAfterMs, jobsMax, isStep }, ({ outcome, view }) => {
    if (outcome.kind === "job") exchange.respond(200, jobView(outcome.job, Date.now()));
    else exchange.problem(problemForOutcome(outcome, view));
  });
}

export function reportJob(exchange: Exchange<"report-job">): void {
  const ids = checkedIds(exchange);
  if (ids === undefined) return;
  const { body } = exchange.request;
  exchange.write(
    { kind: "report-job", ...ids, report: jobReportOf(body.outcome, body) },
    ({ outcome, view }) => {
      if (outcome.kind === "job-reported") respondWithClaim(exchange, outcome.claim, view);
      else exchange.problem(problemForOutcome(outcome, view));
    },
  );
}

/** Returns undefined if the request was redirected to the leader. */
function checkedIds(
  exchange: Exchange<"start-job" | "report-job">,
): { readonly sessionId: string; readonly claimId: string } | undefined {
  const { node, request } = exchange;
  if (exchange.settings() === undefined) return undefined;
  const claimId = ownClaimId(exchange, claimIdParam(exchange));
  const sessionId = presentedSession(exchange, request.body.sessionId);
  const { state } = node.staleView();
  if (state.version < jobsVersion) throw new ProblemError(olderMembers("job monitoring requires"));
  const claim = state.claims.get(claimId);
  if (claim?.session.id === sessionId)
    for (const { name } of claim.requested) demandOfHolder(request.caller, name);
  return { sessionId, claimId };
}

export function removeJob(exchange: Exchange<"remove-job">): void {
  const given = nameParam(exchange);
  exchange.requireVersion(jobsVersion, "job monitoring requires", ({ jobs }) => {
    const name = jobs.has(given) ? given : trimName(given);
    exchange.write({ kind: "remove-job", name }, ({ outcome, revision, view }) => {
      if (outcome.kind !== "job-removed") return exchange.problem(problemForOutcome(outcome, view));
      exchange.respond(200, { name, removed: outcome.wasKnown, revision } satisfies RemovedJobView);
    });
  });
}

/** A job's position in the list is its group, then its name. A job that changes groups between pages can be missed. */
const groups: Readonly<Record<JobState, string>> = { overdue: "0", failing: "1", running: "2", ok: "2" };

export function listJobs(exchange: Exchange<"list-jobs">): void {
  const { caller, query } = exchange.request;
  const { prefix = "", cursor = "", limit: given } = query;
  const requested = Number(given ?? limitDefault);
  if (requested < 1 || requested > limitMax) throw invalid("limit", `must be between 1 and ${limitMax}`);
  const limit = Math.min(requested, pageMax);
  const after = Buffer.from(cursor, "base64url").toString();
  const mayRead = createRoleFilter(caller, "read");
  function* list({ state }: View): Scan<JobsView> {
    const nowMs = Date.now();
    const counts = { overdue: 0, failing: 0, running: 0, ok: 0 };
    const found: { readonly position: string; readonly job: Job }[] = [];
    for (const job of state.jobs.values()) {
      if (!job.name.startsWith(prefix) || !mayRead(job.name)) continue;
      const jobState = jobStateOf(job, nowMs);
      const position = groups[jobState] + job.name;
      counts[jobState]++;
      if (compareStrings(position, after) > 0) found.push({ position, job });
    }
    // Records are immutable, so the ones found stay consistent while other requests run.
    if (found.length > limit) yield;
    const page = found.sort((a, b) => compareStrings(a.position, b.position)).slice(0, limit);
    const last = found.length > limit ? page.at(-1) : undefined;
    const items = page.map(({ job }) => jobView(job, nowMs));
    const next = last && { cursor: Buffer.from(last.position).toString("base64url") };
    return { items, counts, at: wallTime(nowMs), ...next };
  }
  exchange.read(
    (view) => scheduleScan(exchange, view, list, (jobs) => exchange.respond(200, jobs)),
    () => true,
  );
}

function jobView(job: Job, nowWallMs: number): JobView {
  const { name, overdueAfterMs, failures, lastSuccessWallMs, running } = job;
  const runs = job.runs.toReversed().map(({ outcome, cause, exitCode, startedWallMs, endedWallMs }) => ({
    outcome,
    ...(cause !== undefined && { cause }),
    ...(exitCode !== undefined && { exitCode }),
    startedAt: wallTime(startedWallMs),
    durationMs: endedWallMs - startedWallMs,
  }));
  const [last] = runs;
  return {
    name,
    state: jobStateOf(job, nowWallMs),
    overdueAfterMs,
    overdueAt: wallTime(overdueAtOf(job)),
    ...(lastSuccessWallMs !== undefined && { lastSuccessAt: wallTime(lastSuccessWallMs) }),
    ...(last && { lastOutcome: last.outcome, lastDurationMs: last.durationMs }),
    failures,
    ...(running && { runningSince: wallTime(running.wallMs) }),
    runs,
  };
}
