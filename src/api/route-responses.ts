/**
 * For each route: the response schema for each status, the possible error codes, and whether a request
 * identifies a session. Tests check every response they receive against this table, and a missing entry is a
 * compile error. Pure.
 */

import type { ErrorCode } from "./errors.ts";
import type { ResponseName } from "./responses.ts";
import { type RouteId, routeOf } from "./routes.ts";

export interface RouteResponses {
  readonly ok: Readonly<Record<number, ResponseName>>;
  /** Route-specific error codes. `codesOf` adds the codes shared by all routes of this kind. */
  readonly codes: readonly ErrorCode[];
  /**
   * Where the request is served. `write` and `read` go to the leader, as a write or a linearizable read.
   * `node` is served by the receiving node. `process` is also served locally, and never fails with
   * `no-leader` or `overloaded`.
   */
  readonly by: "write" | "read" | "node" | "process";
  /** Whether the request must identify a session, in the Holdfast-Session header or in the body. */
  readonly session?: "required" | "optional";
}

const sessionCodes = ["not-found", "session-expired"] as const;
const acquireCodes = [
  ...sessionCodes,
  "claim-conflict",
  "claim-ended",
  "claim-lost",
  "already-held",
  "already-waiting",
  "deadlock",
  "superseded",
  "kind-mismatch",
  "locked",
  "wait-timeout",
  "quota",
  "config-conflict",
] as const;
const permitCodes = ["capacity-conflict", "exceeds-capacity"] as const;
const claimResponses = { 200: "HeldClaim", 202: "WaitingClaim" } as const;

