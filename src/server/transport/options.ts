/** The options of the TCP transport, and their defaults. */
import type { Identity } from "../../base/identity.ts";
import { framePayloadBytesMax } from "../../core/codec/frame.ts";
import type { PortTls } from "../certs/reloader.ts";
import type { MemberAddress } from "./bootstrap-decision.ts";
import type { TransportEvents } from "./contract.ts";
import type { LinkLimits } from "./link.ts";

export interface TcpTransportOptions {
  readonly clusterName: string;
  /** This node's name, which must also appear in `members`. */
  readonly name: string;
  /**
   * The members listed in the cluster file. They define the initial membership. Their addresses are dialed
   * until a configuration provides more.
   */
  readonly members: readonly MemberAddress[];
  /** The client address that this node advertises to its peers, as `host:port`. */
  readonly http: string;
  /** The address to listen on. Port 0 picks a free port. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly identity: Identity;
  /** The default session TTL plus the lock-delay. */
  readonly leaseMs: number;
  /** A unique ID generated each time the process starts. 1 to 64 printable characters. */
  readonly bootId: string;
  /** Returns the last *durable* step of the store. Must never report a step that a crash could undo. */
  readonly step: () => number;
  readonly knowsLeader: () => boolean;
  /**
   * Lock machine versions: the newest that this build supports, and the current version of this node's state.
   */
  readonly versions: { readonly known: number; readonly current: () => number };
  /** This build's package version, which peers display. */
  readonly release?: string;
  /** Returns the index of the last applied entry. */
  readonly revision: () => number;
  readonly events: TransportEvents;
  /** If absent, peer traffic is neither encrypted nor authenticated. */
  readonly tls?: PortTls | undefined;
  /** Returns a float in [0, 1), for jitter. */
  readonly random: () => number;
  readonly timing?: Partial<TransportTiming>;
  readonly limits?: Partial<TransportLimits>;
}

/** The transport's timeouts and intervals. */
export interface TransportTiming {
  /** Default 1000. */
  readonly connectTimeoutMs: number;
  /** The timeout for the HELLO exchange. Must exceed `aliveWithinMs`. Default 3000. */
  readonly handshakeTimeoutMs: number;
  /**
   * How long a process has to prove that it is alive when another process claims its identity. Equal to one
   * election timeout. Default 750.
   */
  readonly aliveWithinMs: number;
  /** Default 250. After a rejected handshake, the delay can be several times longer. */
  readonly backoffMsMax: number;
  /**
   * The tick interval for pings, idle checks and notices. The options below are counted in these ticks.
   * Default 1000.
   */
  readonly tickMs: number;
  /**
   * A connection that receives no frame for this many ticks is closed, because it may be half-open. Default
   * 10.
   */
  readonly silentTicksMax: number;
  /** The minimum number of ticks between repeats of the same notice. Default 5. */
  readonly noticeTicks: number;
}

export interface TransportLimits extends LinkLimits {
  /**
   * The maximum number of inbound connections that have not completed the handshake. The oldest is closed to
   * admit a new one. Default 64.
   */
  readonly unauthenticatedMax: number;
  /**
   * The maximum number of established connections, inbound and outbound combined. Additional connections are
   * closed. Default 256.
   */
  readonly connectionsMax: number;
}

export const defaultTiming: TransportTiming = {
  connectTimeoutMs: 1000,
  handshakeTimeoutMs: 3000,
  aliveWithinMs: 750,
  backoffMsMax: 250,
  tickMs: 1000,
  silentTicksMax: 10,
  noticeTicks: 5,
};
export const defaultLimits: TransportLimits = {
  frameBytesMax: framePayloadBytesMax,
  queueBytesMax: 2 * framePayloadBytesMax,
  queueFramesMax: 8192,
  unauthenticatedMax: 64,
  connectionsMax: 256,
};
