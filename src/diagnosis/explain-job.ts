/** Explains a monitored job: what failed, where and when, whether a retry is running, and when it is due. Pure. */
import type { JobRunView, JobView } from "../api/types.ts";
import { formatDuration } from "../base/duration.ts";
import { type Explanation, type ExplanationClock, type NextStep, operandOf, those } from "./explanation.ts";
import { longWaitMs, type NamedView } from "./facts.ts";
import { counted, duration, listed, number } from "./format.ts";

export interface JobContext {
  /** True if the lock is unavailable, which may be why no attempt has started. */
  readonly isLockBusy?: boolean;
  readonly queueProblem?: QueueProblem | undefined;
  readonly isClockSuspect?: boolean;
}

export function explainJob(
  job: JobView,
  clock: ExplanationClock,
  { isLockBusy = false, queueProblem, isClockSuspect = false }: JobContext = {},
): Explanation {
  const { name, failures, runs } = job;
  // No write marks the moment at which a job becomes overdue, so the view may be older than that.
  const state = clock.nowMs > Date.parse(job.overdueAt) ? "overdue" : job.state;
  const failure = failures > 0 ? runs.find(({ outcome }) => outcome !== "succeeded") : undefined;
  const ownProblem = problemOf(job, state, clock, isClockSuspect);
  const problem =
    ownProblem === "none" || ownProblem === "unstarted" ? (queueProblem ?? ownProblem) : ownProblem;
  const cause =
    problem === "failed" && failure !== undefined ? `an attempt ${endOf(failure)}` : causes[problem];
  return {
    kind: "job",
    name,
    state,
    level: problem === "none" ? "ok" : ownProblem === "none" ? "warning" : "error",
    summary: `${name} is ${state}${cause && `${ownProblem === "none" ? ", but" : ":"} ${cause}`}.`,
    details: those(
      failure && describeFailure(failure, clock),
      failures > 1 && `${number(failures)} attempts in a row have not succeeded.`,
      describeRunning(job, clock) ?? (failures > 0 && "No retry is running."),
      describeSuccess(job, clock),
      describeDeadline(job, clock),
      describeSuperseded(job),
    ),
    stderr: failure?.error,
    steps: those(...stepsFor(job, problem, isLockBusy), queueProblem === "backlog" && backlogStep),
  };
}

const causes = {
  none: "",
  failed: "an attempt did not succeed",
  unfinished: "its attempt has not finished",
  unstarted: "it has not run since it became due",
  blocked: "a run is waiting for its lock",
  backlog: "its runs are piling up",
  clock: "its record has a time in the future",
  skew: "the members' clocks disagree, so it may be on time",
} as const;

type JobProblem = keyof typeof causes;

type QueueProblem = "blocked" | "backlog";

/** Spare hosts normally wait for a running attempt. Each has one run then, or several that started together. */
export function queueProblemOf(
  { runningSince, state }: JobView,
  { queue = [] }: NamedView,
  isClockSuspect: boolean,
): QueueProblem | undefined {
  const runs = queue.filter(({ standby }) => standby);
  const [first] = runs;
  const isOverdue = state === "overdue" && !isClockSuspect;
  if (first === undefined || (first.waitedMs < longWaitMs && !isOverdue)) return undefined;
  const hasBacklog = runs.some((older) =>
    runs.some(({ label, waitedMs }) => label === older.label && older.waitedMs - waitedMs > longWaitMs / 2),
  );
  return hasBacklog ? "backlog" : runningSince === undefined ? "blocked" : undefined;
}

const backlogStep: NextStep = {
  text: "One host has several runs waiting. To prevent such a backlog, use --schedule, or limit their wait to less than the job's interval (-w).",
};

function problemOf(
  job: JobView,
  state: JobView["state"],
  { nowMs }: ExplanationClock,
  isClockSuspect: boolean,
): JobProblem {
  if (state !== "overdue") return state === "failing" ? "failed" : "none";
  if (isClockSuspect && job.failures === 0) return "skew";
  if (nowMs < Date.parse(job.overdueAt) - 1_000) return "clock";
  if (job.runningSince !== undefined) return "unfinished";
  return job.failures > 0 ? "failed" : "unstarted";
}

const terminations: Readonly<Record<string, string>> = {
  "max-hold": "at its maximum hold time",
  revoked: "by an operator's revoke",
  signal: "by a signal",
  shutdown: "by a shutdown",
};

const exitCodes: Readonly<Record<number, string>> = { 126: " (not executable)", 127: " (command not found)" };

/** Completes a sentence about a run. */
export function endOf({ outcome, cause = "", exitCode }: JobRunView): string {
  if (outcome === "lost") return "was lost before it reported";
  if (outcome === "terminated") return `was terminated ${terminations[cause] ?? ""}`.trimEnd();
  return outcome === "failed" && exitCode
    ? `failed with exit code ${exitCode}${exitCodes[exitCode] ?? ""}`
    : outcome;
}

