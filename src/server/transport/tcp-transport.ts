/**
 * The TCP implementation of `contract.ts`. It listens, dials every other member, admits peers through the
 * HELLO checks, and bootstraps or joins a cluster. Each pair of members has two connections. Each side sends
 * on the one that it dialed or, failing that, on the other. The leader-lost check counts both. While the
 * identity is `new` or `joining`, no Raft messages are sent or delivered; the host calls `enterCluster` once
 * the store, the anchor and the identity are written.
 *
 *     new, joining   peers are identified by name, from the cluster file
 *     member         peers are identified by ID, from the committed configuration (`setMembers`)
 */

import { connect, createServer, type Server, type Socket } from "node:net";
import { assert, present } from "../../base/assert.ts";
import { formatAddress, type HostPort } from "../../base/host-port.ts";
import { type Identity, identityMember, isMember, memberName, rosterMembers } from "../../base/identity.ts";
import type { LogLevel } from "../../base/logger.ts";
import { compareStrings } from "../../base/order.ts";
import type { PeerMessage } from "../../core/codec/message.ts";
import type { MemberId } from "../../core/raft/types.ts";
import { peekFirstBytes, tlsHandshake } from "../sniff-protocol.ts";
import { PeerAdmission } from "./admission.ts";
import { Bootstrap, type BootstrapHost } from "./bootstrap.ts";
import { bootstrapDigest, type ClusterEnrollment } from "./bootstrap-decision.ts";
import type { HelloVerdict } from "./checks.ts";
import { type ConnectionOwner, PeerConnection, remoteOf } from "./connection.ts";
import type {
  Joiner,
  PeerStatus,
  Transport,
  TransportEvents,
  TransportMembers,
  TransportRejection,
} from "./contract.ts";
import { type Hello, type KnownMembers, protocolMax, protocolMin, protocolMinor } from "./hello.ts";
import {
  defaultLimits,
  defaultTiming,
  type TcpTransportOptions,
  type TransportLimits,
  type TransportTiming,
} from "./options.ts";
import { Peer, type PeerOwner } from "./peer.ts";
import { createRejection, peerTlsRequiredMessage } from "./rejection.ts";
import { RejectionPolicy } from "./rejection-policy.ts";
import { ConnectionRenewal } from "./renewal.ts";
import { SecureLayer } from "./secure.ts";

export interface TcpTransport extends Transport {
  /** The bound IP address and port. */
  readonly host: string;
  readonly port: number;
  /**
   * Resolves with the cluster that this node must record. For a `new` node, resolves once all initial members
   * are connected, or one of them has already bootstrapped a cluster with this node. For a `joining` node,
   * resolves once a cluster adds the node. Stays pending if this node is rejected, is already a member, or
   * closes its transport.
   */
  foundation(): Promise<ClusterEnrollment>;
  /**
   * Starts exchanging Raft messages under the given member identity. Call it once, and only for a node that
   * was `new` or `joining`.
   */
  enterCluster(identity: Identity): void;
  /**
   * Returns the client address (`host:port`) that a peer advertised when it last connected, or undefined if
   * the peer has never connected.
   */
  httpOf(member: MemberId): string | undefined;
}

/**
 * Thrown if the peer port cannot be bound. The composition root exits with 71. `cause` is the socket error.
 */
export class ListenError extends Error {
  override readonly name = "ListenError";
}

/**
 * Resolves once the port is bound, or rejects with ListenError. If the node is already a member, messages may
 * be delivered starting with the next event loop turn.
 */
export async function createTcpTransport(options: TcpTransportOptions): Promise<TcpTransport> {
  const { identity, members, listen } = options;
  assert(identity.clusterName === options.clusterName, "the identity belongs to the configured cluster");
  assert(identity.name === options.name, "the identity belongs to the configured node");
  assert(
    members.some(({ id }) => id === options.name),
    "the node is among the members",
  );
  assert(identity.state !== "removed", "a removed node does not start a transport");
  const server = createServer({ noDelay: true });
  await new Promise<void>((resolve, reject) => {
    server.once("error", (cause: NodeJS.ErrnoException) => {
      const why = cause.code === "EADDRINUSE" ? "the port is in use by another process" : cause.message;
      const message = `cannot listen for peers on ${listen.host}:${listen.port}: ${why}`;
      reject(new ListenError(message, { cause }));
    });
    server.listen(listen.port, listen.host, resolve);
  });
  server.removeAllListeners("error");
  const transport = new SocketTransport(options, server);
  transport.start();
  return transport;
}

