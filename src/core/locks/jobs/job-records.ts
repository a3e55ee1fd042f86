/** The records of monitored jobs and of attempts. They are immutable: a change replaces the record. */
import type { JobOutcome } from "../../../base/job-outcomes.ts";
import type { JobReport, Occurrence } from "../commands.ts";

/** A monitored job. It outlives its lock's record, until an operator removes it. */
export interface Job {
  /** The lock's name. */
  readonly name: string;
  /** The token that is charged for this record: the one that created it. */
  readonly realm: string | undefined;
  /** Measured from the last success, or with a schedule, from its `dueWallMs`. */
  readonly overdueAfterMs: number;
  readonly createdWallMs: number;
  readonly lastSuccessWallMs: number | undefined;
  /** The number of unsuccessful runs that no success has made up for. */
  readonly failures: number;
  /** The attempt in progress, if it has no ID. */
  readonly running: InferredAttempt | undefined;
  /** The most recent runs, oldest first. */
  readonly runs: readonly JobRun[];
  readonly schedule?: JobSchedule | undefined;
}

/** The lock machine never evaluates the expression, because members' time zone databases can differ. */
export interface JobSchedule {
  readonly expression: string;
  readonly timeZone: string;
  /** The scheduled time for which the job must succeed next. */
  readonly dueWallMs: number;
  /** The highest scheduled time for which it has succeeded. */
  readonly doneWallMs: number | undefined;
  /** The scheduled times that later ones have superseded: their number, and the last of them. */
  readonly superseded?: SupersededTimes | undefined;
  /** `doneWallMs` when this schedule replaced another. A success up to then may be another crontab line's. */
  readonly inheritedWallMs?: number | undefined;
}

export interface SupersededTimes {
  readonly count: number;
  readonly wallMs: number;
}

/** A finished attempt. */
export interface JobRun extends Omit<JobReport, "key" | "error"> {
  readonly startedWallMs: number;
  readonly endedWallMs: number;
  /** Undefined under the old rule `runsOmitDetails`. */
  readonly details?: RunDetails | undefined;
}

export interface RunDetails {
  readonly attemptId: string | undefined;
  readonly key: string | undefined;
  readonly host: string;
  /** True if the work ran under the job's lock without being declared as the job. Only old versions count that. */
  readonly isManual: boolean;
  /** Kept only for the latest unsuccessful run. */
  readonly error: string | undefined;
}

/** What `start-job` records. The hold's next report without an attempt ID ends it. */
export interface InferredAttempt {
  readonly claimId: string;
  readonly wallMs: number;
  /** True if the hold outlives the attempt, so that the hold's release does not report on it. */
  readonly isStep?: boolean | undefined;
}

/** The attempts under one hold, in the order in which they started. Ended ones are kept to detect duplicates. */
export interface HoldAttempts {
  readonly claimId: string;
  readonly sessionId: string;
  readonly realm: string | undefined;
  /** True if the work released its hold early, and has yet to report. */
  readonly isReleased: boolean;
  readonly attempts: readonly Attempt[];
}

export interface Attempt {
  readonly id: string;
  /** Undefined if the attempt is not monitored. */
  readonly jobName: string | undefined;
  readonly key: string | undefined;
  readonly occurrence: Occurrence | undefined;
  /** The label of the session that the attempt's process renews. */
  readonly host: string;
  readonly startedWallMs: number;
  readonly startedRevision: number;
  /** False for the work of the process that releases the hold. Its report comes with that release. */
  readonly isStep: boolean;
  /** The attempt is lost if this session ends. */
  readonly leaseRef: string | undefined;
  /** True once the attempt has recorded its key as done. It has then succeeded, however it ends. */
  readonly isRecorded: boolean;
  readonly end: AttemptEnd | undefined;
}

export interface AttemptEnd {
  readonly outcome: JobOutcome;
  /** The last revision at which the attempt may have been running. */
  readonly aliveRevision: number;
}
