/**
 * The messages and the wire encoding for handshake rejections. The rejected node prints the message and
 * exits, so each message states what happened and gives the exact commands to fix the problem.
 */
import { type Identity, identityMember, memberId, memberName, type Roster } from "../../base/identity.ts";
import { Fields, Source } from "../../core/codec/fields.ts";
import { packRow } from "../../core/codec/shape.ts";
import type { MemberId } from "../../core/raft/types.ts";
import { unknownAuthorityMessage } from "../certs/verify-peer.ts";
import { type HandshakeRejectionCode, rejectionCodes, type TransportRejection } from "./contract.ts";
import { type Hello, type IncompatibleHello, protocolMax, protocolMin } from "./hello.ts";

/**
 * Creates a rejection. The exit code is 70 for a directory that has lost data, 72 for a removed member, and
 * 78 otherwise (docs: exit codes).
 */
export function createRejection(code: HandshakeRejectionCode, text: string): TransportRejection {
  return { code, text, exitCode: code === "rolled-back" ? 70 : code === "removed" ? 72 : 78 };
}

export function protocolMismatchMessage(self: string, other: IncompatibleHello): string {
  return (
    `${self} supports peer protocol versions ${protocolMin} to ${protocolMax}, but the other side supports ${other.protocolMin} to ` +
    `${other.protocolMax}. Install the same Holdfast version on both; check with: holdfast --version`
  );
}

export function wrongNameMessage(self: Identity, hello: Hello): string {
  return (
    `${self.name} belongs to cluster "${self.clusterName}", but ${hello.name} belongs to "${hello.clusterName}". ` +
    `Fix the peer addresses or clusterName in the cluster file of ${hello.name}, then run: ` +
    `holdfast config check FILE`
  );
}

export function wrongTargetMessage(self: Identity, hello: Hello): string {
  return (
    `${hello.name} dialed ${hello.target} but reached ${self.name}. Fix the peer address of ${hello.target} ` +
    `in the cluster file of ${hello.name}, then run: holdfast config check FILE`
  );
}

export function otherIncarnationMessage(self: Identity, hello: Hello): string {
  return (
    `expected ${hello.target} but reached ${identityMember(self)}, which has a different data directory. If the original directory is lost, ` +
    `run on an existing member: holdfast cluster replace ${self.name}`
  );
}

export function wrongClusterMessage(self: Identity, hello: Hello): string {
  return (
    `the data directory of ${hello.name} belongs to cluster ID ${hello.clusterId}, but that of ${self.name} belongs to ` +
    `${self.clusterId}. Start ${hello.name} with the data directory that belongs to this cluster: ${serverCommand(hello.name)}`
  );
}

export function bootstrapMismatchMessage(self: Identity, hello: Hello): string {
  return (
    `${self.name} and ${hello.name} are both new, but their cluster files differ in the initial members or peer ` +
    `addresses, or they were not restored from the same backup with the same --tokens. Use the same cluster file on both, ` +
    `create both data directories the same way (holdfast init or holdfast cluster restore), then run: ${serverCommand(hello.name)}`
  );
}

export function notAMemberMessage(name: string, initialMembers: Roster | undefined): string {
  const names = Object.keys(initialMembers ?? {}).sort();
  return (
    `${name} is new and is not an initial member of this cluster (${names.join(", ")}). To join the cluster, use a new data ` +
    `directory: ${joinCommands(name, "add")}. To start a separate cluster, use a different clusterName, then run: ` +
    `holdfast config check FILE`
  );
}

export function reinitializedMessage(name: string, known: string): string {
  return (
    `${name} has a new data directory, but this cluster knows it as ${memberId(name, known)}. A wiped node must not ` +
    `vote as that member. Start it with its original directory: ${serverCommand(name)}. If that is lost, replace the ` +
    `member using a new directory: ${joinCommands(name, "replace")}. A backup cannot restore a single node. Only if you are restoring ` +
    "the whole cluster, the node that replied belongs to the old cluster: stop that node"
  );
}

/**
 * Returns the message for a removed member. The message suggests a new name if another node in `members` now
 * has the old name. Reusing that name would replace a healthy member.
 */
