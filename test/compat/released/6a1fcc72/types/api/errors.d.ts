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
export declare const errorCatalog: {
    readonly "not-leader": {
        readonly status: 307;
        readonly title: "Not the leader";
        readonly retryable: true;
        readonly cause: "This node is a follower.";
        readonly remedy: "Resend the same method and body to `Location`.";
    };
    readonly "bad-request": {
        readonly status: 400;
        readonly title: "Malformed request";
        readonly retryable: false;
        readonly cause: "Invalid JSON, a malformed URL, or no session ID.";
        readonly remedy: "Correct the request.";
    };
    readonly unauthenticated: {
        readonly status: 401;
        readonly title: "Authentication required";
        readonly retryable: false;
        readonly cause: "The access token is `missing`, `malformed` (truncated) or `unknown`, or a JWT failed a check (`jwt-…`); see `reason`.";
        readonly remedy: "Send a valid access token in `Holdfast-Token`.";
    };
    readonly forbidden: {
        readonly status: 403;
        readonly title: "Permission denied";
        readonly retryable: false;
        readonly cause: "The access token lacks the role given in `needs`.";
        readonly remedy: "Check the access token's permissions with `GET /v1/whoami`.";
    };
    readonly "not-holder": {
        readonly status: 403;
        readonly title: "Claim belongs to another session";
        readonly retryable: false;
        readonly cause: "Only the session that created a claim can release, cancel or shrink it.";
        readonly remedy: "Use that session, or revoke the claim.";
    };
    readonly "foreign-origin": {
        readonly status: 403;
        readonly title: "Cross-origin request rejected";
        readonly retryable: false;
        readonly cause: "A browser sent the request from another origin (`Origin`, `Sec-Fetch-Site`).";
        readonly remedy: "Call the API from your backend.";
    };
    readonly "not-found": {
        readonly status: 404;
        readonly title: "Not found";
        readonly retryable: false;
        readonly cause: "The route or object does not exist. Ended sessions and claims are retained only for a limited time.";
        readonly remedy: "Check the path and the ID.";
    };
    readonly "method-not-allowed": {
        readonly status: 405;
        readonly title: "Method not allowed";
        readonly retryable: false;
        readonly cause: "The path does not support this method.";
        readonly remedy: "Use a method listed in `Allow`.";
    };
    readonly "request-timeout": {
        readonly status: 408;
        readonly title: "Request timed out";
        readonly retryable: true;
        readonly cause: "The headers took more than 5 s to arrive, or the whole request took more than 10 s.";
        readonly remedy: "Retry.";
    };
    readonly "session-conflict": {
        readonly status: 409;
        readonly title: "Session ID in use";
        readonly retryable: false;
        readonly cause: "A live session has this ID with a different TTL, lock-delay, label or metadata.";
        readonly remedy: "Use a new ID.";
    };
    readonly "claim-conflict": {
        readonly status: 409;
        readonly title: "Claim ID in use";
        readonly retryable: false;
        readonly cause: "The ID was used for a different session or resource, or by a claim that is no longer retained (`forgotten`).";
        readonly remedy: "Use a new ID.";
    };
    readonly "claim-ended": {
        readonly status: 409;
        readonly title: "Claim already ended";
        readonly retryable: false;
        readonly cause: "The claim was released or cancelled.";
        readonly remedy: "Acquire again with a new ID.";
    };
    readonly "claim-lost": {
        readonly status: 409;
        readonly title: "Lock lost";
        readonly retryable: false;
        readonly cause: "The hold ended before it was released; see `reason`.";
        readonly remedy: "Stop working. Work done under the hold may have run unprotected.";
    };
    readonly "note-conflict": {
        readonly status: 409;
        readonly title: "Note not written";
        readonly retryable: false;
        readonly cause: "The claim changed after the revision in `seen`.";
        readonly remedy: "Check its current state in `claim`.";
    };
    readonly "note-changed": {
        readonly status: 409;
        readonly title: "Note mismatch";
        readonly retryable: false;
        readonly cause: "The current note differs from `replaces`, so the new note was not written.";
        readonly remedy: "Check the current note in `claim`.";
    };
    readonly "already-held": {
        readonly status: 409;
        readonly title: "Lock already held by this owner";
        readonly retryable: false;
        readonly cause: "The `owner` holds the lock in a mode that covers this request.";
        readonly remedy: "Use the existing hold, returned in `claim`.";
    };
    readonly "already-waiting": {
        readonly status: 409;
        readonly title: "Owner already waiting";
        readonly retryable: false;
        readonly cause: "An `owner` can have only one waiting claim.";
        readonly remedy: "Cancel the claim returned in `claim`, or use a different owner.";
    };
    readonly deadlock: {
        readonly status: 409;
        readonly title: "Deadlock detected";
        readonly retryable: false;
        readonly cause: "Waiting would create the wait-for cycle listed in `blockedBy`. Existing holds are unaffected.";
        readonly remedy: "Release your own claim (the last one in `blockedBy`), then retry.";
    };
    readonly superseded: {
        readonly status: 409;
        readonly title: "Superseded by a newer claim";
        readonly retryable: false;
        readonly cause: "The claim in `blockedBy` has the same `latest` key and replaced this one.";
        readonly remedy: "Usually nothing.";
    };
    readonly "kind-mismatch": {
        readonly status: 409;
        readonly title: "Wrong resource type";
        readonly retryable: false;
        readonly cause: "A lock and a semaphore cannot share a name; `is` gives the current type.";
        readonly remedy: "Use a different name.";
    };
    readonly "capacity-conflict": {
        readonly status: 409;
        readonly title: "Capacity mismatch";
        readonly retryable: false;
        readonly cause: "The semaphore already exists with a different capacity; see `capacity`.";
        readonly remedy: "Omit `capacity`, send the same value, or resize with `PUT`.";
    };
    readonly "in-use": {
        readonly status: 409;
        readonly title: "Semaphore in use";
        readonly retryable: false;
        readonly cause: "The semaphore has holders or waiters.";
        readonly remedy: "Wait for them to finish. Capacity 0 rejects the waiters and all new requests.";
    };
    readonly "config-conflict": {
        readonly status: 409;
        readonly title: "Cluster cannot make this change now";
        readonly retryable: false;
        readonly cause: "See `reason`: another change is in progress, quorum would be lost, the node is not waiting to join, the membership has changed, or a member may be running an older release (`version`).";
        readonly remedy: "Check `holdfast cluster status`.";
    };
    readonly "session-expired": {
        readonly status: 410;
        readonly title: "Session ended";
        readonly retryable: false;
        readonly cause: "The session and all its claims have ended; see `ended`.";
        readonly remedy: "Open a new session.";
    };
    readonly "too-large": {
        readonly status: 413;
        readonly title: "Request body too large";
        readonly retryable: false;
        readonly cause: "The body exceeds `node.bodyBytes` (64 KiB), or a batch exceeds `node.batchBytes` (1 MiB) or 256 operations.";
        readonly remedy: "Send less.";
    };
    readonly "uri-too-long": {
        readonly status: 414;
        readonly title: "URL too long";
        readonly retryable: false;
        readonly cause: "Path and query exceed 4,096 characters.";
        readonly remedy: "Shorten them.";
    };
    readonly "unsupported-media-type": {
        readonly status: 415;
        readonly title: "Unsupported media type";
        readonly retryable: false;
        readonly cause: "The body is not declared as JSON.";
        readonly remedy: "Send `Content-Type: application/json`.";
    };
    readonly "unknown-host": {
        readonly status: 421;
        readonly title: "Host not allowed";
        readonly retryable: false;
        readonly cause: "The `Host` header names a host that is not in the cluster file.";
        readonly remedy: "Add the host to `security.hosts`.";
    };
    readonly "wrong-cluster": {
        readonly status: 421;
        readonly title: "Node of another cluster";
        readonly retryable: false;
        readonly cause: "The `Holdfast-Cluster` header names another cluster. A restore also changes the cluster ID.";
        readonly remedy: "Try a configured endpoint. If that has the new ID too, treat all holds as lost and adopt it.";
    };
    readonly invalid: {
        readonly status: 422;
        readonly title: "Validation failed";
        readonly retryable: false;
        readonly cause: "One or more fields are invalid.";
        readonly remedy: "Correct each field listed in `errors`.";
    };
    readonly "exceeds-capacity": {
        readonly status: 422;
        readonly title: "Too many permits requested";
        readonly retryable: false;
        readonly cause: "The request exceeds the semaphore's `capacity`.";
        readonly remedy: "Request fewer.";
    };
    readonly locked: {
        readonly status: 423;
        readonly title: "Lock unavailable";
        readonly retryable: false;
        readonly cause: "A try-lock failed; see `reason`, `blockedBy`, `delayedBy` and `availableInMs`.";
        readonly remedy: "To wait in the queue, set `waitMs` and use a new claim ID.";
    };
    readonly "wait-timeout": {
        readonly status: 423;
        readonly title: "Timed out waiting";
        readonly retryable: false;
        readonly cause: "`waitMs` elapsed and the claim ended.";
        readonly remedy: "Acquire again with a new ID.";
    };
    readonly "upgrade-required": {
        readonly status: 426;
        readonly title: "WebSocket required";
        readonly retryable: false;
        readonly cause: "This endpoint accepts only WebSocket connections.";
        readonly remedy: "Use a WebSocket client, and configure any proxy to forward `Connection` and `Upgrade`.";
    };
    readonly "tls-required": {
        readonly status: 426;
        readonly title: "TLS required";
        readonly retryable: false;
        readonly cause: "Plain HTTP was sent to a TLS port.";
        readonly remedy: "Use `https://` and trust the cluster's `ca.crt`.";
    };
    readonly quota: {
        readonly status: 429;
        readonly title: "Quota exceeded";
        readonly retryable: true;
        readonly retryAfterMs: 1000;
        readonly cause: "A quota was reached; `limit` is its name and `max` its value.";
        readonly remedy: "Release claims or sessions, or raise the limit.";
    };
    readonly "headers-too-large": {
        readonly status: 431;
        readonly title: "Headers too large";
        readonly retryable: false;
        readonly cause: "The request line and headers exceed 24 KiB.";
        readonly remedy: "Send fewer.";
    };
    readonly internal: {
        readonly status: 500;
        readonly title: "Internal error";
        readonly retryable: false;
        readonly cause: "A server bug. The outcome is unknown.";
        readonly remedy: "Report it with the request ID.";
    };
    readonly "no-leader": {
        readonly status: 503;
        readonly title: "No leader";
        readonly retryable: true;
        readonly retryAfterMs: 500;
        readonly cause: "An election is in progress, or quorum is lost.";
        readonly remedy: "Retry. If the error persists, check the nodes.";
    };
    readonly indeterminate: {
        readonly status: 503;
        readonly title: "Outcome unknown";
        readonly retryable: true;
        readonly retryAfterMs: 200;
        readonly cause: "Leadership was lost mid-request, or the client left too many responses unread.";
        readonly remedy: "Retry with the same IDs; the request is idempotent.";
    };
    readonly overloaded: {
        readonly status: 503;
        readonly title: "Node overloaded";
        readonly retryable: true;
        readonly retryAfterMs: 1000;
        readonly cause: "A queue, log, memory or connection limit was reached; see `reason`.";
        readonly remedy: "Back off and retry.";
    };
    readonly "shutting-down": {
        readonly status: 503;
        readonly title: "Node shutting down";
        readonly retryable: true;
        readonly retryAfterMs: 200;
        readonly cause: "The node is stopping.";
        readonly remedy: "Retry on another node. Waiting claims keep their place.";
    };
};
/** All error codes, in catalog order. */
export declare const errorCodes: readonly ErrorCode[];
/** Codes reserved for future features. This version never returns them. */
export declare const reservedErrorCodes: readonly ["fence-mismatch", "compacted", "no-quorum"];
/** Returns the catalog entry for a code, widened to `ErrorEntry`. */
export declare function errorEntry(code: ErrorCode): ErrorEntry;
/** Returns the `type` URN of a problem document with this code. */
export declare function errorType(code: ErrorCode): string;
/** Returns false for a code that only a newer release knows. */
export declare function isErrorCode(code: unknown): code is ErrorCode;
