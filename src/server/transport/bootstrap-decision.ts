/**
 * Decides how new nodes bootstrap a cluster without a coordinator, and how a node that crashed during
 * bootstrap catches up. Does no I/O. Each incarnation (a node's data directory) is bound to at most one
 * cluster ID, before it casts any vote. Wiped nodes can therefore never vote as members of the old cluster,
 * and a single reachable member of an existing cluster prevents a second bootstrap.
 */
import { createHash } from "node:crypto";
import { type Identity, identityMember, isMember, type Roster } from "../../base/identity.ts";
import { compareStrings } from "../../base/order.ts";
import type { TransportRejection } from "./contract.ts";
import { type Hello, type KnownMembers, knownIncarnation } from "./hello.ts";
import { createRejection, notAMemberMessage, reinitializedMessage } from "./rejection.ts";

/** An initial member as listed in the cluster file: its name and peer address. */
export interface MemberAddress {
  readonly id: string;
  readonly host: string;
  /** 1 to 65535. */
  readonly port: number;
}

/**
 * The data that a node records when it enters a cluster. This record is written to the store, the anchor and
 * the identity, in that order.
 */
export interface ClusterEnrollment {
  readonly clusterId: string;
  readonly roster: Roster;
  /**
   * 0 for an initial member. For a joining node, the index of the committed configuration that includes it.
   */
  readonly since: number;
}

export type JoiningDecision =
  /** `members` lists the cluster members that are connected, and is empty if there are none. */
  | { readonly kind: "waiting"; readonly members: readonly string[] }
  | { readonly kind: "join"; readonly foundation: ClusterEnrollment; readonly known: KnownMembers };

export type BootstrapDecision =
  /**
   * For each name in `ambiguous`, two incarnations are connected at the same time, and the operator must stop
   * one of them.
   */
  | { readonly kind: "waiting"; readonly missing: readonly string[]; readonly ambiguous: readonly string[] }
  /** All initial members are connected, are new, and have the same cluster file. */
  | { readonly kind: "found"; readonly foundation: ClusterEnrollment }
  /**
   * The other nodes have bootstrapped a cluster that includes this incarnation, but this node crashed before
   * recording it.
   */
  | { readonly kind: "adopt"; readonly foundation: ClusterEnrollment }
  /** A cluster with these member names already exists, but it does not include this incarnation. */
  | { readonly kind: "refuse"; readonly rejection: TransportRejection };

/**
 * Returns a digest (64 hex digits) that is the same on all nodes whose cluster files agree on the bootstrap
 * inputs.
 */
export function bootstrapDigest(input: {
  readonly clusterName: string;
  /** The hash of the backup that all initial members are restored from. */
  readonly seed?: string | undefined;
  readonly members: readonly MemberAddress[];
}): string {
  const members = [...input.members]
    .sort((a, b) => compareStrings(a.id, b.id))
    .map(({ id, host, port }) => [id, host, port]);
  const seed = input.seed === undefined ? [] : [input.seed];
  // The null is unused, but members of all releases must compute the same digest.
  return sha256Hex(JSON.stringify(["holdfast-founders", input.clusterName, null, members, ...seed]));
}

/**
 * Returns the cluster ID (32 hex digits). It is the same on all nodes that saw the same roster and digest.
 */
export function clusterIdOf(digest: string, roster: Roster): string {
  const pairs = Object.keys(roster)
    .sort(compareStrings)
    .map((name) => [name, roster[name]]);
  return sha256Hex(JSON.stringify(["holdfast-cluster", digest, pairs])).slice(0, 32);
}

/**
 * Decides the next step of a `new` node. `hellos` has one HELLO for each live connection that passed
 * `checkHello`. HELLOs from nodes that are not initial members are ignored.
 */
export function decideBootstrap(input: {
  readonly identity: Identity;
  readonly digest: string;
  readonly founders: readonly string[];
  readonly hellos: readonly Hello[];
}): BootstrapDecision {
  const { identity, digest } = input;
  const others = input.founders.filter((name) => name !== identity.name).sort(compareStrings);
  const peerHellos = input.hellos.filter((hello) => others.includes(hello.name));
  const existing = checkExistingCluster(identity, peerHellos.filter(isMember));
  if (existing !== undefined) return existing;
  const incarnations = new Map<string, Set<string>>(others.map((name) => [name, new Set()]));
  for (const hello of peerHellos) {
    if (hello.state === "new" && hello.digest === digest)
      incarnations.get(hello.name)?.add(hello.incarnation);
  }
  const missing = others.filter((name) => incarnations.get(name)?.size === 0);
  const ambiguous = others.filter((name) => (incarnations.get(name)?.size ?? 0) > 1);
  if (missing.length + ambiguous.length > 0) return { kind: "waiting", missing, ambiguous };
  const pairs = others.map((name): [string, string] => [name, [...(incarnations.get(name) ?? [])].join()]);
  const all: [string, string][] = [...pairs, [identity.name, identity.incarnation]];
  const roster = Object.fromEntries(all.sort(([a], [b]) => compareStrings(a, b)));
  return { kind: "found", foundation: { clusterId: clusterIdOf(digest, roster), roster, since: 0 } };
}

/**
 * Decides whether a `joining` node can join its cluster yet. The node must be in a committed configuration,
 * because an uncommitted one could be rolled back, leaving no member that knows the node. Only the latest
 * reported configuration counts, because a recently started member may report an older one from before the
 * node was removed. For `hellos`, see `decideBootstrap`.
 */
export function decideJoining(identity: Identity, hellos: readonly Hello[]): JoiningDecision {
  const self = identityMember(identity);
  const members = hellos.filter(isMember);
  const [newest] = members.toSorted((a, b) => (b.known?.index ?? -1) - (a.known?.index ?? -1));
  const { clusterId, founders, known } = newest ?? {};
  const isNamed = known?.members.some(({ id }) => id === self) === true;
  if (isNamed && clusterId !== undefined && founders !== undefined)
    return { kind: "join", foundation: { clusterId, roster: founders, since: known.index }, known };
  return { kind: "waiting", members: [...new Set(members.map(({ name }) => name))].sort(compareStrings) };
}

/**
 * Handles HELLOs from members of an existing cluster. If there are any, this node must not bootstrap another
 * cluster: it either adopts the existing cluster or stops.
 */
function checkExistingCluster(identity: Identity, members: readonly Hello[]): BootstrapDecision | undefined {
  let adopted: ClusterEnrollment | undefined;
  for (const { founders, clusterId } of members) {
    if (founders === undefined || clusterId === undefined) continue;
    const known = knownIncarnation(founders, identity.name);
    if (known === undefined) return reject("not-a-member", notAMemberMessage(identity.name, founders));
    if (known !== identity.incarnation)
      return reject("reinitialised", reinitializedMessage(identity.name, known));
    if (adopted !== undefined && adopted.clusterId !== clusterId) {
      const text = `two clusters, ${adopted.clusterId} and ${clusterId}, both list this node as an initial member`;
      return reject("wrong-cluster", `${text}. Stop the one that is no longer needed`);
    }
    adopted = { clusterId, roster: founders, since: 0 };
  }
  return adopted === undefined ? undefined : { kind: "adopt", foundation: adopted };
}

function reject(code: TransportRejection["code"], text: string): BootstrapDecision {
  return { kind: "refuse", rejection: createRejection(code, text) };
}

function sha256Hex(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