export function removedMemberMessage(member: MemberId, members: readonly MemberId[]): string {
  const name = memberName(member);
  const isReplaced = members.some((other) => memberName(other) === name);
  const [reason, newName] = isReplaced
    ? [`another node has replaced it as ${name}`, "NEW-NAME"]
    : ["it was removed", name];
  return (
    `${member} is no longer a member of this cluster: ${reason}. Its data directory is kept. ` +
    `To bring this host back as a new member, run: ${joinCommands(newName, "add")}`
  );
}

/**
 * Returns the commands that create a new data directory, start a node on it, and add that node to the
 * cluster.
 */
function joinCommands(name: string, verb: "add" | "replace"): string {
  return (
    `holdfast init --join --config FILE --id ${name} --data NEW-DIR; ` +
    `holdfast server --config FILE --id ${name} --data NEW-DIR; then, on an existing member, holdfast cluster ${verb} ${name}`
  );
}

export function unsupportedReleaseMessage(self: Identity, hello: Hello): string {
  return (
    `${hello.name} runs a release before 0.8.0, which cannot share a cluster with the release of ${self.name}. Its data is intact. ` +
    "Either roll the cluster to 0.8.0 first, or stop all nodes and start them on the new release; check with: holdfast --version"
  );
}

export function outdatedBuildMessage(hello: Hello, version: number): string {
  return (
    `this cluster runs lock machine version ${version}, but the build of ${hello.name} supports only up to ${hello.knownVersion}. Its ` +
    "data is intact: start it with the Holdfast release that the other members run, or a newer one; check with: " +
    "holdfast --version"
  );
}

export function badCertificateMessage(reason: string): string {
  const remedy =
    `${reason}. Get a new certificate from the cluster's CA (for the built-in CA: holdfast cert --config FILE, on the host that has ca.key); then copy the ` +
    "node's certificate directory to the node. No restart is needed";
  return reason === unknownAuthorityMessage
    ? `${remedy}. The rejecting node may have an outdated ca.crt: update its certificate directory too`
    : remedy;
}

export function peerTlsRequiredMessage(self: string): string {
  return (
    `${self} requires TLS from other members. Install this node's certificate directory, set security.tls in the cluster file ` +
    `to its parent directory, and restart the node. If you are migrating a running cluster to TLS, ${self} needs ` +
    "plain: true and anonymous: admin next to tls until all nodes have migrated; SIGHUP reloads these settings"
  );
}

export function duplicateMemberMessage(hello: Hello): string {
  return (
    `${identityMember(hello)} is already running as another process. Two copies of one data directory would vote ` +
    `twice. Keep the original running and stop the copy; a second member needs its own directory: ` +
    `holdfast init --join --config FILE --id NAME --data NEW-DIR`
  );
}

export function rolledBackMessage(hello: Hello, step: number, floor: number): string {
  return (
    `the data directory of ${identityMember(hello)} is at step ${step} but was previously at step ${floor}: it is an outdated ` +
    `copy, or it has lost writes. Start ${hello.name} with its latest directory: ${serverCommand(hello.name)}. If ` +
    `that is lost, replace the member using a new directory: ${joinCommands(hello.name, "replace")}`
  );
}

function serverCommand(name: string): string {
  return `holdfast server --config FILE --id ${name} --data DIR`;
}

const messageLengthMax = 2000;

export function encodeRejection(rejection: TransportRejection): Uint8Array {
  return packRow([rejection.code, rejection.text.slice(0, messageLengthMax)]);
}

/**
 * Decodes a rejection. A newer build may send an unknown code, in which case the accompanying message
 * explains it. Control characters are replaced, because the message is printed to a terminal. Throws
 * DecodeError.
 */
export function decodeRejection(bytes: Uint8Array): TransportRejection {
  const fields = Fields.of(new Source(bytes), "rejection");
  const code = fields.text("code", bytes.length);
  const message = fields.text("text", bytes.length);
  fields.endAll();
  const known = rejectionCodes.find((each) => each === code) ?? "protocol";
  return createRejection(known, message.slice(0, messageLengthMax).replace(/\p{Cc}/gu, " "));
}
