/**
 * The guarantees that the peer network provides to the driver. The TCP transport implements them on real
 * sockets, and the simulated network (test/tools/sim) replaces that transport in tests.
 *
 * 1. `send` never blocks and never throws. A message may be lost but is never altered, because frames carry a
 *    CRC. Messages sent to one member in one event loop turn go out in one socket write. Each member's queue
 *    is bounded; when it is full, new messages are dropped and Raft retries.
 * 2. Messages are delivered only from cluster members that passed the handshake, and are tagged with the ID
 *    that the handshake verified. On one connection, appends and snapshot parts keep their order, and so do all
 *    other messages, which may overtake them.
 * 3. `leaderLost(member)` is called only on the evidence described in docs/internals/raft-and-chubby.md
 *    "leader-lost hint": every established connection to that member closed and a later connection attempt
 *    was refused; or a handshake with the same member showed a different boot ID; or the member sent a
 *    goodbye. A connection reset, a closed connection or a timeout alone is not evidence.
 * 4. `probe(member)` checks for that evidence immediately. If there is any, now or by the end of the next
 *    connection attempt, `leaderLost` is called. If the member replies, no callback is invoked.
 * 5. `sendProxied` carries messages that must not be lost silently. Either each one is delivered, in order,
 *    or `cut` is called on both sides.
 */
import type { LogLevel } from "../../base/logger.ts";
import type { PeerMessage } from "../../core/codec/message.ts";
import type { LogIndex, MemberId } from "../../core/raft/types.ts";

export interface TransportEvents {
  /** Delivers a message from a member that passed the handshake. */
  message(from: MemberId, message: PeerMessage): void;
  /**
   * Reports evidence that this member's process has exited (guarantee 3). May be called more than once for
   * the same process.
   */
  leaderLost(member: MemberId): void;
  /**
   * Reports that a peer permanently rejected this node in the handshake. The host prints the message and
   * exits with the rejection's code: 70 for `rolled-back`, 72 for `removed`, otherwise 78.
   */
  refused(rejection: TransportRejection): void;
  /**
   * Delivers proxied traffic: requests from the sending member's clients, or responses for this node's
   * clients (guarantee 5).
   */
  clients?(from: MemberId, text: string): void;
  /** Reports that a connection that this node dialed is ready for messages. */
  dialed?(): void;
  /** Reports that a connection to or from this member is ready for messages. */
  connected?(member: MemberId): void;
  /** Reports that a connection to this member closed, so proxied messages sent on it may be lost. */
  cut?(member: MemberId): void;
  /**
   * Logs a message for the operator, for example about a foreign node at a member's address, a missing member
   * or an invalid frame.
   */
  notice(level: LogLevel, text: string): void;
}

export interface TransportRejection {
  readonly code: HandshakeRejectionCode;
  /** Describes what happened, and gives the exact commands to fix the problem. */
  readonly text: string;
  readonly exitCode: number;
}

export const rejectionCodes = [
  "protocol",
  "wrong-name",
  "wrong-target",
  "wrong-cluster",
  "wrong-founders",
  "reinitialised",
  "not-a-member",
  "duplicate-member",
  "rolled-back",
  "removed",
  "other-incarnation",
  "outgrown",
  "certificate",
  "tls-required",
] as const;
export type HandshakeRejectionCode = (typeof rejectionCodes)[number];

/** The status of the connection to one peer. */
export interface PeerStatus {
  readonly name: string;
  /** `name@incarnation`, once known. */
  readonly member: MemberId | undefined;
  readonly connected: boolean;
  /** True if this node has dialed the peer, but the peer has not dialed this node. */
  readonly isOutboundOnly?: boolean;
  /** Milliseconds since the last frame from the peer, or undefined if none has arrived. */
  readonly lastContactMs: number | undefined;
  /**
   * The newest lock machine version that the peer supports, from its HELLO. Undefined while the peer is
   * disconnected.
   */
  readonly knownVersion: number | undefined;
  /** The peer's package version, from its HELLO. Undefined while the peer is disconnected. */
  readonly release?: string | undefined;
  /** The last entry that the peer had applied when it last connected, or 0 if it never reported one. */
  readonly revision: LogIndex;
  /** The expiration time of the peer's certificate. Present only while the peer is connected over TLS. */
  readonly certificateExpiresAt?: Date | undefined;
}

/**
 * A connected node that is waiting to be added to the cluster. Its data directory was created by
 * `init --join`.
 */
export interface Joiner {
  readonly member: MemberId;
  /** The peer address that the node advertises, as `host:port`. */
  readonly peer: string;
  readonly http: string;
}

export interface TransportMembers {
  /**
   * All members, including this node. Each peer is dialed at its `addresses`, which are `host:port` strings
   * tried in order.
   */
  readonly members: readonly { readonly id: MemberId; readonly addresses: readonly string[] }[];
  /**
   * The members of the latest configuration known to be committed, and the index of its entry (0 for the
   * initial members). Sent in HELLOs and used to check inbound peers. Undefined until such a configuration is
   * known. While it is undefined, no peer is rejected as a removed member.
   */
  readonly committed: { readonly index: LogIndex; readonly ids: readonly MemberId[] } | undefined;
}

export interface Transport {
  send(to: MemberId, message: PeerMessage): void;
  isConnected(member: MemberId): boolean;
  /**
   * Sends proxied client traffic. Returns false if it was not sent because the member is disconnected or
   * reads too slowly.
   */
  sendProxied(to: MemberId, text: string): boolean;
  probe(member: MemberId): void;
  peers(): readonly PeerStatus[];
  /** Returns the joining nodes, sorted by member ID. */
  joiners(): readonly Joiner[];
  /** Sets the members to dial. From then on, removed members are rejected with the code `removed`. */
  setMembers(members: TransportMembers): void;
  /** Sends a goodbye to every connected member, then closes all sockets. Idempotent. */
  close(): Promise<void>;
}
