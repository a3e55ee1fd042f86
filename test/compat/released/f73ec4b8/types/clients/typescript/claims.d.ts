import type { ApiResponse } from "./attempt.ts";
import type { ClientHost } from "./host.ts";
import { type Job, type JobCheck, type JobHold } from "./jobs.ts";
import { type NoteRequest } from "./notes.ts";
import { NoResponse } from "./request-failures.ts";
import type { Requests } from "./requests.ts";
import { type JobReport, type ReportedHold } from "./run-reports.ts";
/** The body of `POST /v1/claims`. */
export type ClaimFields = Readonly<Record<string, unknown>> & {
    readonly sessionId: string;
    readonly claimId: string;
};
/**
 * All methods reject with UnavailableError if the request had no effect. They reject with IndeterminateError
 * if the outcome is unknown.
 */
export interface Claims {
    /**
     * Resolves when the claim is granted or denied, or with status 202 if it is still waiting. By default the
     * claim survives a disconnect. `queued` is called if the claim is queued while the request stays open.
     */
    acquire(fields: ClaimFields, queued?: () => void): Promise<ApiResponse>;
    /** Fetches the claim. If it is waiting, long-polls for up to `pollMs`. */
    get(claimId: string, pollMs?: number): Promise<ApiResponse>;
    /** Releases a held claim, or cancels a waiting one. */
    end(fields: ClaimFields, report?: JobReport): Promise<ApiResponse>;
    startJob(hold: ReportedHold, overdueAfterMs: number): Promise<ApiResponse>;
    /** Reports on a hold that is not released. Best effort: it never rejects. */
    report(hold: ReportedHold, report: JobReport): Promise<void>;
    sign(fields: ClaimFields): Promise<ApiResponse>;
    write(note: NoteRequest): Promise<ApiResponse>;
    checkJob(hold: JobHold, job: Job): Promise<JobCheck>;
    recordJob(hold: JobHold, job: Job): Promise<ApiResponse>;
}
export declare function createClaims(options: {
    readonly requests: Pick<Requests, "request"> & Partial<Pick<Requests, "clusterId">>;
    readonly host: ClientHost;
    /** How long to retry a request while nodes respond with internal errors. */
    readonly timeoutMs: number;
}): Claims;
/** Converts a request that got no response into the error that the caller sees. */
export declare function failureOf(error: unknown): Error;
/** Returns the cause of an error created by `failureOf`, or undefined for any other error. */
export declare function noResponseOf(error: unknown): NoResponse | undefined;
/** Returns true if a node had queued the claim before the cluster stopped responding. */
export declare function wasQueued(error: unknown): boolean;
