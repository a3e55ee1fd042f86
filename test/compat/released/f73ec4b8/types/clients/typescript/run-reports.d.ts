/** Reports that a job's attempt has started, and how it ended. Older nodes get what they understand. */
import type { JobOutcome, TerminationCause } from "../../base/job-outcomes.ts";
import type { ApiResponse, SendRequest } from "./attempt.ts";
export interface JobReport {
    readonly outcome: JobOutcome;
    readonly cause?: TerminationCause | undefined;
    readonly jobKey?: string | undefined;
    /** The command's own exit code. */
    readonly exitCode?: number | undefined;
}
export interface ReportedHold {
    readonly sessionId: string;
    readonly claimId: string;
}
interface Limits {
    readonly timeoutMs: number;
    readonly signal?: AbortSignal;
}
export declare function startJob(send: SendRequest, { sessionId, claimId }: ReportedHold, attempt: {
    readonly overdueAfterMs: number;
    readonly step?: boolean;
}, limits: Limits): Promise<ApiResponse>;
/** Reports on a hold that continues. */
export declare function reportStep(send: SendRequest, { sessionId, claimId }: ReportedHold, report: JobReport, limits: Limits): Promise<ApiResponse>;
export declare function releaseWithReport(send: SendRequest, { sessionId, claimId }: ReportedHold, report: JobReport, limits: Limits): Promise<ApiResponse>;
export {};
