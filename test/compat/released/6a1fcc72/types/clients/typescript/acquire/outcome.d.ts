/**
 * Decides the one outcome that a callback reports to the cluster, and how it gets there. See outcomes.json and
 * reports.json in test/conformance/rules.
 */
import type { OutcomeReport } from "../protocol/outcome-reports.ts";
import { type LockLostError } from "../values/errors.ts";
import type { Hold } from "./hold.ts";
import type { HoldPolicy } from "./hold-policy.ts";
/** Set if the callback threw. */
export type WorkFailure = {
    readonly error: unknown;
} | undefined;
export interface WorkEnd {
    readonly failure: WorkFailure;
    /** Set if the hold was signaled before the callback ended. */
    readonly loss: Pick<LockLostError, "reason"> | undefined;
}
/** Reports the callback that has just ended. Returns a promise if that takes a request of its own. */
export declare function reportOutcome(hold: Hold, failure: WorkFailure): Promise<unknown> | undefined;
export declare function outcomeOf({ failure, loss }: WorkEnd): OutcomeReport;
export type Delivery = "release" | "request" | "none";
/** Uses the release if there is one. A plain success is not worth a request of its own. */
export declare function deliveryOf({ outcome }: OutcomeReport, policy: HoldPolicy, loss: WorkEnd["loss"]): Delivery;
/** Reports without a release. A required report is retried while the hold is valid. */
export declare function sendReport(hold: Hold, report: OutcomeReport, isRequired: boolean): Promise<void>;