export const routeResponses: Readonly<Record<RouteId, RouteResponses>> = {
  "open-session": {
    ok: { 200: "Session", 201: "Session" },
    codes: [
      "session-conflict",
      "session-expired",
      "quota",
      "config-conflict",
      "not-found",
      "claim-ended",
      "claim-lost",
    ],
    by: "write",
  },
  "list-sessions": { ok: { 200: "Sessions" }, codes: [], by: "read" },
  "get-session": { ok: { 200: "Session" }, codes: sessionCodes, by: "read" },
  "keep-alive": { ok: { 200: "KeepAlive" }, codes: sessionCodes, by: "write" },
  "close-session": { ok: { 200: "EndedSession" }, codes: sessionCodes, by: "write", session: "optional" },
  "kill-session": {
    ok: { 200: "EndedSession" },
    codes: [...sessionCodes, "config-conflict"],
    by: "write",
  },
  "get-session-claims": { ok: { 200: "SessionClaims" }, codes: sessionCodes, by: "read" },
  "acquire-lock": { ok: claimResponses, codes: acquireCodes, by: "write", session: "required" },
  "list-locks": { ok: { 200: "Locks" }, codes: [], by: "read" },
  "get-lock": { ok: { 200: "Lock" }, codes: ["kind-mismatch"], by: "read" },
  "acquire-semaphore": {
    ok: claimResponses,
    codes: [...acquireCodes, ...permitCodes],
    by: "write",
    session: "required",
  },
  "get-oldest": { ok: { 200: "Oldest" }, codes: [], by: "read" },
  // A node redirects this request only if it does not know the caller's permissions yet.
  "get-changes": { ok: { 200: "Changes" }, codes: [], by: "read" },
  "get-history-stats": { ok: { 200: "HistoryStats" }, codes: ["not-found"], by: "read" },
  "get-history": { ok: { 200: "History" }, codes: ["not-found"], by: "read" },
  "list-semaphores": { ok: { 200: "Semaphores" }, codes: [], by: "read" },
  "get-semaphore": { ok: { 200: "Semaphore" }, codes: ["not-found", "kind-mismatch"], by: "read" },
  "set-semaphore": {
    ok: { 200: "Semaphore", 201: "Semaphore" },
    codes: ["kind-mismatch", "quota"],
    by: "write",
  },
  "delete-semaphore": {
    ok: { 200: "DeletedSemaphore" },
    codes: ["not-found", "kind-mismatch", "in-use"],
    by: "write",
  },
  claim: { ok: claimResponses, codes: [...acquireCodes, ...permitCodes], by: "write", session: "required" },
  "get-claim": {
    ok: { 200: "Claim", 202: "WaitingClaim" },
    codes: ["not-found", "already-held", "claim-ended"],
    by: "read",
    session: "optional",
  },
  "release-claim": {
    ok: { 200: "EndedClaim" },
    codes: [...sessionCodes, "not-holder", "claim-lost", "claim-conflict"],
    by: "write",
    session: "required",
  },
  "shrink-claim": {
    ok: { 200: "HeldClaim" },
    codes: [...sessionCodes, "not-holder", "claim-ended", "claim-lost"],
    by: "write",
    session: "required",
  },
  "write-note": {
    ok: { 200: "HeldClaim" },
    codes: [
      ...sessionCodes,
      "not-holder",
      "claim-lost",
      "note-conflict",
      "note-changed",
      "config-conflict",
      "quota",
    ],
    by: "write",
    session: "required",
  },
  "reserve-note": {
    ok: { 200: "NoteReservation" },
    codes: [...sessionCodes, "not-holder", "claim-lost", "config-conflict", "quota"],
    by: "write",
    session: "required",
  },
  "list-notes": { ok: { 200: "Notes" }, codes: [], by: "read" },
  "remove-notes": { ok: { 200: "RemovedNotes" }, codes: ["config-conflict"], by: "write" },
  "start-attempt": {
    ok: { 200: "AttemptStart" },
    codes: [
      ...sessionCodes,
      "not-holder",
      "claim-ended",
      "claim-lost",
      "config-conflict",
      "quota",
      "superseded",
    ],
    by: "write",
  },
  "report-job": {
    ok: { 200: "HeldClaim" },
    codes: [...sessionCodes, "not-holder", "claim-ended", "claim-lost", "config-conflict", "quota"],
    by: "write",
  },
  "list-jobs": { ok: { 200: "Jobs" }, codes: [], by: "read" },
  "remove-job": { ok: { 200: "RemovedJob" }, codes: ["config-conflict"], by: "write" },
  "revoke-claim": {
    ok: { 200: "Claim" },
    codes: ["not-found", "claim-ended", "claim-lost", "config-conflict"],
    by: "write",
  },
  "end-hand-back": { ok: { 200: "EndedHandBack" }, codes: ["config-conflict"], by: "write" },
  "sign-claim": {
    ok: { 200: "HeldClaim" },
    codes: ["not-found", "not-holder", "claim-ended", "claim-lost"],
    by: "read",
    session: "required",
  },
  "check-sequencers": { ok: { 200: "Check" }, codes: [], by: "read" },
  batch: { ok: { 200: "Batch" }, codes: [], by: "write", session: "optional" },
  connect: { ok: {}, codes: ["upgrade-required"], by: "read" },
  // Only a node that has been removed from the cluster redirects this request.
  "get-cluster": { ok: { 200: "Cluster" }, codes: ["not-leader", "overloaded"], by: "node" },
  "transfer-leadership": {
    ok: { 200: "HandOver", 202: "HandOver" },
    codes: ["config-conflict"],
    by: "read",
  },
  "post-members": {
    ok: { 200: "MembersChange", 202: "MembersChange" },
    codes: ["config-conflict", "not-found"],
    by: "read",
  },
  "delete-member": {
    ok: { 200: "MembersChange", 202: "MembersChange" },
    codes: ["config-conflict", "not-found"],
    by: "read",
  },
  "make-snapshot": { ok: { 200: "Snapshot" }, codes: [], by: "node" },
  "get-backup": { ok: { 200: "Backup" }, codes: [], by: "read" },
  "confirm-backup": { ok: { 200: "BackupConfirmation" }, codes: [], by: "node" },
  "get-settings": { ok: { 200: "Settings" }, codes: [], by: "read" },
  "put-settings": { ok: { 200: "Settings" }, codes: [], by: "write" },
  livez: { ok: { 200: "Health" }, codes: [], by: "process" },
  readyz: { ok: { 200: "Health" }, codes: [], by: "process" },
  stopz: { ok: { 200: "Health" }, codes: [], by: "process" },
  "get-metrics": { ok: { 200: "Metrics" }, codes: [], by: "process" },
  "list-tokens": { ok: { 200: "Tokens" }, codes: [], by: "read" },
  "set-token": {
    ok: { 200: "Token", 201: "Token" },
    codes: ["config-conflict", "quota"],
    by: "write",
  },
  "delete-token": { ok: { 200: "DeletedToken" }, codes: ["not-found", "config-conflict"], by: "write" },
  "end-token-sessions": { ok: { 200: "EndedSessions" }, codes: ["config-conflict"], by: "write" },
  whoami: { ok: { 200: "Whoami" }, codes: [], by: "node" },
  "get-openapi": { ok: { 200: "OpenApi" }, codes: [], by: "process" },
  "get-page": { ok: { 200: "Page" }, codes: [], by: "process" },
  "get-page-file": { ok: { 200: "PageFile" }, codes: ["not-found"], by: "process" },
};

/** Codes that any route can return because of an HTTP-level error or a server bug. */
const commonCodes = [
  "bad-request",
  "request-timeout",
  "uri-too-long",
  "headers-too-large",
  "tls-required",
  "internal",
] as const;

/** Returns the distinct error codes that a route can return. */
export function codesOf(id: RouteId): readonly ErrorCode[] {
  const { codes, by } = routeResponses[id];
  const { body, query, path } = routeOf(id);
  const found = new Set<ErrorCode>([...commonCodes, ...codes]);
  const isValidated = body !== undefined || query.additionalProperties === false || path.includes("{");
  if (isValidated) found.add("invalid");
  if (body !== undefined) found.add("too-large").add("unsupported-media-type");
  // Health checks respond to every caller, even during shutdown.
  if (routeOf(id).needs !== "none") found.add("unauthenticated").add("forbidden");
  if (id !== "livez" && id !== "readyz" && id !== "stopz")
    found.add("unknown-host").add("wrong-cluster").add("foreign-origin").add("shutting-down");
  if (by !== "process") found.add("no-leader").add("overloaded");
  if (by === "read" || by === "write") found.add("not-leader");
  if (by === "write") found.add("indeterminate");
  return [...found];
}
