/**
 * The reference page for error codes and `reason` values. The type checker ensures that the typed lists are
 * complete.
 */
import { errorCodes, errorEntry, reservedErrorCodes } from "../../../../src/api/errors.ts";
import type { BlockReason, ClaimEndReason, SessionEndReason } from "../../../../src/core/locks/records.ts";
import type { ChangeRejection } from "../../../../src/core/raft/types.ts";
import type { PlanRejection, Reply } from "../../../../src/server/node/contract.ts";
import { code, page, table } from "./markdown.ts";

type Described<Reason extends string> = Readonly<Record<Reason, string>>;
type NodeOverload = Extract<Reply<unknown>, { kind: "overloaded" }>["reason"];

export const reasons: Readonly<Record<string, Described<string>>> = {
  "Waiting or rejected claims": {
    held: "Another claim holds the lock.",
    capacity: "Too few permits are free.",
    "queue-ahead": "An earlier claim is waiting.",
    "lock-delay": "The resource is in lock-delay, or within a `minHoldMs`.",
    "hand-back": "The previous holder may still be working.",
    deadlock: "Waiting would complete a wait-for cycle. Only in a rejection.",
    timeout: "`waitMs` elapsed, and the cause is no longer known.",
    "queue-too-long": "The wait [would time out](clients.md#a-popular-lock). Only in a 429 `quota`.",
  } satisfies Described<BlockReason | "timeout" | "queue-too-long">,
  "Ended claims": {
    released: "The client released it.",
    cancelled: "The client cancelled it or disconnected before receiving the grant.",
    refused: "It was rejected without waiting.",
    "wait-timeout": "`waitMs` elapsed.",
    superseded: "A newer claim with the same `latest` key replaced it.",
    "exceeds-capacity": "The capacity was lowered below the requested permits.",
    "max-hold": "`maxHoldMs` elapsed.",
    revoked: "An operator revoked it.",
    "session-closed": "The client closed its session.",
    "session-expired": "Its session expired.",
    "session-killed": "An operator killed its session.",
    "lease-over": "The Redis key expired.",
  } satisfies Described<ClaimEndReason>,
  "Ended sessions": {
    closed: "The client closed it.",
    expired: "No keepalive arrived within the TTL.",
    killed: "An operator killed it.",
  } satisfies Described<SessionEndReason>,
  "Lost locks in the TypeScript client, besides those of ended claims": {
    lapsed:
      "No keepalive succeeded before the client's deadline. The message [says why](clients.md#keepalives).",
    closed: "The client was closed.",
  },
  "401 unauthenticated": {
    missing: "No token was sent.",
    malformed: "The token is truncated or is not a token.",
    unknown: "The cluster does not know the token.",
    expired: "The token has expired.",
    "jwt-malformed": "The JWT cannot be decoded, is too large, or lacks `kid`, `sub` or `exp`.",
    "jwt-algorithm": "The algorithm is not RS256 or ES256.",
    "jwt-issuer": "The issuer is not in `security.issuers`.",
    "jwt-signature": "The signature is invalid.",
    "jwt-audience": "The JWT is for another audience.",
    "jwt-not-yet-valid": "`nbf` is more than a minute ahead.",
    "jwt-expired": "The JWT is past `expiredGraceMs`.",
    "jwt-claims": "A claim does not fit `require` or `token`.",
  },
  "409 config-conflict": {
    version: "A member runs an older release, or has not reported its version.",
    stale: "The membership differs from `configuration`.",
    changing: "Another membership change is in progress.",
    "not-ready": "The leader is new, is transferring leadership, or has a full log.",
    "no-quorum": "A quorum of the new members is unreachable.",
    "not-waiting": "No node of that name is waiting to join.",
    ambiguous: "Several nodes of that name are waiting to join.",
    "name-taken": "A member already has that name.",
    unchanged: "The membership is already as requested.",
    "too-many": "The cluster would have more than 15 members.",
    nobody: "The cluster would have no members.",
    "no-id": "A member ID or address is invalid.",
    twice: "A member is listed twice.",
    "a transfer is running": "Another leadership transfer is in progress.",
    "it leads already": "The transfer target is the leader.",
    "no such voter": "The transfer target is not a voter.",
    "no reachable voter to hand over to": "No other voter is reachable.",
  } satisfies Described<ChangeRejection | Exclude<PlanRejection, "unknown">> & Described<string>,
  "503 overloaded": {
    queue: "The proposal queue is full.",
    "log-full": "The log has reached `node.logBytes`.",
    notes: "The memory limit for labels and metadata has been reached.",
    claims: "The memory limit for live claims has been reached.",
    requests:
      "The node has too many pending requests, or writes arrive faster than the cluster replicates them.",
    connection: "This connection has too many pending requests or unread responses.",
    connections: "The node has reached `node.connections`.",
    memory: "The memory limit for in-flight request bodies has been reached.",
    watchers: "There are too many long polls for changes, or for a new leader.",
    searches: "There are too many concurrent history requests.",
    snapshot: "The snapshot for this request failed.",
  } satisfies Described<NodeOverload> & Described<string>,
  "503 no-leader": {
    "not-started": "The node has not joined a cluster yet.",
    "jwt-key": "The node does not have the JWT's signing key.",
  },
};

export function errorsPage(): string {
  const rows = errorCodes.map((name) => {
    const { status, retryable, cause, remedy } = errorEntry(name);
    return [String(status), code(name), retryable ? "yes" : "no", cause, remedy];
  });
  return page(
    "Errors and reasons",
    "## Error codes",
    "The [HTTP API](http-api.md#errors) describes the format and how to retry.",
    table(["Status", "Code", "Retryable", "Cause", "Remedy"], rows),
    `Reserved for later versions: ${reservedErrorCodes.map(code).join(", ")}.`,
    "## Reasons",
    "The values of the `reason` field. Each is a fixed identifier, even if it reads like a phrase.",
    ...Object.entries(reasons).flatMap(([subject, described]) => [
      `### ${subject}`,
      table(
        ["Reason", "Meaning"],
        Object.entries(described).map(([reason, meaning]) => [code(reason), meaning]),
      ),
    ]),
  );
}
