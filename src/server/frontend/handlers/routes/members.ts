/**
 * /v1/cluster/members: membership changes requested by an operator. Responds as soon as the change is in the
 * leader's log; `GET /v1/cluster` shows the change's progress. Leadership is first confirmed with a quorum,
 * so that a deposed leader does not reject a request that the new leader would accept.
 */
import type { RemoveMemberBody } from "../../../../api/schemas.ts";
import type { MembersChange } from "../../../../api/types.ts";
import { unreachable } from "../../../../base/assert.ts";
import { memberName } from "../../../../base/identity.ts";
import type { MembershipRequest, MembershipResult, QuorumSummary } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { invalid } from "../render/problems.ts";
import { decodedParam } from "../request/fields.ts";

export function postMembers(exchange: Exchange<"post-members">): void {
  const { body } = exchange.request;
  const { id, replaces, incarnation, peer, http } = body;
  if ((peer === undefined) !== (http === undefined))
    throw invalid(
      peer === undefined ? "/peer" : "/http",
      "is required: peer and http must be given together",
    );
  const joiner = { incarnation, peer, http };
  change(
    exchange,
    replaces === undefined
      ? { kind: "add", name: id, ...joiner }
      : { kind: "replace", name: replaces, by: id, ...joiner },
    body,
  );
}

export function deleteMember(exchange: Exchange<"delete-member">): void {
  const { body } = exchange.request;
  change(exchange, { kind: "remove", name: decodedParam(exchange) }, body);
}

function change(
  exchange: Exchange,
  request: MembershipRequest,
  { configuration, dryRun }: RemoveMemberBody,
): void {
  const { node } = exchange;
  exchange.readConfirmed(() => {
    const result = node.changeMembers(request, { expected: configuration, isDryRun: dryRun });
    switch (result.kind) {
      case "started":
        return exchange.respond(202, changeView(result));
      case "done":
      case "dry-run":
        return exchange.respond(200, changeView(result));
      case "not-leader":
        return exchange.sendToLeader(result);
      case "refused":
        return rejectChange(exchange, request, result);
      default:
        return unreachable(result);
    }
  });
}

function changeView({
  kind,
  index,
  before,
  after,
}: Extract<MembershipResult, { readonly index: number }>): MembersChange {
  return {
    state: kind,
    configuration: index,
    before: quorumView(before),
    after: quorumView(after),
  };
}

function quorumView({ voters, quorum, mayFail }: QuorumSummary): MembersChange["before"] {
  return { members: voters, quorum, mayFail };
}

function rejectChange(
  exchange: Exchange,
  request: MembershipRequest,
  { reason, names }: Extract<MembershipResult, { readonly kind: "refused" }>,
): void {
  if (reason === "unknown")
    return exchange.reject(
      "not-found",
      `Member "${request.name}" does not exist. Current members: ${names.join(", ")}.`,
    );
  const isLeadersOwn =
    request.kind === "replace" && (request.by ?? request.name) === exchange.node.status().name;
  const detail =
    reason === "not-waiting" && isLeadersOwn
      ? `${request.name} is the leader and cannot be replaced by a node with the same name. Run holdfast cluster transfer-leadership first, then retry.`
      : describeRejection(request, reason, names);
  exchange.reject("config-conflict", detail, { reason });
}

type Reason = Exclude<Extract<MembershipResult, { readonly kind: "refused" }>["reason"], "unknown">;

function describeRejection(request: MembershipRequest, reason: Reason, names: readonly string[]): string {
  const joiner = request.kind === "replace" ? (request.by ?? request.name) : request.name;
  switch (reason) {
    case "not-waiting":
      return (
        `The leader sees no node named ${joiner} waiting to join (waiting: ${names.length === 0 ? "none" : names.join(", ")}). ` +
        `Initialize its data directory and start it: holdfast init --join --config FILE --id ${joiner} --data NEW-DIR; ` +
        `holdfast server --config FILE --id ${joiner} --data NEW-DIR. Then retry.`
      );
    case "ambiguous":
      return `${names.length} nodes named ${joiner} are waiting to join: ${names.join(", ")}. Stop all but one, or specify the incarnation.`;
    case "name-taken":
      return (
        `${joiner} is already a member (${names.join(", ")}). To replace it with the waiting node, run: ` +
        `holdfast cluster replace ${names.map(memberName).join(" ")}.`
      );
    case "stale":
      return "The membership has changed since you last read it. Check holdfast cluster status before retrying.";
    case "changing":
      return "Another membership change is in progress. Retry when holdfast cluster status shows that it has completed.";
    case "not-ready":
      return "The leader was just elected, is transferring leadership, or has a full log. Retry shortly.";
    case "no-quorum":
      return (
        "A quorum of the new membership is not reachable, so the change would make the cluster unavailable. " +
        "Start the members that are down (see holdfast cluster status), then retry."
      );
    case "too-many":
      return "A cluster can have at most 15 members.";
    case "nobody":
      return `Cannot remove ${request.name}, the only member. To shut down the cluster, stop the node and keep or delete its data directory.`;
    case "unchanged":
      return "The cluster already has this membership.";
    case "no-id":
    case "twice":
      return `The member list is invalid (${reason}).`;
    default:
      return unreachable(reason);
  }
}
