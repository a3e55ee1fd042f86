/** A holder starts an attempt, and reports how it ended. */
import { dueWithinMsDefault, punctualMsMax } from "../../../../api/names.ts";
import type { ScheduleBody } from "../../../../api/schemas.ts";
import type { AttemptStartView } from "../../../../api/types.ts";
import type { OwnClaim, ScheduledStart, StartAttemptCommand } from "../../../../core/locks/commands.ts";
import { isSameSchedule } from "../../../../core/locks/jobs/job-schedules.ts";
import { visibleNote } from "../../../../core/locks/notes/note-store.ts";
import { oldRulesOf } from "../../../../core/locks/old-rules.ts";
import type { Outcome } from "../../../../core/locks/outcomes.ts";
import type { View } from "../../../node/contract.ts";
import { localTimeOf, scheduleKeyOf } from "../../../schedules/schedule.ts";
import type { Exchange } from "../exchange.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { invalid, maybeReportLimit, olderMembers, type Problem, ProblemError } from "../render/problems.ts";
import { demandOfHolder } from "../request/authorize.ts";
import { checkedName, claimIdParam, ownClaimId, presentedSession } from "../request/fields.ts";
import { jobKeyOf, jobMarkerOf, jobReportOf } from "../request/job-report.ts";
import { scheduledStartOf } from "../request/schedule.ts";
import { chosenClaimId } from "../request/session-ref.ts";
import { respondWithClaim } from "./claims.ts";
import { noteLengthMax } from "./notes.ts";

export const jobsMaxDefault = 1_000;

/** A start this long after its scheduled time is a catch-up run, or comes from a scheduler in another zone. */
const lateMs = 600_000;

type StartedAttempt = Outcome & { readonly kind: "attempt" };

export function startAttempt(exchange: Exchange<"start-attempt">): void {
  const { body } = exchange.request;
  const ids = checkedIds(exchange);
  if (ids === undefined) return;
  const command = startCommandOf(exchange, ids);
  const { schedule, marker } = command;
  exchange.write(command, ({ outcome, view }) => {
    if (outcome.kind !== "attempt") return exchange.problem(problemForOutcome(outcome, view));
    const rejection = schedule && body.schedule && skipRejectionOf(schedule, body.schedule, outcome);
    if (rejection !== undefined) return exchange.problem(rejection);
    if (outcome.unmonitored !== undefined)
      maybeReportLimit(problemForOutcome(outcome.unmonitored, view), exchange.context.options);
    exchange.respond(200, {
      claimId: chosenClaimId(outcome.claim),
      due: outcome.isDue,
      ...(outcome.skip && { reason: outcome.skip }),
      ...(schedule && { jobKey: scheduleKeyOf(schedule.wallMs) }),
      ...((schedule ?? marker) && { note: visibleNote(view.state, outcome.name ?? "")?.text ?? "" }),
      warnings: [...warningsOf(command, body.schedule, outcome, view)],
    } satisfies AttemptStartView);
  });
}

function startCommandOf(exchange: Exchange<"start-attempt">, ids: OwnClaim): StartAttemptCommand {
  const { body } = exchange.request;
  const { attemptId, step = false, leaseRef, lock, once, jobKey, jobNumber, overdueAfterMs } = body;
  const { jobsMax = jobsMaxDefault, noteBytesMax } = exchange.context.options;
  const { claims, settings } = exchange.node.staleView().state;
  if (body.schedule !== undefined && (overdueAfterMs ?? jobKey ?? jobNumber) !== undefined)
    throw invalid("/schedule", "cannot be combined with overdueAfterMs, jobKey or jobNumber");
  if (jobNumber !== undefined && once !== true) throw invalid("/jobNumber", "requires once");
  const schedule = body.schedule && scheduledStartOf(body.schedule, noteBytesMax);
  const hasMarker = once === true && schedule === undefined;
  const marker = hasMarker ? jobMarkerOf(body, settings?.metadataBytes ?? 0, noteBytesMax) : undefined;
  const dueWithinMs = body.schedule?.dueWithinMs ?? claims.get(ids.claimId)?.terms.maxHoldMs;
  return {
    kind: "start-attempt",
    ...ids,
    attemptId,
    isStep: step,
    leaseRef,
    name: lock === undefined ? undefined : checkedName(lock, "/lock"),
    key: schedule === undefined ? jobKeyOf(marker?.text ?? jobKey) : scheduleKeyOf(schedule.wallMs),
    overdueAfterMs: schedule === undefined ? overdueAfterMs : (dueWithinMs ?? dueWithinMsDefault),
    jobsMax,
    schedule,
    marker,
  };
}

