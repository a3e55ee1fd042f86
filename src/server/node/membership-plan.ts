/**
 * Translates an operator's request (add n4, replace n3, remove n2) into a target set of members. Resolves
 * names to incarnations and reports the quorum before and after, or the reason for rejecting the request.
 * Only this file deals with names; the Raft core knows only IDs. The core also decides whether a change may
 * start now (`raft/conf-change.ts`).
 */
import { memberId, memberName } from "../../base/identity.ts";
import { compareStrings } from "../../base/order.ts";
import { addressOf, learnersOf, replicasOf } from "../../core/raft/configuration.ts";
import type {
  AddressesByMember,
  Configuration,
  ConfigurationAt,
  MemberAddresses,
  MemberId,
} from "../../core/raft/types.ts";
import type { Joiner } from "../transport/contract.ts";
import type {
  ChangePhase,
  JoinRequest,
  MembershipRequest,
  PlanRejection,
  QuorumSummary,
} from "./contract.ts";

interface MembersPlan {
  readonly before: readonly MemberId[];
  /** The arguments of `changeMembers`. */
  readonly wished: readonly MemberId[];
  readonly addresses: AddressesByMember;
}

export type MembersPlanning =
  | { readonly kind: "plan"; readonly plan: MembersPlan }
  /** The membership is already as requested, or a change to the requested membership is in progress. */
  | { readonly kind: "done"; readonly before: readonly MemberId[] }
  | { readonly kind: "refused"; readonly reason: PlanRejection; readonly names: readonly string[] };

interface MembershipContext {
  /** The latest configuration, committed or not. */
  readonly at: ConfigurationAt;
  readonly joiners: readonly Joiner[];
}

export function planMembers(request: MembershipRequest, { at, joiners }: MembershipContext): MembersPlanning {
  const { configuration } = at;
  // If a change is in progress, use its target membership as the starting point.
  const before = configuration.wished.length > 0 ? configuration.wished : configuration.voters;
  const named = before.find((id) => memberName(id) === request.name);
  const addresses = configuration.addresses ?? {};
  const planned = (target: readonly MemberId[], added: AddressesByMember = {}): MembersPlanning => ({
    kind: "plan",
    plan: { before, wished: target, addresses: { ...addresses, ...added } },
  });
  const unknown = (): MembersPlanning => ({
    kind: "refused",
    reason: "unknown",
    names: before.map(memberName),
  });

  const isLeaving = replicasOf(configuration).some((id) => memberName(id) === request.name);
  if (request.kind === "remove" && named === undefined && isLeaving) return { kind: "done", before };
  if (request.kind === "remove")
    return named === undefined ? unknown() : planned(without(named, { before, configuration }));
  const joinerName = request.kind === "replace" ? (request.by ?? request.name) : request.name;
  // Exclude nodes that have already been added. They may still be listed as waiting to join until every node
  // has learned of the change.
  const waiting = joiners.filter(
    ({ member }) => memberName(member) === joinerName && !before.includes(member),
  );
  const candidates =
    request.incarnation === undefined
      ? waiting
      : waiting.filter(({ member }) => member === memberId(joinerName, request.incarnation ?? ""));
  const [joiner] = candidates;
  // Detect a retry of a replacement that is still in progress: the target membership already includes the new
  // node, and the old one has not been removed yet.
  const isBeingReplaced =
    before.some((id) => memberName(id) === joinerName) &&
    replicasOf(configuration).some((id) => memberName(id) === request.name && !before.includes(id));
  if (request.kind === "replace" && joiner === undefined && isBeingReplaced) return { kind: "done", before };
  if (request.kind === "replace" && named === undefined) return unknown();
  if (candidates.length > 1)
    return { kind: "refused", reason: "ambiguous", names: candidates.map(({ member }) => member) };
  if (joiner === undefined) {
    if (request.kind === "add" && named !== undefined)
      return planAddressChange(request, named, { before, addresses });
    return { kind: "refused", reason: "not-waiting", names: joiners.map(({ member }) => memberName(member)) };
  }
  const { member } = joiner;
  const joinerAddresses: MemberAddresses = {
    peer: request.peer ?? joiner.peer,
    http: request.http ?? joiner.http,
  };
  const replaced = request.kind === "replace" ? named : undefined;
  const taken = before.find((id) => memberName(id) === joinerName && id !== replaced);
  if (taken !== undefined) return { kind: "refused", reason: "name-taken", names: [taken] };
  return planned([...before.filter((id) => id !== replaced), member], { [member]: joinerAddresses });
}

/**
 * Returns the member list without `named`. Removing a learner cancels the change that was adding it. If the
 * learner was meant to replace a voter, that voter is kept, because the cluster may need it for a quorum.
 */
function without(
  named: MemberId,
  { before, configuration }: Pick<MembersPlan, "before"> & Pick<ConfigurationAt, "configuration">,
): readonly MemberId[] {
  const remaining = before.filter((id) => id !== named);
  if (!learnersOf(configuration).includes(named)) return remaining;
  const names = new Set(remaining.map(memberName));
  return [...remaining, ...configuration.voters.filter((id) => !names.has(memberName(id)))];
}

/**
 * Plans an `add` request for a node that is already a member. Such a request can only change the member's
 * addresses.
 */
function planAddressChange(
  { peer, http }: JoinRequest,
  member: MemberId,
  { before, addresses }: Pick<MembersPlan, "before" | "addresses">,
): MembersPlanning {
  const known = addressOf({ addresses }, member);
  if (peer === undefined || http === undefined || (peer === known?.peer && http === known.http))
    return { kind: "done", before };
  return {
    kind: "plan",
    plan: { before, wished: before, addresses: { ...addresses, [member]: { peer, http } } },
  };
}

/**
 * Resolves a member ID or name. During a replacement, the old and the new member can share a name. If one of
 * the two is the leader, the name resolves to the leader, because clients are redirected there. Otherwise the
 * name resolves to the new member.
 */
export function resolveMember(
  configuration: Configuration,
  idOrName: string,
  leader: MemberId | undefined,
): MemberId | undefined {
  const named = replicasOf(configuration).filter((id) => memberName(id) === memberName(idOrName));
  return named.find((id) => id === idOrName) ?? named.find((id) => id === leader) ?? named.at(-1);
}

export function quorumSummaryOf(voters: readonly MemberId[]): QuorumSummary {
  const quorum = Math.floor(voters.length / 2) + 1;
  return { voters: voters.map(memberName).sort(compareStrings), quorum, mayFail: voters.length - quorum };
}

export function phaseOf({ configuration }: ConfigurationAt): ChangePhase {
  if (configuration.outgoing.length > 0) return "joint";
  return learnersOf(configuration).length > 0 ? "catching-up" : "at-rest";
}
