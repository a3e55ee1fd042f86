import type { StartAttemptBody } from "../../../api/schemas.ts";
import type { AttemptStartView } from "../../../api/types.ts";
import { type OutcomeReport } from "../protocol/job-reports.ts";
import type { OnceMarker } from "../protocol/once-keys.ts";
import type { SendRequest } from "../routing/try.ts";
import type { ClientSession } from "../session/session.ts";
import { type ApiResponse } from "../values/responses.ts";
export interface AttemptPlan {
    readonly lock: string | undefined;
    readonly jobKey?: string | undefined;
    readonly overdueAfterMs?: number | undefined;
    readonly schedule?: StartAttemptBody["schedule"];
}
export type AttemptStart = ({
    readonly kind: "started";
} & Omit<AttemptStartView, "claimId">)
/** The cluster's nodes must run at least this release. */
 | {
    readonly kind: "unsupported";
    readonly release: string;
} | {
    readonly kind: "rejected";
    readonly response: ApiResponse;
};
export declare class JobAttempt {
    #private;
    constructor(session: ClientSession, claimId: string, isStep: boolean);
    /** True if the cluster has, or may have, recorded the start under an ID. */
    get hasId(): boolean;
    /** Rejects if `send` does. The caller must call `close` in any case. */
    start(send: SendRequest, plan: AttemptPlan, signal?: AbortSignal): Promise<AttemptStart>;
    /** Makes the record of the job's key count as this attempt's success. */
    ownMarker(marker: OnceMarker): OnceMarker;
    /** Adds the ID, and the reason for a failure if the cluster can store it. */
    ownReport(report: OutcomeReport, error?: string): OutcomeReport;
    /** Ends the lease. An attempt that has not reported by now is lost. */
    close(): Promise<void>;
}