function describeFailure(run: JobRunView, { formatTime }: ExplanationClock): string {
  const { host, jobKey, startedAt, durationMs, outcome, manual } = run;
  const which = `${manual ? "A manual run" : "The attempt"}${jobKey === undefined ? "" : ` for ${jobKey}`}`;
  const why =
    outcome === "lost" ? " Its process or host has probably died, or could not reach the cluster." : "";
  return `${which} started${host ? ` on ${host}` : ""} at ${formatTime(Date.parse(startedAt))}. After ${duration(durationMs)}, it ${endOf(run)}.${why}`;
}

function describeRunning(
  { runningSince, running = [], failures }: JobView,
  { nowMs }: ExplanationClock,
): string | undefined {
  if (runningSince === undefined) return undefined;
  const hosts = [...new Set(running.map(({ host }) => host).filter(Boolean))];
  const where = hosts.length === 0 ? "" : ` on ${listed(hosts)}`;
  return `${failures > 0 ? "A retry" : "An attempt"} has been running${where} for ${duration(nowMs - Date.parse(runningSince))}.`;
}

function describeSuccess({ lastSuccessAt, runs }: JobView, { formatTime }: ExplanationClock): string {
  if (lastSuccessAt === undefined) return "The job has never succeeded.";
  const { host, manual } = runs.find(({ outcome }) => outcome === "succeeded") ?? {};
  return `The last success was${manual ? " a manual run" : ""}${host ? ` on ${host}` : ""} at ${formatTime(Date.parse(lastSuccessAt))}.`;
}

function describeDeadline({ schedule, overdueAt }: JobView, { nowMs, formatTime }: ExplanationClock): string {
  const lateMs = nowMs - Date.parse(overdueAt);
  const deadline =
    lateMs > 0
      ? `has been overdue for ${duration(lateMs)}`
      : `is overdue unless it succeeds by ${formatTime(Date.parse(overdueAt))}`;
  if (schedule === undefined) return `The job ${deadline}.`;
  const { expression, timeZone, dueAt } = schedule;
  return `The job ${nowMs > Date.parse(dueAt) ? "was" : "is next"} due at ${formatTime(Date.parse(dueAt))} ('${expression}' in ${timeZone}), and ${deadline}.`;
}

function describeSuperseded({ schedule }: JobView): string | undefined {
  if (schedule?.superseded === undefined) return undefined;
  const times = counted(schedule.superseded, "scheduled time");
  return `Later runs have superseded ${times}, most recently ${schedule.supersededKey}.`;
}

/** Returns the options that make a run count for the job. The cluster does not know the job's command. */
function rerunCommandOf({ name, schedule, overdueAfterMs, runs: [last] }: JobView, isDone: boolean): string {
  const deadline = formatDuration(overdueAfterMs);
  // Digits may be the number of `--newer`, and a long key is cut.
  const key =
    last?.outcome !== "succeeded" && /^(?!\d+$)\w.{0,126}$/.test(last?.jobKey ?? "") && last?.jobKey;
  const options =
    schedule === undefined
      ? those(`--overdue-after ${deadline}`, !!key && `--once ${operandOf(key)}`)
      : those(
          `--schedule '${schedule.expression}' --time-zone ${schedule.timeZone} --due-within ${deadline}`,
          isDone && "--rerun",
        );
  return `holdfast run ${operandOf(name)} ${options.join(" ")} -- COMMAND`;
}

function stepsFor(job: JobView, problem: JobProblem, isLockBusy: boolean): readonly NextStep[] {
  const { name, schedule, runningSince, runs } = job;
  // After a failed rerun, an ordinary run would be skipped.
  const isDone =
    schedule?.doneKey !== undefined && runs[0]?.jobKey === schedule.doneKey && problem === "failed";
  const rerun = `start the job again as its scheduler does${isDone ? ", with --rerun" : ""}. The alert clears when it succeeds.`;
  const byHand = {
    text: "Or run it by hand. Fill in its command, and add its other options, such as --also.",
    command: rerunCommandOf(job, isDone),
  };
  switch (problem) {
    case "none":
    case "backlog":
      return [];
    case "blocked":
      return [{ text: "The waiting run starts by itself once it gets the lock." }];
    case "clock":
      return [{ text: `Correct the members' clocks, then ${rerun}`, command: "holdfast cluster status" }];
    case "skew":
      return [
        {
          text: "Do not rerun the job yet. Correct the members' clocks, then check the job again.",
          command: "holdfast cluster status",
        },
      ];
    case "unfinished":
      return [
        {
          text: "Check on its host whether the attempt is making progress. If it only needs longer, extend the job's deadline.",
        },
      ];
    case "failed":
      return runningSince === undefined
        ? [{ text: `Fix the cause, then ${rerun}` }, byHand]
        : [{ text: "Wait for the retry. The alert clears when it succeeds." }];
    case "unstarted":
      return [
        {
          text: isLockBusy
            ? `The job cannot start until its lock is free. If no run is waiting by then, ${rerun}`
            : `Check that the scheduler is running on the job's hosts, and read its log or mail for errors.${schedule === undefined ? " If the job has a key, check that it changes: a skipped run does not count." : ` Check that it uses the time zone ${schedule.timeZone}.`} Then ${rerun}`,
        },
        byHand,
        {
          text: "If the job is retired, stop monitoring it.",
          command: `holdfast jobs rm ${operandOf(name)}`,
        },
      ];
  }
}
