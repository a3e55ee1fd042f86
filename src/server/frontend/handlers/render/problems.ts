/**
 * Error responses as RFC 9457 problem documents, and the headers common to all responses. Status codes and
 * titles come from the catalog in `api/errors.ts`.
 */
import { type Caller, hasRole } from "../../../../api/access.ts";
import { type ErrorCode, errorEntry, errorType } from "../../../../api/errors.ts";
import { clusterHeader } from "../../../../api/frames.ts";
import type { FieldError, ProblemBody } from "../../../../api/types.ts";
import { InvariantError } from "../../../../base/assert.ts";
import { printable } from "../../../../base/printable.ts";
import type { HttpServerOptions } from "../contract.ts";

export const problemType = "application/problem+json; charset=utf-8";
export const jsonType = "application/json; charset=utf-8";

export type ProblemFields = Readonly<Record<string, unknown>>;

/** An error that is not yet tied to a request. `problemBody` and the exchange turn it into a response. */
export interface Problem {
  readonly code: ErrorCode;
  /** A human-readable message that explains what happened and what to do. */
  readonly detail: string;
  readonly fields?: ProblemFields;
}

/**
 * Thrown while parsing a request, and converted into a response by the error handler. Never used for state
 * machine outcomes.
 */
export class ProblemError extends Error {
  override readonly name = "ProblemError";
  readonly problem: Problem;

  constructor(problem: Problem) {
    super(problem.detail);
    this.problem = problem;
  }
}

/** Creates a validation error for a field of the body, query or path. */
export function invalid(path: string, message: string, max?: number): ProblemError {
  const errors: readonly FieldError[] = [{ path, message, ...(max !== undefined && { max }) }];
  return new ProblemError({ code: "invalid", detail: `${path} ${message}`, fields: { errors } });
}

export function badRequest(detail: string): ProblemError {
  return new ProblemError({ code: "bad-request", detail });
}

/**
 * Returns the error message for a node that has not joined a cluster yet. Only callers authorized for
 * `GET /v1/cluster` see the reason, because it contains member names.
 */
export function notStarted(options: HttpServerOptions, caller: Caller): string {
  const reason = hasRole(caller, "monitor") ? `: ${options.starting()}` : "";
  return `Node ${options.name} has not joined a cluster yet${reason}.`;
}

/**
 * Returns the error for a command that some member might not support. `what` is the subject and verb of the
 * message, such as "a step lease requires".
 */
export function olderMembers(what: string): Problem {
  const detail = `Nothing was changed: ${what} this release of Holdfast on every member, but a member runs an older release or has not reported its version yet.`;
  return { code: "config-conflict", detail, fields: { reason: "version" } };
}

/** Returns an error if the client expects another cluster than this node's. */
export function wrongClusterProblem(
  options: HttpServerOptions,
  headers: Readonly<Record<string, unknown>>,
): Problem | undefined {
  const expected = headers[clusterHeader];
  const own = options.node()?.clusterId;
  if (expected === undefined || own === undefined || expected === own) return undefined;
  const detail = `Node ${options.name} belongs to cluster ${own}, which is not the one in the Holdfast-Cluster header. Check the client's endpoints and the members' addresses. A restore also changes the cluster ID.`;
  return { code: "wrong-cluster", detail };
}

export const tooManyRequests: Problem = {
  code: "overloaded",
  detail: "This node has too many pending requests. Back off and retry.",
  fields: { reason: "requests" },
};

export const tooManyPending: Problem = {
  code: "overloaded",
  detail: "This connection has too many pending requests. Wait for responses before sending more.",
  fields: { reason: "connection" },
};

/**
 * Returns the error for a client that is not reading its responses. If the request submitted a proposal,
 * `generatedIds` is set and the outcome is reported as indeterminate, because the real outcome could need a
 * large response.
 */
export function unreadProblem(generatedIds: ProblemFields | undefined): Problem {
  const why = "This connection has too many unread responses.";
  return generatedIds === undefined
    ? { code: "overloaded", detail: `${why} Read them, then retry.`, fields: { reason: "connection" } }
    : {
        code: "indeterminate",
        detail: `${why} Retry the request to learn its outcome.`,
        fields: generatedIds,
      };
}

/** Reports a bug to the node's operator, and returns the error for the client. */
export function reportBug(options: HttpServerOptions, error: unknown, requestId: string): Problem {
  if (options.internalError !== undefined) options.internalError(error, requestId);
  else if (error instanceof InvariantError) {
    setImmediate(() => {
      throw error;
    });
  } else process.emitWarning(error instanceof Error ? error : String(error));
  return { code: "internal", detail: "Internal server error. Please report this bug with the request ID." };
}

/**
 * Runs work that is not tied to a single request. If the work throws, reports the bug and returns false. An
 * invariant violation is rethrown, because it must crash the process.
 */
export function runGuarded(options: HttpServerOptions, requestId: string, work: () => void): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    reportBug(options, error, requestId);
    return false;
  }
}

/** Builds the body of an error response, and counts the error in the metrics. */
export function problemBody(problem: Problem, requestId: string, options: HttpServerOptions): ProblemBody {
  const { code, detail, fields } = problem;
  options.onRejection?.(code);
  maybeReportLimit(problem, options);
  const { title, status, retryable, retryAfterMs } = errorEntry(code);
  return {
    type: errorType(code),
    title,
    status,
    // Sanitize the message, because it may contain other clients' labels and applications print it verbatim.
    detail: printable(detail),
    instance: requestId,
    code,
    retryable,
    ...(retryAfterMs === undefined ? undefined : { retryAfterMs }),
    ...fields,
  };
}

/** Logs and counts the limit that caused the problem, if one did. */
export function maybeReportLimit({ code, detail, fields }: Problem, options: HttpServerOptions): void {
  if (code === "quota" || code === "overloaded")
    options.onLimit?.(code, String(fields?.[code === "quota" ? "limit" : "reason"]), detail);
}

/**
 * Returns the headers for an error code. `Retry-After` is in whole seconds; the body has the value in
 * milliseconds.
 */
export function headersFor(code: ErrorCode): Record<string, string> {
  if (code === "unauthenticated") return { "www-authenticate": "Bearer" };
  const { retryAfterMs } = errorEntry(code);
  return retryAfterMs === undefined ? {} : { "retry-after": String(Math.ceil(retryAfterMs / 1000)) };
}

/** Returns the headers common to all responses, including the node's name, term and last applied revision. */
export function commonHeaders(options: HttpServerOptions, requestId: string): Record<string, string> {
  const headers: Record<string, string> = {
    "cache-control": "no-store",
    "holdfast-node": options.name,
    "holdfast-request-id": requestId,
  };
  const node = options.node();
  if (node !== undefined) {
    headers[clusterHeader] = node.clusterId;
    headers["holdfast-term"] = String(node.term);
    headers["holdfast-revision"] = String(node.staleView().revision);
  }
  return headers;
}

export const howToRelease =
  "To release a lock, send DELETE /v1/claims/ID with the claimId from the acquire's response and the Holdfast-Session header.";
