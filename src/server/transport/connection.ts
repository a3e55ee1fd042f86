/**
 * The protocol for one peer connection: a HELLO in each direction, then Raft messages, pings and a goodbye.
 * The dialing side sends its HELLO first, and the accepting side replies with its own HELLO or a rejection.
 * No message is sent or delivered until both sides have accepted: the dialing side confirms with a ping. The
 * owner decides which peers to accept (`admit`).
 */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { identityMember, memberName } from "../../base/identity.ts";
import { DecodeError } from "../../core/codec/entry.ts";
import { decodeMessage, encodeMessage, type PeerMessage } from "../../core/codec/message.ts";
import type { PeerVerification } from "../certs/verify-peer.ts";
import type { HelloVerdict } from "./checks.ts";
import type { TransportRejection } from "./contract.ts";
import { decodeHello, encodeHello, type Hello } from "./hello.ts";
import { type FrameKind, Link, type LinkLimits } from "./link.ts";
import {
  badCertificateMessage,
  createRejection,
  decodeRejection,
  encodeRejection,
  protocolMismatchMessage,
} from "./rejection.ts";

export interface ConnectionOwner {
  /** Returns this node's HELLO. */
  hello(target: string): Hello;
  /** Returns the last durable step of this node's store. */
  step(): number;
  /**
   * Reports the peer's current step, which every ping carries. This is needed because the step in the peer's
   * HELLO may be weeks old.
   */
  recordStep(connection: PeerConnection, step: number): void;
  /**
   * Decides whether to accept a peer. Calls back exactly once, possibly synchronously, and never with the
   * verdict `probe`.
   */
  admit(hello: Hello, done: (verdict: HelloVerdict) => void): void;
  /** Called when this side has completed the HELLO exchange. */
  opened(connection: PeerConnection): void;
  /** Called once. `error` describes a protocol error, and is undefined if the connection simply closed. */
  closed(connection: PeerConnection, error: string | undefined): void;
  /** Called when the peer rejects this node. The connection then closes. */
  rejectedBy(connection: PeerConnection, rejection: TransportRejection): void;
  /** Called when this node rejects the peer. The connection then closes. */
  rejecting(connection: PeerConnection, rejection: TransportRejection): void;
  message(connection: PeerConnection, message: PeerMessage): void;
  /** Delivers proxied traffic: requests from the peer's clients, or responses for this node's clients. */
  clients(connection: PeerConnection, text: string): void;
  goodbye(connection: PeerConnection): void;
}

export interface ConnectionOptions {
  /** The ID or name of the dialed member. Undefined for an inbound connection. */
  readonly target: string | undefined;
  readonly handshakeTimeoutMs: number;
  /** True for TLS, in which case nothing is sent until `prove` is called. */
  readonly isSecure: boolean;
  readonly limits: LinkLimits;
}

/** A ping carries a nonce and the sender's step. The pong echoes the nonce. */
const nonceBytes = 4;
const pingBytes = 12;

/** The queue size above which proxied client traffic is dropped, which leaves the rest of the queue to Raft. */
const proxiedBytesMax = 4 * 1024 * 1024;

export class PeerConnection {
  readonly direction: "out" | "in";
  readonly target: string | undefined;
  /** The peer's address, for log messages. */
  readonly remote: string;
  readonly isSecure: boolean;
  /** The identity proven by the peer's certificate. Undefined without TLS. */
  #proven: Extract<PeerVerification, { kind: "member" }> | undefined;
  readonly #owner: ConnectionOwner;
  readonly #link: Link;
  readonly #handshakeTimer: NodeJS.Timeout;
  /** The liveness probes that are waiting for a pong, by nonce. */
  readonly #probes = new Map<number, () => void>();
  readonly #onClosed: (() => void)[] = [];
  #lastNonce = 0;
  #silentTicks = 0;
  #hello: Hello | undefined;
  /** True once the handshake has completed. */
  #isOpen = false;
  /** True once the peer has pinged an open connection, which proves that it has accepted this node. */
  #isConfirmed = false;
  #isClosed = false;
  #isRejected = false;
  #openedAtMs = 0;
  #lastFrameAtMs = performance.now();

