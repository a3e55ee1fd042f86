/**
 * The only place where response JSON is cast to a type. Fields are not validated here. `classify.ts` has
 * checked that the response came from a node, and the server's tests check every response against the
 * schemas.
 */
import type { EndedClaimView, FieldError, HeldClaimView, ProblemView, WaitingClaimView } from "../../../api/types.ts";
export interface RawResponse {
    readonly status: number;
    /** Opaque, so that the compiler rejects any access that does not go through this file. */
    readonly body: object;
    /** Set on a 429 if an earlier try may still arrive. The cluster remembers every other rejection of a claim. */
    readonly mayStillSucceed?: true;
}
export interface ApiResponse extends RawResponse {
    /** The raw response body. */
    readonly text: string;
}
/**
 * An error response. Any field may be missing, because the response may come from a proxy or from a node
 * running a different version.
 */
export type PartialProblem = Partial<ProblemView>;
/** The response to any single-claim request. */
export type ClaimResponse = {
    readonly kind: "held";
    readonly claim: HeldClaimView;
} | {
    readonly kind: "waiting";
    readonly claim: WaitingClaimView;
} | {
    readonly kind: "ended";
    readonly claim: EndedClaimView;
} | {
    readonly kind: "rejected";
    readonly status: number;
    readonly problem: PartialProblem;
};
/**
 * Returns the body of a successful response, typed as documented for its route. Returns undefined for any
 * other status.
 */
export declare function viewOf<View extends object>({ status, body }: RawResponse): View | undefined;
/** Returns the body of an error response, or an empty object for a successful one. */
export declare function problemOf({ status, body }: RawResponse): PartialProblem;
/**
 * Parses the problem document stored in an error, which may be a JSON string or an object. Returns an empty
 * object if there is none.
 */
export declare function parseProblem(kept: string | object | undefined): PartialProblem;
export declare function parseClaim(response: RawResponse): ClaimResponse;
/** Returns the field-level validation errors in a problem document. */
export declare function fieldErrorsOf({ errors }: PartialProblem): readonly FieldError[];
/**
 * Returns true if the problem document has a validation error at `path`, a JSON pointer into the request
 * body.
 */
export declare function isInvalidField(problem: PartialProblem, path: string): boolean;
