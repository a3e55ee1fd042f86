/**
 * The ordered checks that decide whether to accept the sender of a HELLO. The checks are pure: the caller
 * passes in any remembered state. They reject any node that could vote twice in one term because its data
 * directory belongs to another cluster, has replaced a known directory, or has lost writes that the node
 * reported as durable. See docs/internals/decisions.md#5-membership and Raft §3.8 (what must survive a
 * restart).
 */
import { type Identity, identityMember, isMember, memberName } from "../../base/identity.ts";
import { floorVersion } from "../../core/locks/old-rules.ts";
import type { HandshakeRejectionCode, TransportRejection } from "./contract.ts";
import { type Hello, type KnownMembers, knownIncarnation, protocolMax, protocolMin } from "./hello.ts";
import {
  bootstrapMismatchMessage,
  createRejection,
  duplicateMemberMessage,
  notAMemberMessage,
  otherIncarnationMessage,
  outdatedBuildMessage,
  protocolMismatchMessage,
  reinitializedMessage,
  removedMemberMessage,
  rolledBackMessage,
  unsupportedReleaseMessage,
  wrongClusterMessage,
  wrongNameMessage,
  wrongTargetMessage,
} from "./rejection.ts";

export interface HelloContext {
  readonly identity: Identity;
  /** The latest configuration that this node knows to be committed, if any. */
  readonly known: KnownMembers | undefined;
  readonly digest: string;
  /** The lock machine version that this node uses to apply entries. */
  readonly version: number;
  /**
   * Whether another process with the sender's member ID but a different boot ID is connected: `none` if not,
   * `unknown` if it has not been probed yet, and `alive` if it responded to a probe.
   */
  readonly otherBoot: "none" | "unknown" | "alive";
  /** The highest step that the sender's incarnation announced with other boot IDs, or 0 if there is none. */
  readonly stepFloor: number;
}

export type HelloVerdict =
  | { readonly kind: "accept" }
  /**
   * Accept the connection, but exchange no Raft messages yet. The sender is a joining node, or an initial
   * member that crashed before recording the cluster ID. The sender learns the cluster ID from this
   * connection.
   */
  | { readonly kind: "adopt" }
  /** Probe the connections with the other boot ID for liveness, then check again. */
  | { readonly kind: "probe" }
  | { readonly kind: "refuse"; readonly rejection: TransportRejection };

/** Runs the checks in their specified order. The first one that fails determines the rejection reason. */
export function checkHello(hello: Hello, context: HelloContext): HelloVerdict {
  const { identity } = context;
  if (hello.protocolMin > protocolMax || hello.protocolMax < protocolMin) {
    return reject("protocol", protocolMismatchMessage(identity.name, hello));
  }
  if (hello.clusterName !== identity.clusterName)
    return reject("wrong-name", wrongNameMessage(identity, hello));
  if (memberName(hello.target) !== identity.name)
    return reject("wrong-target", wrongTargetMessage(identity, hello));
  if (identity.clusterId !== undefined && hello.clusterId !== undefined) {
    if (identity.clusterId !== hello.clusterId) {
      return reject("wrong-cluster", wrongClusterMessage(identity, hello));
    }
  }
  if (identity.state === "new" && hello.state === "new" && hello.digest !== context.digest) {
    return reject("wrong-founders", bootstrapMismatchMessage(identity, hello));
  }
  if (isMember(hello) && isMember(identity) && wasRemoved(hello, context.known)) {
    const members = context.known?.members.map(({ id }) => id) ?? [];
    return reject("removed", removedMemberMessage(identityMember(hello), members));
  }
  // This check must come after the check for removed members, so that a removed node still learns of its
  // removal when the member that it dials has since been replaced.
  if (hello.target !== identity.name && hello.target !== identityMember(identity))
    return reject("other-incarnation", otherIncarnationMessage(identity, hello));
  if (hello.state === "new" && isMember(identity)) {
    const known = knownIncarnation(identity.founders, hello.name);
    if (known === undefined) return reject("not-a-member", notAMemberMessage(hello.name, identity.founders));
    if (known !== hello.incarnation) return reject("reinitialised", reinitializedMessage(hello.name, known));
  }
  if (hello.name === identity.name && hello.incarnation === identity.incarnation) {
    return reject("duplicate-member", duplicateMemberMessage(hello));
  }
  if (hello.knownVersion < floorVersion)
    return reject("outgrown", unsupportedReleaseMessage(identity, hello));
  if (hello.knownVersion < context.version)
    return reject("outgrown", outdatedBuildMessage(hello, context.version));
  if (context.otherBoot === "unknown") return { kind: "probe" };
  if (context.otherBoot === "alive") return reject("duplicate-member", duplicateMemberMessage(hello));
  // A `new` directory has no durable writes, so its step counts as 0. Check it anyway, to reject a wiped
  // directory that replaced one that belonged to the cluster.
  const step = promisedStep(hello);
  if (step < context.stepFloor)
    return reject("rolled-back", rolledBackMessage(hello, step, context.stepFloor));
  return isMember(identity) && !isMember(hello) ? { kind: "adopt" } : { kind: "accept" };
}

/** Returns the step that the sender has acknowledged, which is 0 for a node that belongs to no cluster. */
export function promisedStep(hello: Hello): number {
  return isMember(hello) ? hello.step : 0;
}

/**
 * Returns true if the sender is missing from a committed configuration that is newer than the one that added
 * it. This is conclusive even if this node's view of the membership is stale, because only a `joining` node
 * can be added, so a removed member ID never returns.
 */
function wasRemoved(hello: Hello, known: KnownMembers | undefined): boolean {
  if (known === undefined || hello.since === undefined || known.index <= hello.since) return false;
  return !known.members.some(({ id }) => id === identityMember(hello));
}

function reject(code: HandshakeRejectionCode, text: string): HelloVerdict {
  return { kind: "refuse", rejection: createRejection(code, text) };
}
