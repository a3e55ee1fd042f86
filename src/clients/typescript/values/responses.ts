/**
 * The only place where response JSON is cast to a type. Fields are not validated here. `classify.ts` has
 * checked that the response came from a node, and the server's tests check every response against the
 * schemas.
 */
import type {
  ClaimView,
  EndedClaimView,
  FieldError,
  HeldClaimView,
  ProblemView,
  WaitingClaimView,
} from "../../../api/types.ts";
import { parseObject } from "../../../base/json.ts";

export interface RawResponse {
  readonly status: number;
  /** Opaque, so that the compiler rejects any access that does not go through this file. */
  readonly body: object;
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
export type ClaimResponse =
  | { readonly kind: "held"; readonly claim: HeldClaimView }
  | { readonly kind: "waiting"; readonly claim: WaitingClaimView }
  | { readonly kind: "ended"; readonly claim: EndedClaimView }
  | { readonly kind: "rejected"; readonly status: number; readonly problem: PartialProblem };

const noProblem: PartialProblem = {};

/**
 * Returns the body of a successful response, typed as documented for its route. Returns undefined for any
 * other status.
 */
export function viewOf<View extends object>({ status, body }: RawResponse): View | undefined {
  return isSuccess(status) ? (body as View) : undefined;
}

/** Returns the body of an error response, or an empty object for a successful one. */
export function problemOf({ status, body }: RawResponse): PartialProblem {
  return isSuccess(status) ? noProblem : body;
}

/**
 * Parses the problem document stored in an error, which may be a JSON string or an object. Returns an empty
 * object if there is none.
 */
export function parseProblem(kept: string | object | undefined): PartialProblem {
  return (typeof kept === "string" ? parseObject(kept) : kept) ?? noProblem;
}

export function parseClaim(response: RawResponse): ClaimResponse {
  const claim = viewOf<ClaimView>(response);
  switch (claim?.state) {
    case "held":
      return { kind: "held", claim };
    case "waiting":
      return { kind: "waiting", claim };
    case "ended":
      return { kind: "ended", claim };
    default:
      return { kind: "rejected", status: response.status, problem: response.body };
  }
}

/** Returns the field-level validation errors in a problem document. */
export function fieldErrorsOf({ errors }: PartialProblem): readonly FieldError[] {
  return Array.isArray(errors) ? errors : [];
}

/**
 * Returns true if the problem document has a validation error at `path`, a JSON pointer into the request
 * body.
 */
export function isInvalidField(problem: PartialProblem, path: string): boolean {
  return fieldErrorsOf(problem).some((error) => error.path === path);
}

/** Returns the path of a field that the node does not know, if it has rejected one. */
export function unknownFieldOf(problem: PartialProblem): string | undefined {
  return fieldErrorsOf(problem).find(({ unknown }) => unknown)?.path;
}

function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}
