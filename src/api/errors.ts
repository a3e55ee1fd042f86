/**
 * The error catalog: every error code that a response can carry, with its status, cause and remedy. The
 * server builds error responses from this table, and clients use it to decide whether to retry. A test keeps
 * docs/reference/errors.md in sync with the table. "Held by another client" and "cannot reach a quorum" never
 * share a code, and "outcome unknown" has a code of its own.
 */

/** One catalog entry. `retryable` means that the same request, with the same IDs, may succeed later. */
export interface ErrorEntry {
  readonly status: number;
  /** Short summary, constant for each code. */
  readonly title: string;
  readonly retryable: boolean;
  /** Suggested delay before a retry, if any. */
  readonly retryAfterMs?: number;
  readonly cause: string;
  readonly remedy: string;
}

export type ErrorCode = keyof typeof errorCatalog;

export const errorCatalog = {
  "not-leader": {
    status: 307,
    title: "Not the leader",
    retryable: true,
    cause: "This node is a follower.",
    remedy: "Resend the same method and body to `Location`.",
  },
  "bad-request": {
    status: 400,
    title: "Malformed request",
    retryable: false,
    cause: "Invalid JSON, a malformed URL, or no session ID.",
    remedy: "Correct the request.",
  },
  unauthenticated: {
    status: 401,
    title: "Authentication required",
    retryable: false,
    cause:
      "The access token is `missing`, `malformed` (truncated) or `unknown`, or a JWT failed a check (`jwt-…`); see `reason`.",
    remedy: "Send a valid access token in `Holdfast-Token`.",
  },
  forbidden: {
    status: 403,
    title: "Permission denied",
    retryable: false,
    cause: "The access token lacks the role given in `needs`.",
    remedy: "Check the access token's permissions with `GET /v1/whoami`.",
  },
  "not-holder": {
    status: 403,
    title: "Claim belongs to another session",
    retryable: false,
    cause: "Only the session that created a claim can release, cancel or shrink it.",
    remedy: "Use that session, or revoke the claim.",
  },
  "foreign-origin": {
    status: 403,
    title: "Cross-origin request rejected",
    retryable: false,
    cause: "A browser sent the request from another origin (`Origin`, `Sec-Fetch-Site`).",
    remedy: "Call the API from your backend.",
  },
  "not-found": {
    status: 404,
    title: "Not found",
    retryable: false,
    cause:
      "The route or object does not exist. Ended sessions and claims are retained only for a limited time.",
    remedy: "Check the path and the ID.",
  },
  "method-not-allowed": {
    status: 405,
    title: "Method not allowed",
    retryable: false,
    cause: "The path does not support this method.",
    remedy: "Use a method listed in `Allow`.",
  },
  "request-timeout": {
    status: 408,
    title: "Request timed out",
    retryable: true,
    cause: "The headers took more than 5 s to arrive, or the whole request took more than 10 s.",
    remedy: "Retry.",
  },
  "session-conflict": {
    status: 409,
    title: "Session ID in use",
    retryable: false,
    cause: "A live session has this ID with a different TTL, lock-delay, label or metadata.",
    remedy: "Use a new ID.",
  },
  "claim-conflict": {
    status: 409,
    title: "Claim ID in use",
    retryable: false,
    cause:
      "The ID was used for a different session or resource, or by a claim that is no longer retained (`forgotten`).",
    remedy: "Use a new ID.",
  },
  "claim-ended": {
    status: 409,
    title: "Claim already ended",
    retryable: false,
    cause: "The claim was released or cancelled.",
    remedy: "Acquire again with a new ID.",
  },
  "claim-lost": {
    status: 409,
    title: "Lock lost",
    retryable: false,
    cause: "The hold ended before it was released; see `reason`.",
    remedy: "Stop working. Work done under the hold may have run unprotected.",
  },
  "note-conflict": {
    status: 409,
    title: "Note not written",
    retryable: false,
    cause: "The claim changed after the revision in `seen`.",
    remedy: "Check its current state in `claim`.",
  },
  "note-changed": {
    status: 409,
    title: "Note mismatch",
    retryable: false,
    cause: "The current note differs from `replaces`, so the new note was not written.",
    remedy: "Check the current note in `claim`.",
  },
  "already-held": {
    status: 409,
    title: "Lock already held by this owner",
    retryable: false,
    cause: "The `owner` holds the lock in a mode that covers this request.",
    remedy: "Use the existing hold, returned in `claim`.",
  },
  "already-waiting": {
    status: 409,
    title: "Owner already waiting",
    retryable: false,
    cause: "An `owner` can have only one waiting claim.",
    remedy: "Cancel the claim returned in `claim`, or use a different owner.",
  },
  deadlock: {
    status: 409,
    title: "Deadlock detected",
    retryable: false,
    cause: "Waiting would create the wait-for cycle listed in `blockedBy`. Existing holds are unaffected.",
    remedy: "Release your own claim (the last one in `blockedBy`), then retry.",
  },
  superseded: {
    status: 409,
    title: "Superseded by a newer claim",
    retryable: false,
    cause:
      "The claim in `blockedBy` has the same `latest` key and replaced this one. For a scheduled run, a later scheduled time has started or succeeded.",
    remedy: "Usually nothing.",
  },
  "kind-mismatch": {
    status: 409,
    title: "Wrong resource type",
    retryable: false,
    cause: "A lock and a semaphore cannot share a name; `is` gives the current type.",
    remedy: "Use a different name.",
  },
  "capacity-conflict": {
    status: 409,
    title: "Capacity mismatch",
    retryable: false,
    cause: "Other claims use a different `capacity`, or an operator's exceeds that of a claim for slots.",
    remedy: "Omit `capacity`, send the same value, or set it with `PUT`.",
  },
  "in-use": {
    status: 409,
    title: "Semaphore in use",
    retryable: false,
    cause: "The semaphore has holders or waiters.",
    remedy: "Wait for them to finish. Capacity 0 rejects the waiters and all new requests.",
  },
  "config-conflict": {
    status: 409,
    title: "Cluster cannot make this change now",
    retryable: false,
    cause:
      "See `reason`: another change is in progress, quorum would be lost, the node is not waiting to join, the membership has changed, or a member may be running an older release (`version`).",
    remedy: "Check `holdfast cluster status`.",
  },
  "session-expired": {
    status: 410,
    title: "Session ended",
    retryable: false,
    cause: "The session and all its claims have ended; see `ended`.",
    remedy: "Open a new session.",
  },
  "too-large": {
    status: 413,
    title: "Request body too large",
    retryable: false,
    cause:
      "The body exceeds `node.bodyBytes` (64 KiB), or a batch exceeds `node.batchBytes` (1 MiB) or 256 operations.",
    remedy: "Send less.",
  },
  "uri-too-long": {
    status: 414,
    title: "URL too long",
    retryable: false,
    cause: "Path and query exceed 4,096 characters.",
    remedy: "Shorten them.",
  },
  "unsupported-media-type": {
    status: 415,
    title: "Unsupported media type",
    retryable: false,
    cause: "The body is not declared as JSON.",
    remedy: "Send `Content-Type: application/json`.",
  },
  "unknown-host": {
    status: 421,
    title: "Host not allowed",
    retryable: false,
    cause: "The `Host` header names a host that is not in the cluster file.",
    remedy: "Add the host to `security.hosts`.",
  },
  "wrong-cluster": {
    status: 421,
    title: "Node of another cluster",
    retryable: false,
    cause: "The `Holdfast-Cluster` header names another cluster. A restore also changes the cluster ID.",
    remedy: "Try a configured endpoint. If that has the new ID too, treat all holds as lost and adopt it.",
  },
  invalid: {
    status: 422,
    title: "Validation failed",
    retryable: false,
    cause: "One or more fields are invalid.",
    remedy: "Correct each field listed in `errors`.",
  },
  "exceeds-capacity": {
    status: 422,
    title: "Too many permits requested",
    retryable: false,
    cause: "The request exceeds the semaphore's `capacity`.",
    remedy: "Request fewer.",
  },
  locked: {
    status: 423,
    title: "Lock unavailable",
    retryable: false,
    cause: "A try-lock failed; see `reason`, `blockedBy`, `delayedBy` and `availableInMs`.",
    remedy: "To wait in the queue, set `waitMs` and use a new claim ID.",
  },
  "wait-timeout": {
    status: 423,
    title: "Timed out waiting",
    retryable: false,
    cause: "`waitMs` elapsed and the claim ended.",
    remedy: "Acquire again with a new ID.",
  },
  "upgrade-required": {
    status: 426,
    title: "WebSocket required",
    retryable: false,
    cause: "This endpoint accepts only WebSocket connections.",
    remedy: "Use a WebSocket client, and configure any proxy to forward `Connection` and `Upgrade`.",
  },
  "tls-required": {
    status: 426,
    title: "TLS required",
    retryable: false,
    cause: "Plain HTTP was sent to a TLS port.",
    remedy: "Use `https://` and trust the cluster's `ca.crt`.",
  },
  quota: {
    status: 429,
    title: "Quota exceeded",
    retryable: true,
    retryAfterMs: 1_000,
    cause: "A quota was reached; `limit` is its name and `max` its value.",
    remedy: "Release claims or sessions, or raise the limit.",
  },
  "headers-too-large": {
    status: 431,
    title: "Headers too large",
    retryable: false,
    cause: "The request line and headers exceed 24 KiB.",
    remedy: "Send fewer.",
  },
  internal: {
    status: 500,
    title: "Internal error",
    retryable: false,
    cause: "A server bug. The outcome is unknown.",
    remedy: "Report it with the request ID.",
  },
  "no-leader": {
    status: 503,
    title: "No leader",
    retryable: true,
    retryAfterMs: 500,
    cause: "An election is in progress, or quorum is lost.",
    remedy: "Retry. If the error persists, check the nodes.",
  },
  indeterminate: {
    status: 503,
    title: "Outcome unknown",
    retryable: true,
    retryAfterMs: 200,
    cause: "Leadership was lost mid-request, or the client left too many responses unread.",
    remedy: "Retry with the same IDs; the request is idempotent.",
  },
  overloaded: {
    status: 503,
    title: "Node overloaded",
    retryable: true,
    retryAfterMs: 1_000,
    cause: "A queue, log, memory or connection limit was reached; see `reason`.",
    remedy: "Back off and retry.",
  },
  "shutting-down": {
    status: 503,
    title: "Node shutting down",
    retryable: true,
    retryAfterMs: 200,
    cause: "The node is stopping.",
    remedy: "Retry on another node. Waiting claims keep their place.",
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>;

/** All error codes, in catalog order. */
export const errorCodes = Object.keys(errorCatalog) as readonly ErrorCode[];

/** Codes reserved for future features. This version never returns them. */
export const reservedErrorCodes = ["fence-mismatch", "compacted", "no-quorum"] as const;

/** Returns the catalog entry for a code, widened to `ErrorEntry`. */
export function errorEntry(code: ErrorCode): ErrorEntry {
  return errorCatalog[code];
}

/** Returns the `type` URN of a problem document with this code. */
export function errorType(code: ErrorCode): string {
  return `urn:holdfast:error:${code}`;
}

/** Returns false for a code that only a newer release knows. */
export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === "string" && Object.hasOwn(errorCatalog, code);
}
