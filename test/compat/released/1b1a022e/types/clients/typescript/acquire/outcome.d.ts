/**
 * Decides the one outcome that a callback reports to the cluster, and how it gets there. See outcomes.json and
 * reports.json in test/conformance/rules.
 */
import type { OutcomeReport } from "../protocol/job-reports.ts";
import { type LockLostError } from "../values/errors.ts";
import type { HoldPolicy } from "./hold-policy.ts";
export interface WorkEnd {
    /** Set for a `once` job. One that was due has been recorded unless the callback threw. */
    readonly once: {
        readonly isSkipped: boolean;
    } | undefined;
    /** Set if the callback threw. */
    readonly failure: {
        readonly error: unknown;
    } | undefined;
    /** Set if the hold was signaled before the callback ended. */
    readonly loss: Pick<LockLostError, "reason"> | undefined;
}
export declare function outcomeOf({ once, failure, loss }: WorkEnd): OutcomeReport;
/** A leader's term reports only a failure. A leader that is stopped may throw anything. */
export declare function hasTermFailed(term: Readonly<Record<"hasThrown" | "isHeld" | "isAskedToStop", boolean>>): boolean;
/** Uses the release if there is one. A plain success is not worth a request of its own. */
export declare function deliveryOf({ outcome, jobKey }: OutcomeReport, policy: HoldPolicy, { loss, isMonitored }: Pick<WorkEnd, "loss"> & {
    readonly isMonitored: boolean;
}): "release" | "request" | "none";
