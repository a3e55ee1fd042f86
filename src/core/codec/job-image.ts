/** The layouts of jobs and attempts in a state image. */
import type { Occurrence } from "../locks/commands.ts";
import type {
  Attempt,
  AttemptEnd,
  InferredAttempt,
  JobRun,
  JobSchedule,
  RunDetails,
  SupersededTimes,
} from "../locks/jobs/job-records.ts";
import { count, id, longText, name, note, outcomeFields, realm } from "./common.ts";
import { added, array, flag, list, maybe, record } from "./shape.ts";

const runDetails = record<RunDetails>({
  attemptId: maybe(id),
  key: maybe(note),
  host: note,
  isManual: flag,
  error: maybe(longText),
});

const schedule = record<JobSchedule>({
  expression: note,
  timeZone: id,
  dueWallMs: count,
  doneWallMs: maybe(count),
  superseded: added(array(record<SupersededTimes>({ count, wallMs: count }))),
  inheritedWallMs: added(count),
});

export const jobFields = {
  name,
  overdueAfterMs: count,
  createdWallMs: count,
  lastSuccessWallMs: maybe(count),
  failures: count,
  running: maybe(array(record<InferredAttempt>({ claimId: id, wallMs: count, isStep: added(flag) }))),
  runs: list(record<Omit<JobRun, "details">>({ ...outcomeFields, startedWallMs: count, endedWallMs: count })),
  realm,
  runDetails: added(list(maybe(array(runDetails)))),
  schedule: added(array(schedule)),
};

const attempt = record<Attempt>({
  id,
  jobName: maybe(name),
  key: maybe(note),
  occurrence: maybe(array(record<Occurrence>({ wallMs: count, nextWallMs: count }))),
  host: note,
  startedWallMs: count,
  startedRevision: count,
  isStep: flag,
  leaseRef: maybe(id),
  isRecorded: flag,
  end: maybe(array(record<AttemptEnd>({ outcome: outcomeFields.outcome, aliveRevision: count }))),
});

export const holdAttemptsFields = {
  claimId: id,
  sessionId: id,
  isReleased: flag,
  attempts: list(array(attempt)),
  realm,
};