const noticeKeysMax = 256;
/** The maximum number of member addresses that a joining node learns beyond those in its cluster file. */
const learnedAddressesMax = 64;

class SocketTransport implements TcpTransport, ConnectionOwner, PeerOwner, BootstrapHost {
  readonly #options: TcpTransportOptions;
  readonly #timing: TransportTiming;
  readonly #limits: TransportLimits;
  readonly #events: TransportEvents;
  readonly #server: Server;
  readonly #digest: string;
  readonly #admission: PeerAdmission;
  readonly #rejectionPolicy = new RejectionPolicy();
  /** Keyed by member ID, or by name if the incarnation is unknown (see the file header). */
  readonly #peers = new Map<string, Peer>();
  readonly #peerOf = new WeakMap<PeerConnection, Peer>();
  /** On a joining node, the addresses learned from peers for members that are not in its cluster file. */
  readonly #learnedAddresses = new Map<string, string>();
  #members: TransportMembers | undefined;
  /**
   * True while the members are known only from the identity file. Any of them may have been replaced since.
   */
  #isUsingInitialMembers = false;
  /** Set until this node has entered its cluster. */
  #entering: Bootstrap | undefined;
  /**
   * Inbound sockets whose HELLO has not been accepted yet, keyed by remote address and port, oldest first.
   */
  readonly #unauthenticated = new Map<string, Socket>();
  readonly #secure: SecureLayer | undefined;
  readonly #renewal = new ConnectionRenewal();
  readonly #noticedAt = new Map<string, number>();
  readonly #foundation: Promise<ClusterEnrollment>;
  #identity: Identity;
  #ticks = 0;
  #ticker: NodeJS.Timeout | undefined;
  #isRejected = false;
  #closing: Promise<void> | undefined;