  constructor(socket: Socket, options: ConnectionOptions, owner: ConnectionOwner) {
    this.direction = options.target === undefined ? "in" : "out";
    this.target = options.target;
    this.remote = remoteOf(socket);
    this.isSecure = options.isSecure;
    this.#owner = owner;
    this.#link = new Link(socket, options.limits, {
      frame: (kind, body) => this.#handleFrame(kind, body),
      closed: (error) => this.#handleClosed(error),
    });
    this.#handshakeTimer = setTimeout(() => this.destroy(), options.handshakeTimeoutMs);
    if (!options.isSecure) this.#begin();
  }

  /** Sends the first HELLO if this is the dialing side. */
  #begin(): void {
    if (this.target !== undefined) this.#link.send("hello", encodeHello(this.#owner.hello(this.target)));
  }

  /** Handles the result of the TLS handshake, which either identifies the peer as a member or rejects it. */
  prove(verification: PeerVerification): void {
    if (this.#isClosed) return;
    if (verification.kind === "refused") {
      if (this.direction === "in")
        this.reject(createRejection("certificate", badCertificateMessage(verification.why)));
      else this.#link.destroy(verification.why);
      return;
    }
    if (this.target !== undefined && memberName(this.target) !== verification.name)
      return this.#link.destroy(`it presented the certificate of ${verification.name}`);
    this.#proven = verification;
    this.#begin();
  }

  /** True if either side rejected the other, or the connection closed with a protocol or certificate error. */
  get isRejected(): boolean {
    return this.#isRejected;
  }

  /** The expiration time of the peer's certificate. */
  get certificateExpiresAt(): Date | undefined {
    return this.#proven?.expiresAt;
  }

  /** The peer's certificate. Undefined without TLS. */
  get certificate(): X509Certificate | undefined {
    return this.#proven?.certificate;
  }

  /** The peer's HELLO, or undefined if it has not arrived yet. */
  get hello(): Hello | undefined {
    return this.#hello;
  }

  /** The peer's `name@incarnation` from its HELLO, or undefined if that has not arrived yet. */
  get member(): string | undefined {
    return this.#hello === undefined ? undefined : identityMember(this.#hello);
  }

  /** The time at which the handshake completed, from `performance.now()`. */
  get openedAtMs(): number {
    return this.#openedAtMs;
  }

  /** The time at which the last frame arrived, from `performance.now()`. */
  get lastFrameAtMs(): number {
    return this.#lastFrameAtMs;
  }

  /**
   * Counts one tick, and returns the number of consecutive ticks without a frame. Counting ticks rather than
   * elapsed time keeps a pause of this process from closing connections.
   */
  countSilence(): number {
    this.#silentTicks += 1;
    return this.#silentTicks;
  }

  /** True if the peer accepts messages on this connection. */
  get canSend(): boolean {
    return this.#isOpen && (this.direction === "out" || this.#isConfirmed);
  }

  /** Sends a Raft message. Returns false if it was dropped. */
  send(message: PeerMessage): boolean {
    if (!this.canSend) return false;
    const body = encodeMessage(message);
    // An empty append checks for lost entries, so it must not overtake them.
    const isBulk = message.kind === "append" || message.kind === "snapshot-part";
    return isBulk ? this.#link.sendBulk("raft", body) : this.#link.send("raft", body);
  }

  /**
   * Sends proxied client traffic, leaving queue capacity for Raft messages. Returns false if it was dropped.
   */
  sendProxied(text: string): boolean {
    const link = this.#link;
    const hasCapacity = this.canSend && link.waitingBytes < proxiedBytesMax && !link.isBacklogged("clients");
    return hasCapacity && link.sendBulk("clients", Buffer.from(text));
  }

  /** Sends a ping and returns the nonce that its pong will echo. */
  ping(): number {
    this.#lastNonce = (this.#lastNonce + 1) >>> 0;
    this.#link.send("ping", encodePing(this.#lastNonce, this.#owner.step()));
    return this.#lastNonce;
  }

  /**
   * Pings the peer and calls back once. The result is true if the pong arrives within `timeoutMs`. It is
   * false if the ping times out or the connection closes.
   */
  probeLiveness(timeoutMs: number, done: (alive: boolean) => void): void {
    let isSettled = false;
    const settle = (alive: boolean): void => {
      if (isSettled) return;
      isSettled = true;
      clearTimeout(timer);
      this.#probes.delete(nonce);
      done(alive);
    };
    const timer = setTimeout(() => settle(false), timeoutMs);
    const nonce = this.ping();
    this.#probes.set(nonce, () => settle(true));
    this.#onClosed.push(() => settle(false));
    if (this.#isClosed) settle(false);
  }

  sendGoodbye(): Promise<void> {
    return this.#link.finish("goodbye");
  }

  destroy(): void {
    this.#link.destroy();
  }

  #handleFrame(kind: FrameKind, body: Uint8Array): void {
    this.#silentTicks = 0;
    this.#lastFrameAtMs = performance.now();
    switch (kind) {
      case "hello":
        return this.#handleHello(body);
      case "refused": {
        // Accept a rejection only during the handshake of an outbound connection. An inbound peer must not be
        // able to reject this node.
        if (this.direction === "in" || this.#isOpen) return this.#link.destroy("unexpected rejection frame");
        const rejection = this.#decode(() => decodeRejection(body));
        if (rejection === undefined) return;
        this.#isRejected = true;
        this.#owner.rejectedBy(this, rejection);
        return this.destroy();
      }
      case "ping":
        if (this.#hello === undefined) return this.#link.destroy("ping before HELLO");
        return this.#handlePing(body);
      case "pong":
        if (body.length !== nonceBytes) return this.#link.destroy("malformed pong");
        this.#probes.get(new DataView(body.buffer, body.byteOffset, nonceBytes).getUint32(0))?.();
        return;
      case "goodbye":
        if (this.#isOpen) this.#owner.goodbye(this);
        return this.destroy();
      case "raft": {
        if (!this.#isOpen) return this.#link.destroy("unexpected Raft message");
        const message = this.#decode(() => decodeMessage(body));
        if (message !== undefined) this.#owner.message(this, message);
        return;
      }
      case "clients":
        if (!this.#isOpen) return this.#link.destroy("unexpected client traffic");
        return this.#owner.clients(this, Buffer.from(body.buffer, body.byteOffset, body.length).toString());
    }
  }

  #handlePing(body: Uint8Array): void {
    const step = body.length === pingBytes ? new DataView(body.buffer, body.byteOffset).getFloat64(4) : -1;
    if (!Number.isSafeInteger(step) || step < 0) return this.#link.destroy("malformed ping");
    this.#link.send("pong", body.subarray(0, nonceBytes));
    if (!this.#isOpen) return;
    this.#isConfirmed = true;
    this.#owner.recordStep(this, step);
  }

  #handleHello(body: Uint8Array): void {
    if (this.#hello !== undefined) return this.#link.destroy("second HELLO");
    const hello = this.#decode(() => decodeHello(body));
    if (hello === undefined) return;
    const own = this.#owner.hello(this.target ?? "?");
    if (!("name" in hello))
      return this.reject(createRejection("protocol", protocolMismatchMessage(own.name, hello)));
    // This node dialed itself, which is not an error: the kernel can connect a socket to itself when nothing
    // is listening on the port, or this node may have taken over the address of the member that it replaced.
    if (hello.bootId === own.bootId) return this.destroy();
    if (this.target !== undefined && hello.name !== memberName(this.target)) {
      return this.#link.destroy(`expected ${this.target}, but reached ${hello.name}`);
    }
    if (this.#proven !== undefined && this.#proven.name !== hello.name) {
      const reason = `${hello.name} presented the certificate of ${this.#proven.name}`;
      return this.reject(createRejection("certificate", badCertificateMessage(reason)));
    }
    this.#hello = hello;
    this.#owner.admit(hello, (verdict) => this.#handleVerdict(hello, verdict));
  }

  #handleVerdict(hello: Hello, verdict: HelloVerdict): void {
    if (this.#isClosed) return;
    if (verdict.kind === "refuse") return this.reject(verdict.rejection);
    clearTimeout(this.#handshakeTimer);
    if (this.direction === "in") this.#link.send("hello", encodeHello(this.#owner.hello(hello.name)));
    this.#link.trust();
    if (hello.protocolMinor >= 4) this.#link.pace();
    this.#isOpen = true;
    this.#openedAtMs = performance.now();
    if (this.direction === "out") this.ping();
    this.#owner.opened(this);
  }

  /** Sends the rejection to the peer and closes the connection. */
  reject(rejection: TransportRejection): void {
    this.#isRejected = true;
    this.#owner.rejecting(this, rejection);
    void this.#link.finish("refused", encodeRejection(rejection));
  }

  /** Returns the decoded value, or closes the connection and returns undefined if the bytes are malformed. */
  #decode<T>(decode: () => T): T | undefined {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#link.destroy(error.message);
      return undefined;
    }
  }

  #handleClosed(error: string | undefined): void {
    this.#isClosed = true;
    this.#isOpen = false;
    this.#isRejected ||= error !== undefined;
    clearTimeout(this.#handshakeTimer);
    for (const settle of this.#onClosed.splice(0)) settle();
    this.#owner.closed(this, error);
  }
}

export function encodePing(nonce: number, step: number): Uint8Array {
  const body = new Uint8Array(pingBytes);
  const view = new DataView(body.buffer);
  view.setUint32(0, nonce);
  view.setFloat64(4, step);
  return body;
}

/** Formats a socket's remote address as `host:port`. */
export function remoteOf({
  remoteAddress = "?",
  remotePort,
}: Pick<Socket, "remoteAddress" | "remotePort">): string {
  return `${remoteAddress}:${remotePort ?? "?"}`;
}
