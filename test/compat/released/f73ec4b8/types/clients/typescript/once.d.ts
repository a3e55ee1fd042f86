import type { ElapsedClock } from "./elapsed-clock.ts";
import type { Hold, Lock } from "./hold.ts";
import type { Job } from "./jobs.ts";
import type { LockOptions, Work, WorkOptions } from "./options.ts";
/** Identifies a job: either a key such as a date, or an increasing number such as a build number. */
export type OnceKey = string | {
    readonly newer: number;
};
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
type WithLock<L> = <T>(name: string, options: OnceOptions, work: (lock: L) => Promise<T>) => Promise<T>;
export interface OnceContext {
    readonly clock: ElapsedClock;
    readonly withLock: WithLock<Hold>;
    /**
     * Acquires a guard lock in this client's private session. Set only for a named holder, whose holds are
     * shared by all clients that use the name.
     */
    readonly withGuard: WithLock<Lock> | undefined;
}
export declare function jobOf(key: OnceKey): Job;
export declare function once<T>({ clock, withLock, withGuard }: OnceContext, { name, job, options }: {
    readonly name: string;
    readonly job: Job;
    readonly options: OnceOptions;
}, work: Work<T>): Promise<OnceResult<T>>;
export {};