/** Only a duplicate may be skipped. Returns the error for any other scheduled run that is not due. */
function skipRejectionOf(
  schedule: ScheduledStart,
  { startedAtMs }: ScheduleBody,
  { name, skip, previous }: StartedAttempt,
): Problem | undefined {
  if (skip === undefined) return undefined;
  const key = scheduleKeyOf(schedule.wallMs);
  if (previous !== undefined && !isSameSchedule(previous, schedule)) {
    const message = `is ${formatSchedule(schedule)}, but ${name} has already succeeded for this time as ${formatSchedule(previous)}. ${oneScheduleAdvice}`;
    return invalid("/schedule/expression", message).problem;
  }
  if (skip === "superseded") {
    const detail = `The run for ${key} is superseded, because a later scheduled time has succeeded.`;
    return { code: "superseded", detail, fields: { reason: "superseded" } };
  }
  if (schedule.wallMs <= (previous?.inheritedWallMs ?? 0)) {
    const message = `is ${formatSchedule(schedule)}, but ${name} may have succeeded for this time with another schedule. ${oneScheduleAdvice}`;
    return invalid("/schedule/expression", message).problem;
  }
  if (!schedule.isZoneDefaulted || startedAtMs - schedule.wallMs <= lateMs) return undefined;
  const message = `must be given, because the scheduler may use another zone: ${formatLateStart(schedule, startedAtMs)}, which is done`;
  return invalid("/schedule/timeZone", message).problem;
}

const oneScheduleAdvice =
  "Use the same schedule on every host. If these are two crontab lines, give each its own name, and let them share a second lock (--also).";

function formatSchedule({ expression, timeZone }: Pick<ScheduledStart, "expression" | "timeZone">): string {
  return `'${expression}' in ${timeZone}`;
}

function formatLateStart({ timeZone, wallMs }: ScheduledStart, startedAtMs: number): string {
  const [started, scheduled] = [startedAtMs, wallMs].map((ms) => localTimeOf(timeZone, ms));
  return `the run started at ${started} in ${timeZone}, long after its last scheduled time, ${scheduled}`;
}

function* warningsOf(
  { schedule, key, overdueAfterMs }: StartAttemptCommand,
  given: ScheduleBody | undefined,
  { name, isDue, unmonitored, previous }: StartedAttempt,
  view: View,
): Iterable<AttemptStartView["warnings"][number]> {
  if (overdueAfterMs === undefined) return;
  if (unmonitored !== undefined) {
    const message = `${name} runs without monitoring: ${problemForOutcome(unmonitored, view).detail}`;
    yield { code: "unmonitored", message };
  }
  if (schedule === undefined || given === undefined) return;
  if (previous !== undefined && !isSameSchedule(previous, schedule)) {
    const message = `the schedule of ${name} has changed from ${formatSchedule(previous)} to ${formatSchedule(schedule)}. ${oneScheduleAdvice}`;
    yield { code: "schedule-changed", message };
  }
  const toleratedMs = Math.min(Math.max(overdueAfterMs, punctualMsMax), isDue ? Infinity : lateMs);
  if (!schedule.isRerun && given.startedAtMs - schedule.wallMs > toleratedMs) {
    const message =
      `${name}: ${formatLateStart(schedule, given.startedAtMs)}. ` +
      `It ${isDue ? `runs with the key ${key}` : `is skipped, because ${key} is done`}. ` +
      "If the scheduler started it on time, give Holdfast the scheduler's expression and time zone.";
    yield { code: "late-start", message };
  }
}

export function reportJob(exchange: Exchange<"report-job">): void {
  const { body } = exchange.request;
  const { attemptId, once = false, lock } = body;
  const ids = checkedIds(exchange);
  if (ids === undefined) return;
  if (once && (attemptId === undefined || body.outcome !== "succeeded"))
    throw invalid("/once", "requires an attemptId and the outcome succeeded");
  // The limit on a key's size may have been lowered since the start.
  const marker = once ? jobMarkerOf(body, noteLengthMax, exchange.context.options.noteBytesMax) : undefined;
  const name = once && lock !== undefined ? checkedName(lock, "/lock") : undefined;
  const jobKey = body.jobKey ?? body.jobNumber?.toString();
  const fields = { ...body, ...(jobKey !== undefined && { jobKey }) };
  const report = jobReportOf(body.outcome, fields);
  exchange.write({ kind: "report-job", ...ids, report, attemptId, marker, name }, ({ outcome, view }) => {
    if (outcome.kind === "job-reported") respondWithClaim(exchange, outcome.claim, view);
    else exchange.problem(problemForOutcome(outcome, view));
  });
}

/** Returns undefined if the request was redirected to the leader. */
function checkedIds(exchange: Exchange<"start-attempt" | "report-job">): OwnClaim | undefined {
  const { node, request } = exchange;
  if (exchange.settings() === undefined) return undefined;
  const claimId = ownClaimId(exchange, claimIdParam(exchange));
  const sessionId = presentedSession(exchange, request.body.sessionId);
  const { state } = node.staleView();
  if (request.body.once === true && oldRulesOf(state).jobKeyIsNote)
    throw new ProblemError(olderMembers("`once` requires"));
  const claim = state.claims.get(claimId);
  if (claim?.session.id === sessionId)
    for (const { name } of claim.requested) demandOfHolder(request.caller, name);
  return { sessionId, claimId };
}
