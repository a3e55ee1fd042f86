/**
 * The library's `once`: runs work under a lock unless the same job has already succeeded. The protocol is in
 * `once-keys.ts`.
 */
import type { LockOptions, Work, WorkOptions } from "../acquire/options.ts";
import type { CallRunner } from "../calls/runner.ts";
import type { ElapsedClock } from "../transport/elapsed-clock.ts";
/** Identifies a job: either a key such as a date, or an increasing number such as a build number. */
export type OnceKey = string | {
    readonly newer: number;
};
/** Runs a job once per scheduled time, and monitors it. Your scheduler makes the calls. */
export interface OnceSchedule {
    /** A cron expression with five fields, or a nickname such as `@daily`. */
    readonly schedule: string;
    /** An IANA time zone, such as `Europe/Berlin`. */
    readonly timeZone: string;
    /** The job is overdue this long after a scheduled time without a success. Default: `maxHoldMs`, or an hour. */
    readonly dueWithinMs?: number | undefined;
    /** Runs the job even if its scheduled time is done. */
    readonly rerun?: boolean | undefined;
}
export type OnceOptions = Omit<LockOptions, "mode"> & WorkOptions;
export type OnceResult<T> = {
    readonly ran: true;
    readonly result: T;
}
/**
 * `note` is the lock's note: the key of the last successful job, or the highest number of any successful
 * job.
 */
 | {
    readonly ran: false;
    readonly note: string;
};
export interface OnceContext {
    readonly clock: ElapsedClock;
    readonly runner: CallRunner;
    /**
     * Returns the runner for guard locks, which has a private session. Set only for a named holder, whose holds are
     * shared by all clients that use the name.
     */
    readonly guardRunner: (() => CallRunner) | undefined;
}
export declare function once<T>({ clock, runner, guardRunner }: OnceContext, { name, key, options, }: {
    readonly name: string;
    readonly key: OnceKey | OnceSchedule;
    readonly options: OnceOptions;
}, work: Work<T>): Promise<OnceResult<T>>;
