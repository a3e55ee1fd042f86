/**
 * Shared helpers for transport tests. They provide identities, free ports and a member that records its
 * events. Tests can also wait for a condition instead of sleeping.
 */
import { createServer, type Server, type Socket } from "node:net";
import type { Identity, Roster } from "../../../src/base/identity.ts";
import type { PeerMessage } from "../../../src/core/codec/message.ts";
import { floorVersion } from "../../../src/core/locks/old-rules.ts";
import type { MemberId, Message } from "../../../src/core/raft/types.ts";
import type { MemberAddress } from "../../../src/server/transport/bootstrap-decision.ts";
import type { TransportRejection } from "../../../src/server/transport/contract.ts";
import { type Hello, protocolMax, protocolMin } from "../../../src/server/transport/hello.ts";
import type { TcpTransportOptions } from "../../../src/server/transport/options.ts";
import { createTcpTransport, type TcpTransport } from "../../../src/server/transport/tcp-transport.ts";
import { freePorts } from "../../support/ports.ts";

export const incarnationOf = (name: string, digit = "a"): string =>
  Buffer.from(name).toString("hex").padEnd(32, digit).slice(0, 32);

export const rosterOf = (names: readonly string[], digit = "a"): Roster =>
  Object.fromEntries(names.map((name) => [name, incarnationOf(name, digit)]));

export const newIdentity = (name: string, digit = "a"): Identity => ({
  format: 1,
  clusterName: "test",
  name,
  incarnation: incarnationOf(name, digit),
  state: "new",
  clusterId: undefined,
  founders: undefined,
  since: undefined,
});

export const joiningIdentity = (name: string, digit = "b"): Identity => ({
  ...newIdentity(name, digit),
  format: 2,
  state: "joining",
});

export const clusterIdA = "c".repeat(32);

export const bootstrappedIdentity = (name: string, names: readonly string[], digit = "a"): Identity => ({
  ...newIdentity(name, digit),
  state: "founded",
  clusterId: clusterIdA,
  founders: rosterOf(names),
  since: 0,
});

/**
 * Returns the identity of a node that joined the cluster of `initialMembers`. The configuration at index
 * `since` added the node.
 */
export const joinedIdentity = (
  name: string,
  initialMembers: readonly string[],
  since: number,
  digit = "b",
): Identity => ({
  ...joiningIdentity(name, digit),
  state: "joined",
  clusterId: clusterIdA,
  founders: rosterOf(initialMembers),
  since,
});

/** Returns the HELLO that `identity` sends when it dials n1. */
export function helloOf(identity: Identity, more: Partial<Hello> = {}): Hello {
  const { clusterName, name, incarnation, state, clusterId, founders, since } = identity;
  if (state === "removed") throw new Error("a removed member sends no HELLO");
  return {
    protocolMin,
    protocolMax,
    clusterName,
    digest: "1".repeat(64),
    name,
    incarnation,
    state,
    clusterId,
    founders,
    since,
    known: undefined,
    peer: "127.0.0.1:1",
    http: "127.0.0.1:2",
    bootId: `boot-${name}`,
    step: 1,
    target: "n1",
    knownVersion: floorVersion,
    revision: 0,
    speaksTls: false,
    takesClients: true,
    protocolMinor: 3,
    release: undefined,
    ...more,
  };
}

/** No concurrent test can get these ports, so a dial is refused while their member is down. */
export async function freeAddresses(names: readonly string[]): Promise<MemberAddress[]> {
  const ports = await freePorts(names.length);
  return names.map((id, i) => ({ id, host: "127.0.0.1", port: ports[i] as number }));
}

export function listenOn(port: number, onSocket?: (socket: Socket) => void): Promise<Server> {
  const server = createServer(onSocket);
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

export function portOf(server: Server): number {
  const address = server.address();
  if (typeof address !== "object" || address === null) throw new Error("not bound");
  return address.port;
}

/** Gives the event loop and the kernel time to run, before asserting that something did not happen. */
export const settle = (ms = 150): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export interface Received {
  readonly from: MemberId;
  readonly message: PeerMessage;
}

export interface TestMember {
  readonly transport: TcpTransport;
  readonly id: MemberId;
  readonly received: Received[];
  readonly lost: MemberId[];
  readonly refusals: TransportRejection[];
  readonly notices: string[];
  /** Forwarded client messages, and the members whose connections have closed. */
  readonly ofClients: string[];
  readonly cut: MemberId[];
}

const open: TcpTransport[] = [];

export async function startMember(
  identity: Identity,
  members: readonly MemberAddress[],
  more: Partial<TcpTransportOptions> = {},
): Promise<TestMember> {
  const received: Received[] = [];
  const lost: MemberId[] = [];
  const refusals: TransportRejection[] = [];
  const notices: string[] = [];
  const ofClients: string[] = [];
  const cut: MemberId[] = [];
  const listen = members.find(({ id }) => id === identity.name);
  if (listen === undefined) throw new Error("not a member");
  const transport = await createTcpTransport({
    clusterName: identity.clusterName,
    name: identity.name,
    members,
    listen,
    http: "127.0.0.1:2",
    identity,
    leaseMs: 0,
    bootId: `boot-${identity.name}`,
    step: () => 1,
    knowsLeader: () => false,
    versions: { known: floorVersion, current: () => 1 },
    revision: () => 0,
    random: () => 0.5,
    events: {
      message: (from, message) => void received.push({ from, message }),
      leaderLost: (member) => void lost.push(member),
      refused: (rejection) => void refusals.push(rejection),
      notice: (_level, text) => void notices.push(text),
      clients: (_from, text) => void ofClients.push(text),
      cut: (member) => void cut.push(member),
    },
    ...more,
    timing: { backoffMsMax: 40, ...more.timing },
  });
  open.push(transport);
  const id = `${identity.name}@${identity.incarnation}`;
  return { transport, id, received, lost, refusals, notices, ofClients, cut };
}

/** Closes every open transport. Call it from `afterEach`. */
export async function closeAll(): Promise<void> {
  await Promise.all(open.splice(0).map((transport) => transport.close()));
}

export const isConnected = (member: TestMember, name: string): boolean =>
  member.transport.peers().some((peer) => peer.name === name && peer.connected);

export const heartbeat = (round: number): Message => ({
  kind: "heartbeat",
  term: 1,
  leaderCommit: 0,
  echo: { round, sentTick: 0 },
});
