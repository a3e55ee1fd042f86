/** Decides the one outcome that a callback reports to the cluster. */
import { type LockLostError } from "./errors.ts";
import type { JobReport } from "./run-reports.ts";
export interface WorkEnd {
    /** True if a `once` job was not due. */
    readonly isSkipped: boolean;
    /** Set if the callback threw. */
    readonly failure: {
        readonly error: unknown;
    } | undefined;
    /** Set if the hold was signaled before the callback ended. */
    readonly loss: Pick<LockLostError, "reason"> | undefined;
}
export declare function outcomeOf({ isSkipped, failure, loss }: WorkEnd): JobReport;
