/**
 * Manages one peer: redials it, tracks its connections, and watches for evidence that its process has exited.
 * The peer is identified by its member ID. Until this node belongs to a cluster, only the peer's name is
 * used.
 *
 * The process counts as exited only if every established connection has closed and a later connection attempt
 * was refused at the address where the peer last replied (docs/internals/raft-and-chubby.md
 * "leader-lost hint"). A reset, a close or a timeout alone is not evidence, because a live process that has
 * run out of file descriptors can cause all three.
 */
import { isIP, type Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { formatAddress, type HostPort, parseAddress } from "../../base/host-port.ts";
import { memberName } from "../../base/identity.ts";
import type { PeerConnection } from "./connection.ts";
import type { PeerStatus } from "./contract.ts";

export interface PeerOwner {
  /** Returns a socket that has started to connect. */
  connect(address: HostPort): Socket;
  /** Called when a dial succeeds. The owner creates the connection and starts the handshake. */
  connected(peer: Peer, socket: Socket): PeerConnection;
  /** Reports evidence that this member's process has exited. */
  lost(member: string): void;
  random(): number;
}

export interface PeerTiming {
  /** Measured from the end of DNS resolution, because a lookup takes 5 s for each DNS server that is down. */
  readonly connectTimeoutMs: number;
  /**
   * The maximum delay between dials. Must be well below the election timeout, so that a restarted member is
   * contacted by its leader in time. `rejectedBackoffFactor` raises it after a rejection.
   */
  readonly backoffMsMax: number;
}

const backoffMsMin = 10;
/**
 * Raises the maximum delay after a rejected handshake. A rejection usually lasts until an operator acts, and each
 * attempt costs both nodes a TLS handshake. If the peer restarts, its own dial ends the backoff.
 */
const rejectedBackoffFactor = 8;
/** If a connection lasted at least this long, the next dial starts without backoff. */
const stableMs = 100;

export class Peer {
  readonly name: string;
  /** The expected member ID. Undefined as long as any node with this name is acceptable. */
  readonly member: string | undefined;
  /** The client address that the peer advertised when it last connected, as `host:port`. */
  http: string | undefined;
  /** Whether the peer's port is known to accept TLS. */
  speaksTls = false;
  #addresses: readonly HostPort[] = [];
  /** The index of the address to dial next. */
  #next = 0;
  readonly #timing: PeerTiming;
  readonly #owner: PeerOwner;
  readonly #connections = new Set<PeerConnection>();
  #outbound: PeerConnection | undefined;
  #orderedSender: PeerConnection | undefined;
  /** The dial or handshake in progress. */
  #attempt: Attempt | undefined;
  #retry: NodeJS.Timeout | undefined;
  #failures = 0;
  #inboundOnlyTicks = 0;
  /**
   * The number of established connections that have closed. Used to check whether a dial started after the
   * most recent disconnect.
   */
  #closes = 0;
  /** The member that last completed an outbound handshake, and the address at which it was reached. */
  #lastReached: { readonly member: string | undefined; readonly address: HostPort } | undefined;
  #lastFrameAtMs: number | undefined;
  #revision = 0;
  #stopped = false;

  /** `id` is a member ID or just a name. */
  constructor(id: string, timing: PeerTiming, owner: PeerOwner) {
    this.name = memberName(id);
    this.member = id === this.name ? undefined : id;
    this.#timing = timing;
    this.#owner = owner;
  }

  /** True if the peer has at least one address to dial. */
  get isDialed(): boolean {
    return this.#addresses.length > 0;
  }

  /**
   * The connection that messages are sent on: the outbound one or, if this node cannot dial the peer, the one
   * that the peer dialed.
   */
  get sender(): PeerConnection | undefined {
    return this.#outbound ?? this.connections.find(({ canSend }) => canSend);
  }

  /** Like `sender`, but stays the same until it closes, because proxied traffic must not be reordered. */
  get orderedSender(): PeerConnection | undefined {
    if (this.#orderedSender?.canSend !== true) this.#orderedSender = this.sender;
    return this.#orderedSender;
  }

  /** All established connections with the peer, in both directions. */
  get connections(): readonly PeerConnection[] {
    return [...this.#connections];
  }

  status(): PeerStatus {
    let last = this.#lastFrameAtMs;
    for (const { lastFrameAtMs } of this.#connections) last = Math.max(last ?? 0, lastFrameAtMs);
    const lastContactMs = last === undefined ? undefined : Math.max(0, performance.now() - last);
    const { sender } = this;
    const member = this.member ?? sender?.member;
    const knownVersion = sender?.hello?.knownVersion;
    const connected = sender !== undefined;
    const certificateExpiresAt = sender?.certificateExpiresAt;
    const { name } = this;
    return {
      name,
      member,
      connected,
      isOutboundOnly: connected && this.connections.every(({ direction }) => direction === "out"),
      lastContactMs,
      knownVersion,
      release: sender?.hello?.release,
      revision: this.#revision,
      certificateExpiresAt,
    };
  }

  /**
   * Counts one tick, and returns the number of consecutive ticks for which only the peer's own connection has
   * worked.
   */
  countInboundOnly(): number {
    this.#inboundOnlyTicks = this.sender?.direction === "in" ? this.#inboundOnlyTicks + 1 : 0;
    return this.#inboundOnlyTicks;
  }

  /** The addresses that are dialed, for log messages. */
  get addresses(): string {
    return this.#addresses.map(formatAddress).join(", ");
  }

  /** Sets the addresses to dial, in order of preference. With no addresses, the peer is not dialed. */
  setAddresses(addresses: readonly string[]): void {
    const next = [...new Set(addresses)].flatMap((text) => parseAddress(text) ?? []);
    if (
      next.length === this.#addresses.length &&
      next.every((address, i) => isSame(address, this.#addresses[i]))
    )
      return;
    this.#addresses = next;
    this.#next = 0;
    this.dial();
  }

  /**
   * Dials immediately, unless a dial is in progress or an outbound connection exists. Used for the first dial
   * and to skip the backoff.
   */
  dial(): void {
    const address = this.#addresses[this.#next % this.#addresses.length];
    if (this.#stopped || address === undefined) return;
    if (this.#attempt !== undefined || this.#outbound !== undefined) return;
    clearTimeout(this.#retry);
    const closesAtStart = this.#closes;
    const socket = this.#owner.connect(address);
    const attempt: Attempt = { socket, address, connection: undefined };
    this.#attempt = attempt;
    let timer: NodeJS.Timeout | undefined;
    const startTimeout = (): void => {
      timer = setTimeout(() => socket.destroy(new Error("timeout")), this.#timing.connectTimeoutMs);
    };
    if (isIP(address.host) === 0) socket.once("lookup", startTimeout);
    else startTimeout();
    const failed = (error: Error): void => {
      this.#attempt = undefined;
      this.#handleDialFailed(address, isRefused(error), closesAtStart);
    };
    socket.once("error", failed);
    socket.once("close", () => {
      clearTimeout(timer);
      socket.off("lookup", startTimeout);
    });
    socket.once("connect", () => {
      clearTimeout(timer);
      socket.off("error", failed);
      attempt.connection = this.#owner.connected(this, socket);
    });
  }

  opened(connection: PeerConnection): void {
    for (const other of this.#connections) {
      if (other.direction === connection.direction && other.member === connection.member) other.destroy();
    }
    this.#connections.add(connection);
    this.#revision = Math.max(this.#revision, connection.hello?.revision ?? 0);
    this.http = connection.hello?.http ?? this.http;
    if (connection.direction === "in") {
      this.dial();
      return;
    }
    const address = this.#attempt?.address;
    this.#attempt = undefined;
    this.#outbound = connection;
    if (address !== undefined) this.#lastReached = { member: connection.member, address };
  }

  /** Called when an established connection closes, or an outbound connection closes during the handshake. */
  closed(connection: PeerConnection): void {
    if (!this.#connections.delete(connection)) {
      if (this.#attempt?.connection !== connection) return;
      this.#attempt = undefined;
      this.#next += 1;
      this.#backOff(this.#timing.backoffMsMax * (connection.isRejected ? rejectedBackoffFactor : 1));
      return;
    }
    this.#closes += 1;
    this.#lastFrameAtMs = Math.max(this.#lastFrameAtMs ?? 0, connection.lastFrameAtMs);
    if (this.#outbound === connection) this.#outbound = undefined;
    if (this.#outbound !== undefined) return;
    if (performance.now() - connection.openedAtMs < stableMs) {
      this.#backOff();
      return;
    }
    this.#failures = 0;
    this.dial();
  }

  /** Checks immediately whether the peer's process has exited, and reports any evidence to `lost`. */
  probe(): void {
    const lastReached = this.#lastReached?.address;
    if (lastReached !== undefined) {
      const known = this.#addresses.findIndex((address) => isSame(address, lastReached));
      if (known >= 0) this.#next = known;
    }
    for (const connection of this.#connections) connection.ping();
    this.dial();
  }

  /**
   * Closes all connections, including those still in the handshake, and redials. Call this when the HELLOs
   * that this node sent on those connections are out of date.
   */
  reset(): void {
    this.#attempt?.connection?.destroy();
    for (const connection of this.#connections) connection.destroy();
  }

  /** Stops dialing permanently. Established connections stay open. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#retry);
    this.#attempt?.socket.destroy();
  }

  #handleDialFailed(address: HostPort, refused: boolean, closesAtStart: number): void {
    const lastReached = this.#lastReached;
    if (
      refused &&
      lastReached?.member !== undefined &&
      this.#connections.size === 0 &&
      isSame(address, lastReached.address)
    ) {
      if (closesAtStart !== this.#closes) {
        this.dial();
        return;
      }
      this.#owner.lost(lastReached.member);
    }
    this.#next += 1;
    this.#backOff();
  }

  #backOff(msMax = this.#timing.backoffMsMax): void {
    if (this.#stopped || this.#attempt !== undefined) return;
    const backoffMs = Math.min(msMax, backoffMsMin * 2 ** this.#failures);
    this.#failures = Math.min(this.#failures + 1, 16);
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => this.dial(), backoffMs * (0.5 + this.#owner.random() / 2));
  }
}

interface Attempt {
  readonly socket: Socket;
  readonly address: HostPort;
  connection: PeerConnection | undefined;
}

function isSame(a: HostPort, b: HostPort | undefined): boolean {
  return a.host === b?.host && a.port === b.port;
}

/** Returns true if the connection was refused at every address that the name resolves to. */
function isRefused(error: Error): boolean {
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isRefused);
  return "code" in error && error.code === "ECONNREFUSED";
}