  constructor(options: TcpTransportOptions, server: Server) {
    this.#options = options;
    this.#timing = { ...defaultTiming, ...options.timing };
    this.#limits = { ...defaultLimits, ...options.limits };
    assert(
      this.#timing.handshakeTimeoutMs > this.#timing.aliveWithinMs,
      "the handshake timeout exceeds the liveness probe timeout",
    );
    this.#admission = new PeerAdmission(this.#timing.aliveWithinMs);
    this.#events = options.events;
    this.#server = server;
    this.#identity = options.identity;
    this.#digest = bootstrapDigest({ ...options, seed: options.identity.seed });
    const { tls } = options;
    if (tls !== undefined) {
      const secure = new SecureLayer(
        {
          clusterName: options.clusterName,
          handshakeTimeoutMs: this.#timing.handshakeTimeoutMs,
          accepted: (stream, verification) => this.#connection(stream, undefined, true).prove(verification),
          failed: (remote, why) =>
            this.notice("warn", `handshake ${remote}`, `TLS handshake with ${remote} failed: ${why}`),
        },
        tls.certificates.current,
      );
      tls.certificates.follow((certificates) => {
        secure.use(certificates);
        this.#renewal.recordChange(certificates, performance.now());
      });
      this.#secure = secure;
    }
    const initialMembers = options.members.map(({ id }) => id);
    this.#entering = isMember(options.identity)
      ? undefined
      : new Bootstrap(options.identity, this.#digest, initialMembers, this, options.leaseMs);
    this.#foundation = this.#entering?.foundation ?? new Promise(() => undefined);
  }

  start(): void {
    this.#server.on("connection", (socket) => this.#accept(socket));
    this.#server.on("error", (error) => this.notice("warn", "server", `peer port: ${error.message}`));
    this.#ticker = setInterval(() => this.#tick(), this.#timing.tickMs);
    if (this.#entering === undefined) return this.#useInitialMembers();
    for (const { id } of this.#options.members) this.#dialByName(id);
    this.#entering.advance();
  }

  /**
   * Dials the initial members until the host provides the current ones. Does nothing on a node that joined
   * after bootstrap, which waits for the existing members to dial it.
   */
  #useInitialMembers(): void {
    const { state, founders } = this.#identity;
    if (state !== "founded" || founders === undefined) return;
    const ids = rosterMembers(founders);
    this.setMembers({ members: ids.map((id) => ({ id, addresses: [] })), committed: { index: 0, ids } });
    this.#isUsingInitialMembers = true;
  }

  #dialByName(name: string): void {
    if (name === this.#options.name) return;
    this.#peer(name).setAddresses(this.#addressesOf(name, []));
  }

  /**
   * Returns the addresses to dial for a member. The address from the local cluster file comes first. An
   * address that works for other nodes may not work from here.
   */
  #addressesOf(name: string, addresses: readonly string[]): readonly string[] {
    const inFile = this.#options.members.find(({ id }) => id === name);
    const learned = this.#learnedAddresses.get(name);
    const all = [
      ...(inFile === undefined ? [] : [formatAddress(inFile)]),
      ...addresses,
      ...(learned === undefined ? [] : [learned]),
    ];
    // Never dial this node's own address. It may still be listed for a member that this node replaced.
    return all.filter((address) => address !== formatAddress(this.#ownAddress()));
  }

  /**
   * Returns the peer with this ID or name, creating it if needed. A new peer is not dialed until it has an
   * address.
   */
  #peer(id: string): Peer {
    const peer = this.#peers.get(id) ?? new Peer(id, this.#timing, this);
    this.#peers.set(id, peer);
    return peer;
  }

  setMembers(members: TransportMembers): void {
    if (this.#entering !== undefined) {
      this.#entering.members = members;
      return;
    }
    this.#isUsingInitialMembers = false;
    const before = this.#members?.committed;
    // Never replace a committed configuration with an older one.
    const isOlder = before !== undefined && (members.committed?.index ?? -1) < before.index;
    this.#members = isOlder ? { ...members, committed: before } : members;
    const named = new Set(members.members.map(({ id }) => id));
    for (const [id, peer] of this.#peers) if (!named.has(id)) peer.setAddresses([]);
    for (const { id, addresses } of members.members) {
      if (id === identityMember(this.#options.identity)) continue;
      const before = this.#peer(id);
      // Fall back to the advertised address if neither the cluster file nor the configuration has one.
      const advertised = before.connections.flatMap(({ hello }) => (hello === undefined ? [] : [hello.peer]));
      // If the peer connected while waiting to join, reconnect, because the HELLO that this node sent then
      // did not list the peer as a member.
      if (before.connections.some(({ hello }) => hello?.state === "joining")) before.reset();
      // Look up the peer again: `reset` closes its connections, and a peer with no connections and no address
      // is dropped.
      const peer = this.#peer(id);
      peer.setAddresses(this.#addressesOf(peer.name, [...addresses, ...advertised]));
    }
    this.#dropUnusedPeers();
  }

  /** Removes the peers that have no address and no connection. */
  #dropUnusedPeers(): void {
    for (const [id, peer] of this.#peers) {
      if (peer.isDialed || peer.connections.length > 0) continue;
      peer.stop();
      this.#peers.delete(id);
    }
  }

  joiners(): readonly Joiner[] {
    const found = new Map<string, Joiner>();
    for (const { hello } of this.#connections()) {
      if (hello?.state !== "joining") continue;
      found.set(identityMember(hello), { member: identityMember(hello), peer: hello.peer, http: hello.http });
    }
    return [...found.values()].sort((a, b) => compareStrings(a.member, b.member));
  }

  get host(): string {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.address : "";
  }

  get port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  send(to: MemberId, message: PeerMessage): void {
    const connection = this.#peers.get(to)?.sender;
    if (connection === undefined || connection.member !== to || !this.#carriesRaft(connection)) return;
    if (connection.send(message)) return;
    this.notice(
      "warn",
      `queue ${to}`,
      `dropping messages to ${connection.hello?.name}: the send queue is full, or a message is too large`,
    );
  }

  isConnected(member: MemberId): boolean {
    return this.#peers.get(member)?.sender !== undefined;
  }

  sendProxied(to: MemberId, text: string): boolean {
    const connection = this.#peers.get(to)?.orderedSender;
    return connection?.member === to && this.#carriesRaft(connection) && connection.sendProxied(text);
  }

  probe(member: MemberId): void {
    this.#peers.get(member)?.probe();
  }

  httpOf(member: MemberId): string | undefined {
    return this.#peers.get(member)?.http;
  }

  peers(): readonly PeerStatus[] {
    const ids = this.#members?.members ?? this.#options.members;
    return ids.flatMap(({ id }) => this.#peers.get(id)?.status() ?? []);
  }

  foundation(): Promise<ClusterEnrollment> {
    return this.#foundation;
  }

  enterCluster(identity: Identity): void {
    assert(this.#entering !== undefined && isMember(identity), "a node enters a cluster once");
    assert(identity.incarnation === this.#identity.incarnation, "the incarnation never changes");
    this.#identity = identity;
    const { members } = this.#entering;
    this.#entering = undefined;
    // The existing connections were opened before this node became a member, so they cannot carry Raft
    // messages. From now on, peers are identified by ID.
    for (const peer of this.#peers.values()) {
      peer.stop();
      peer.reset();
    }
    this.#peers.clear();
    this.#useInitialMembers();
    if (members !== undefined) this.setMembers(members);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /**
   * Closes the port before sending goodbyes, because any connection attempt after a goodbye must be refused.
   */
  async #close(): Promise<void> {
    clearInterval(this.#ticker);
    const stopped = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const peer of this.#peers.values()) peer.stop();
    const goodbyes = this.#connections().map((connection) => connection.sendGoodbye());
    for (const socket of this.#unauthenticated.values()) socket.destroy();
    await Promise.all([stopped, ...goodbyes]);
  }

  // ---- connections

  #accept(socket: Socket): void {
    const remote = remoteOf(socket);
    this.#unauthenticated.set(remote, socket);
    socket.once("close", () => this.#unauthenticated.delete(remote));
    for (const [key, oldest] of this.#unauthenticated) {
      if (this.#unauthenticated.size <= this.#limits.unauthenticatedMax) break;
      this.#unauthenticated.delete(key);
      oldest.destroy();
    }
    const secure = this.#secure;
    if (secure === undefined) return void this.#connection(socket, undefined, false);
    peekFirstBytes(socket, this.#timing.handshakeTimeoutMs, ([firstByte]) => {
      const isTls = firstByte === tlsHandshake;
      if (isTls) return secure.accept(socket);
      const connection = this.#connection(socket, undefined, false);
      if (!this.#isPlainAllowed()) {
        const text = peerTlsRequiredMessage(this.#options.name);
        connection.reject(createRejection("tls-required", text));
      }
    });
  }

  #isPlainAllowed(): boolean {
    return this.#options.tls?.isPlainAllowed() ?? true;
  }

  connect({ host, port }: HostPort): Socket {
    return connect({ host, port, noDelay: true });
  }

  connected(peer: Peer, socket: Socket): PeerConnection {
    const target = peer.member ?? peer.name;
    const isPlain = this.#secure === undefined || (this.#isPlainAllowed() && !peer.speaksTls);
    let connection: PeerConnection;
    if (isPlain) connection = this.#connection(socket, target, false);
    else {
      const stream = present(this.#secure, "TLS").dial(socket, (verification) => {
        // During a TLS migration, the peer may have reverted to plaintext.
        if (verification.kind === "refused") peer.speaksTls = false;
        connection.prove(verification);
      });
      connection = this.#connection(stream, target, true);
    }
    this.#peerOf.set(connection, peer);
    return connection;
  }

  #connection(socket: Socket, target: string | undefined, isSecure: boolean): PeerConnection {
    const { handshakeTimeoutMs } = this.#timing;
    return new PeerConnection(socket, { target, handshakeTimeoutMs, isSecure, limits: this.#limits }, this);
  }

  hello(target: string): Hello {
    const { clusterName, name, incarnation, state, clusterId, founders, since } = this.#identity;
    assert(state !== "removed", "a removed node sends no HELLO");
    return {
      protocolMin,
      protocolMax,
      clusterName,
      digest: this.#digest,
      name,
      incarnation,
      state,
      clusterId,
      founders,
      since,
      known: this.#known(),
      peer: formatAddress(this.#ownAddress()),
      http: this.#options.http,
      bootId: this.#options.bootId,
      step: this.#options.step(),
      target,
      knownVersion: this.#options.versions.known,
      revision: this.#options.revision(),
      speaksTls: this.#secure !== undefined,
      takesClients: true,
      protocolMinor,
      release: this.#options.release,
    };
  }

  step(): number {
    return this.#options.step();
  }

  recordStep({ hello }: PeerConnection, step: number): void {
    if (hello !== undefined) this.#admission.remember(hello, step);
  }

  #ownAddress(): HostPort {
    return present(
      this.#options.members.find(({ id }) => id === this.#options.name),
      "the node is among the members",
    );
  }

  #known(): KnownMembers | undefined {
    if (this.#members === undefined) return undefined;
    const { members, committed } = this.#members;
    if (committed === undefined) return undefined;
    const known = committed.ids.map((id) => {
      const addresses = members.find((one) => one.id === id)?.addresses ?? [];
      return { id, peer: this.#addressesOf(memberName(id), addresses)[0] };
    });
    return { index: committed.index, members: known };
  }

  admit(hello: Hello, done: (verdict: HelloVerdict) => void): void {
    const self = () => ({
      identity: this.#identity,
      digest: this.#digest,
      known: this.#known(),
      version: this.#options.versions.current(),
    });
    const connections = () => this.#connections();
    this.#admission.decide({ hello, self, connections }, done);
  }

  opened(connection: PeerConnection): void {
    const { hello, member } = connection;
    assert(hello !== undefined && member !== undefined, "an open connection has received a HELLO");
    if (connection.direction === "in") this.#unauthenticated.delete(connection.remote);
    const isOneTooMany = this.#connections().length >= this.#limits.connectionsMax;
    if (isOneTooMany || this.#closing !== undefined) {
      connection.destroy();
      return;
    }
    const peer = this.#peerOf.get(connection) ?? this.#inboundPeer(hello);
    if (peer.member !== undefined && peer.member !== member) {
      connection.destroy();
      return;
    }
    this.#peerOf.set(connection, peer);
    peer.speaksTls = hello.speaksTls;
    if (this.#admission.remember(hello)) this.#events.leaderLost(member);
    if (connection.direction === "out") this.#rejectionPolicy.clear(hello.name);
    peer.opened(connection);
    if (connection.direction === "out") this.#events.dialed?.();
    this.#events.connected?.(member);
    this.#maybeEnter();
  }

  /**
   * Returns the peer for an inbound connection, creating it if needed. The sender may be unknown here because
   * it has a newer configuration or is waiting to join. If it is a member, it is dialed back at its
   * advertised address.
   */
  #inboundPeer(hello: Hello): Peer {
    const member = identityMember(hello);
    const known =
      this.#peers.get(member) ?? (isMember(this.#identity) ? undefined : this.#peers.get(hello.name));
    if (known !== undefined) return known;
    const peer = this.#peer(isMember(this.#identity) ? member : hello.name);
    if (isMember(hello)) peer.setAddresses([hello.peer]);
    return peer;
  }

  closed(connection: PeerConnection, error: string | undefined): void {
    const name = connection.hello?.name ?? connection.target;
    if (error !== undefined) {
      const peerLabel = name === undefined ? connection.remote : `${name} (${connection.remote})`;
      this.notice(
        "warn",
        `fault ${hostOf(connection.remote)}`,
        `closed the connection to ${peerLabel}: ${error}`,
      );
    }
    if (name === undefined) return;
    this.#peerOf.get(connection)?.closed(connection);
    if (connection.member !== undefined) this.#events.cut?.(connection.member);
    this.#forgetUnknownPeers();
  }

  /**
   * Stops dialing a node once its last connection has closed, unless that node appears in a locally known
   * configuration.
   */
  #forgetUnknownPeers(): void {
    for (const [id, peer] of this.#peers)
      if (peer.connections.length === 0 && !this.#isNamed(id)) peer.setAddresses([]);
    this.#dropUnusedPeers();
  }

  #isNamed(id: string): boolean {
    if (isMember(this.#identity)) return this.#members?.members.some((one) => one.id === id) ?? false;
    return this.#learnedAddresses.has(id) || this.#options.members.some((one) => one.id === id);
  }

  // ---- messages and evidence

  #carriesRaft(connection: PeerConnection): boolean {
    return isMember(this.#identity) && connection.hello !== undefined && isMember(connection.hello);
  }

  message(connection: PeerConnection, message: PeerMessage): void {
    if (connection.member === undefined || !this.#carriesRaft(connection)) return;
    this.#events.message(connection.member, message);
  }

  clients(connection: PeerConnection, text: string): void {
    if (connection.member !== undefined && this.#carriesRaft(connection))
      this.#events.clients?.(connection.member, text);
  }

  goodbye(connection: PeerConnection): void {
    if (connection.member !== undefined) this.lost(connection.member);
  }

  lost(member: string): void {
    if (this.#closing === undefined) this.#events.leaderLost(member);
  }

  random(): number {
    return this.#options.random();
  }

  // ---- rejections, bootstrap, maintenance

  rejecting(connection: PeerConnection, rejection: TransportRejection): void {
    const text = `rejected ${connection.hello?.name ?? "a connection"} (${connection.remote}): ${rejection.text}`;
    this.notice("warn", `refusing ${hostOf(connection.remote)} ${rejection.code}`, text);
  }

  rejectedBy(connection: PeerConnection, rejection: TransportRejection): void {
    if (connection.target === undefined) return;
    const peer = this.#peerOf.get(connection);
    if (rejection.code === "tls-required" && this.#secure !== undefined && peer !== undefined) {
      // Use TLS for the next dial.
      peer.speaksTls = true;
      return;
    }
    if (rejection.code === "other-incarnation" && this.#mayBeReplaced(connection.target)) return;
    const from = memberName(connection.target);
    const others = this.#others();
    const knowsLeader = this.#options.knowsLeader();
    const isBound = isMember(this.#identity);
    const severity = this.#rejectionPolicy.classify({
      from,
      code: rejection.code,
      isMember: isBound,
      others,
      knowsLeader,
    });
    const text = `${from} (${connection.remote}) rejected this node (${rejection.code}): ${rejection.text}`;
    if (severity === "final") this.refuse({ ...rejection, text });
    else this.notice("warn", `refused ${from} ${rejection.code}`, text);
  }

  /**
   * Returns true if the dialed member may have been replaced, in which case finding a different node at its
   * address is not an error.
   */
  #mayBeReplaced(target: string): boolean {
    const members = this.#members?.members ?? [];
    return (
      this.#isUsingInitialMembers ||
      members.some(({ id }) => id !== target && memberName(id) === memberName(target))
    );
  }

  refuse(rejection: TransportRejection): void {
    if (this.#isRejected || this.#closing !== undefined) return;
    this.#isRejected = true;
    this.#events.refused(rejection);
  }

  /** Returns the names of the other members. */
  #others(): readonly string[] {
    const members = this.#members?.members ?? this.#options.members;
    return [...new Set(members.map(({ id }) => memberName(id)))].filter(
      (name) => name !== this.#options.name,
    );
  }

  #maybeEnter(): void {
    if (!this.#isRejected) this.#entering?.advance();
  }

  hellos(): readonly Hello[] {
    return this.#connections().flatMap(({ hello }) => hello ?? []);
  }

  learnAddress(name: string, address: string): void {
    if (this.#learnedAddresses.get(name) === address || this.#learnedAddresses.size >= learnedAddressesMax)
      return;
    this.#learnedAddresses.set(name, address);
    this.#dialByName(name);
  }

  #tick(): void {
    this.#ticks += 1;
    let longestSilence = 0;
    const version = this.#options.versions.current();
    for (const connection of this.#connections()) {
      // The cluster has moved to a version that the peer's build does not support. When the peer redials, the
      // handshake rejects it and reports this reason.
      const isOutdated = connection.hello !== undefined && connection.hello.knownVersion < version;
      // During a TLS migration, members reconnect with TLS as soon as both sides support it.
      const peer = this.#peerOf.get(connection);
      const isOverdue =
        !connection.isSecure &&
        this.#secure !== undefined &&
        (!this.#isPlainAllowed() || (connection.direction === "out" && peer?.speaksTls === true));
      const silence = connection.countSilence();
      longestSilence = Math.max(longestSilence, silence);
      const isSilent = silence > this.#timing.silentTicksMax;
      if (isOutdated || isOverdue || isSilent) connection.destroy();
      else if (connection.direction === "out" && this.#ticks % 2 === 0) connection.ping();
    }
    // Replace one connection per tick. This disconnects any member whose CA is no longer trusted.
    this.#renewal.tick(performance.now(), longestSilence * this.#timing.tickMs);
    const due = this.#connections().find((one) => this.#renewal.isDue(one));
    due?.destroy();
    for (const peer of this.#peers.values()) this.#maybeWarnInboundOnly(peer);
    this.#maybeEnter();
  }

  #maybeWarnInboundOnly(peer: Peer): void {
    if (peer.countInboundOnly() !== this.#timing.noticeTicks || !peer.isDialed) return;
    const text = `cannot connect to ${peer.name} at ${peer.addresses}, so only the connection that ${peer.name} opened is used. Check that address, its DNS entry and the firewall`;
    this.#events.notice("warn", text);
  }

  #connections(): PeerConnection[] {
    return [...this.#peers.values()].flatMap((peer) => peer.connections);
  }

  /** Logs a notice, at most once per `noticeTicks` for each `key`. */
  notice(level: LogLevel, key: string, text: string): void {
    const last = this.#noticedAt.get(key);
    if (last !== undefined && this.#ticks - last < this.#timing.noticeTicks) return;
    if (this.#noticedAt.size >= noticeKeysMax) this.#noticedAt.clear();
    this.#noticedAt.set(key, this.#ticks);
    this.#events.notice(level, text);
  }
}

/** Strips the port from an address, because each inbound connection comes from a different port. */
function hostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(":"));
}
