import { NoResponse } from "../routing/request-failures.ts";
import type { Requests } from "../routing/requests.ts";
import type { SendRequest, TryObserver } from "../routing/try.ts";
import type { ClientHost } from "../transport/host.ts";
import { type ApiResponse } from "../values/responses.ts";
import { type NoteRequest } from "./notes.ts";
import { type OutcomeReport, type ReportedHold } from "./outcome-reports.ts";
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
    /** The client's timeout for one request. */
    readonly timeoutMs: number;
    /** Sends any other request about a claim, and retries it after an internal server error. */
    readonly send: SendRequest;
    /** Like `send`, but returns an internal server error. */
    readonly sendOnce: SendRequest;
    /**
     * Resolves when the claim is granted or denied, or with status 202 if it is still waiting. By default the
     * claim survives a disconnect. `queued` is called if the claim is queued while the request stays open.
     */
    acquire(fields: ClaimFields, queued?: () => void, observer?: TryObserver): Promise<ApiResponse>;
    /** Fetches the claim. If it is waiting, long-polls for up to `pollMs`. */
    get(claimId: string, pollMs?: number): Promise<ApiResponse>;
    /** Releases a held claim, or cancels a waiting one. */
    end(fields: ClaimFields, report?: OutcomeReport): Promise<ApiResponse>;
    /** Reports on a hold that is not released. Never rejects, but returns undefined if no node responds. */
    report(hold: ReportedHold, report: OutcomeReport): Promise<ApiResponse | undefined>;
    sign(fields: ClaimFields): Promise<ApiResponse>;
    write(note: NoteRequest): Promise<ApiResponse>;
}
export declare function createClaims(options: {
    readonly requests: Pick<Requests, "request"> & Partial<Pick<Requests, "clusterId">>;
    readonly host: ClientHost;
    /** How long to retry a request while nodes respond with internal errors. */
    readonly timeoutMs: number;
}): Claims;
export declare function throwFailure(error: unknown): never;
/** Converts a request that got no response into the error that the caller sees. */
export declare function failureOf(error: unknown): Error;
/** Returns the cause of an error created by `failureOf`, or undefined for any other error. */
export declare function noResponseOf(error: unknown): NoResponse | undefined;
/** Returns true if a node had queued the claim before the cluster stopped responding. */
export declare function wasQueued(error: unknown): boolean;
