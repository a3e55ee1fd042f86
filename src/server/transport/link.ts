/**
 * One TCP connection as a bidirectional stream of typed frames, with no knowledge of members or handshakes.
 * All frames queued in one event loop turn go out in one write, because one write per frame halves the
 * throughput. The queue is bounded in bytes and frames, and new frames are dropped when it is full. Reports
 * `closed` exactly once, and no events after that.
 */
import type { Duplex } from "node:stream";
import { crc32 } from "node:zlib";
import { DecodeError } from "../../core/codec/entry.ts";
import { encodeFrame, FrameDecoder, handshakePayloadBytesMax } from "../../core/codec/frame.ts";

export type FrameKind = "hello" | "refused" | "ping" | "pong" | "goodbye" | "raft" | "clients";

export interface LinkLimits {
  /** The maximum payload size once the peer has passed the handshake. Defaults to `framePayloadBytesMax`. */
  readonly frameBytesMax: number;
  /**
   * The queue limits of one connection: bytes (default: twice the maximum frame size) and frames (default:
   * 8192).
   */
  readonly queueBytesMax: number;
  readonly queueFramesMax: number;
}

export interface LinkEvents {
  frame(kind: FrameKind, body: Uint8Array): void;
  /** Called once. `error` describes a protocol error, and is undefined if the connection simply closed. */
  closed(error: string | undefined): void;
}

/** The frame type codes, sent as the first byte of the payload. */
export const kindBytes: Readonly<Record<FrameKind, Uint8Array>> = {
  hello: Uint8Array.of(1),
  refused: Uint8Array.of(2),
  ping: Uint8Array.of(3),
  pong: Uint8Array.of(4),
  goodbye: Uint8Array.of(5),
  raft: Uint8Array.of(6),
  clients: Uint8Array.of(7),
};
const kindByCode = new Map(Object.entries(kindBytes).map(([kind, code]) => [code[0], kind as FrameKind]));
const noBody: Uint8Array = new Uint8Array(0);
/** How long the peer has to read the last frame before the socket is destroyed. */
const lingerMs = 500;

export class Link {
  readonly #socket: Duplex;
  readonly #limits: LinkLimits;
  readonly #events: LinkEvents;
  readonly #decoder: FrameDecoder;
  #queue: Uint8Array[] = [];
  #queueBytes = 0;
  #flushing = false;
  #blocked = false;
  #closed = false;

  constructor(socket: Duplex, limits: LinkLimits, events: LinkEvents) {
    this.#socket = socket;
    this.#limits = limits;
    this.#events = events;
    this.#decoder = new FrameDecoder(Math.min(handshakePayloadBytesMax, limits.frameBytesMax), crc32);
    socket.on("data", (chunk: Uint8Array) => this.#receive(chunk));
    socket.on("drain", () => this.#unblock());
    socket.on("end", () => this.destroy());
    socket.on("error", () => this.destroy());
    socket.on("close", () => this.destroy());
  }

  /** The number of bytes that are queued or buffered but not yet sent. */
  get waitingBytes(): number {
    return this.#queueBytes + this.#socket.writableLength;
  }

  /** Queues a frame, or returns false if it was dropped. Never blocks or throws. */
  send(kind: FrameKind, body = noBody): boolean {
    const waiting = this.waitingBytes;
    if (this.#closed || this.#queue.length >= this.#limits.queueFramesMax) return false;
    if (body.length >= this.#limits.frameBytesMax) return false;
    if (waiting + body.length > this.#limits.queueBytesMax) return false;
    this.#enqueue(kind, body);
    return true;
  }

  /** Raises the frame size limit from 16 KiB to `frameBytesMax`, once the handshake has completed. */
  trust(): void {
    this.#decoder.allow(this.#limits.frameBytesMax);
  }

  /**
   * Sends the queued frames and one final frame, then closes. Reports `closed` immediately, and resolves once
   * the socket has closed.
   */
  finish(kind: FrameKind, body = noBody): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#enqueue(kind, body);
    const socket = this.#socket;
    const closed = new Promise<void>((resolve) => socket.once("close", () => resolve()));
    const timer = setTimeout(() => socket.destroy(), lingerMs);
    socket.once("close", () => clearTimeout(timer));
    socket.end(this.#takeQueue());
    this.#closed = true;
    this.#events.closed(undefined);
    return closed;
  }

  /** Closes immediately without sending queued frames. `error` is passed to `closed`. Idempotent. */
  destroy(error?: string): void {
    if (this.#closed) {
      this.#socket.destroy();
      return;
    }
    this.#closed = true;
    this.#queue = [];
    this.#socket.destroy();
    this.#events.closed(error);
  }

  #enqueue(kind: FrameKind, body: Uint8Array): void {
    const frame = encodeFrame([kindBytes[kind], body], crc32);
    this.#queue.push(frame);
    this.#queueBytes += frame.length;
    this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#flushing || this.#blocked) return;
    this.#flushing = true;
    // The messages of one turn still share a write, but do not wait for the next poll.
    process.nextTick(() => {
      this.#flushing = false;
      if (!this.#closed && !this.#blocked && this.#queue.length > 0) {
        this.#blocked = !this.#socket.write(this.#takeQueue());
      }
    });
  }

  #takeQueue(): Uint8Array {
    const frames = this.#queue;
    this.#queue = [];
    this.#queueBytes = 0;
    return frames.length === 1 ? (frames[0] as Uint8Array) : Buffer.concat(frames);
  }

  #unblock(): void {
    this.#blocked = false;
    if (this.#queue.length > 0) this.#scheduleFlush();
  }

  #receive(chunk: Uint8Array): void {
    if (this.#closed) return;
    let payloads: Uint8Array[];
    try {
      payloads = this.#decoder.push(chunk);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.destroy(error.message);
      return;
    }
    for (const payload of payloads) {
      const kind = kindByCode.get(payload[0]);
      if (kind === undefined) this.destroy(`unknown frame type ${payload[0]}`);
      else this.#events.frame(kind, payload.subarray(1));
      if (this.#closed) return;
    }
  }
}
