/**
 * One TCP connection as a bidirectional stream of typed frames, with no knowledge of members or handshakes.
 * All frames queued in one event loop turn go out in one write, because one write per frame halves the
 * throughput. The queue is bounded in bytes and frames, and new frames are dropped when it is full. Reports
 * `closed` exactly once, and no events after that.
 *
 * On a paced link, both ends acknowledge what they read, and bulk frames wait for the send window. All other frames
 * overtake them, so a heartbeat never waits long, however slow the network is.
 */
import type { Duplex } from "node:stream";
import { crc32 } from "node:zlib";
import { DecodeError } from "../../core/codec/entry.ts";
import { encodeFrame, FrameDecoder, handshakePayloadBytesMax } from "../../core/codec/frame.ts";
import { BulkQueue, Reassembly } from "./fragments.ts";
import { ackEveryBytes, SendWindow } from "./send-window.ts";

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
/** The link's own frames, which it does not report. */
const fragmentCode = 8;
const ackCode = 9;
const ackBytes = 8;
const noBody: Uint8Array = new Uint8Array(0);
/** How long the peer has to read the last frame before the socket is destroyed. */
const lingerMs = 500;
/** A burst of this size is no backlog, even while the window is still small. */
const backlogBytesMin = 128 * 1024;

export class Link {
  readonly #socket: Duplex;
  readonly #limits: LinkLimits;
  readonly #events: LinkEvents;
  readonly #decoder: FrameDecoder;
  readonly #bulk = new BulkQueue();
  /** Undefined unless the link is paced. */
  #pacing: { readonly window: SendWindow; readonly reassembly: Reassembly } | undefined;
  /** Totals of the socket's bytes. */
  #written = 0;
  #read = 0;
  #readAtAck = 0;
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
    return this.#bulk.bytes + this.#queueBytes + this.#socket.writableLength;
  }

  /** Returns true if this kind's bulk frames would take more than a few round trips to drain. */
  isBacklogged(kind: FrameKind): boolean {
    const windowBytes = this.#pacing?.window.bytes ?? Infinity;
    return this.#bulk.bytesOf(codeOf(kind)) >= Math.max(backlogBytesMin, 2 * windowBytes);
  }

  /** Queues a frame, or returns false if it was dropped. Never blocks or throws. */
  send(kind: FrameKind, body = noBody): boolean {
    if (!this.#fits(body, this.#queue.length, this.waitingBytes - this.#bulk.bytes)) return false;
    this.#enqueue([kindBytes[kind], body]);
    return true;
  }

  /** Like `send`, for a frame that others may overtake. The bulk frames of one kind keep their order. */
  sendBulk(kind: FrameKind, body: Uint8Array): boolean {
    if (this.#pacing === undefined) return this.send(kind, body);
    if (!this.#fits(body, this.#queue.length + this.#bulk.size, this.waitingBytes)) return false;
    this.#bulk.add(codeOf(kind), body);
    this.#admitBulk();
    return true;
  }

  #fits(body: Uint8Array, frames: number, bytes: number): boolean {
    const { queueFramesMax, frameBytesMax, queueBytesMax } = this.#limits;
    if (this.#closed || frames >= queueFramesMax) return false;
    return body.length < frameBytesMax && bytes + body.length <= queueBytesMax;
  }

  /** Starts pacing. The peer must be trusted, and must do the same. */
  pace(): void {
    const window = new SendWindow();
    window.recordWrite(this.#written, performance.now());
    // The peer may not be pacing yet, so its HELLO must not trigger an acknowledgment.
    this.#readAtAck = this.#read;
    // Raft and the proxy may each have an incomplete frame.
    this.#pacing = { window, reassembly: new Reassembly(2 * this.#limits.frameBytesMax) };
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
    this.#admitBulk(Infinity);
    this.#enqueue([kindBytes[kind], body]);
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

  /** Moves bulk frames to the queue until the window is full. */
  #admitBulk(freeBytes = this.#pacing?.window.freeBytes ?? 0): void {
    const fragmentBytes = Math.ceil((this.#pacing?.window.bytes ?? 0) / 4);
    while (this.#queueBytes < freeBytes) {
      const piece = this.#bulk.take(fragmentBytes);
      if (piece === undefined) return;
      const { code, body, isLast } = piece;
      const head = isLast === undefined ? [code] : [fragmentCode, code, Number(isLast)];
      this.#enqueue([Uint8Array.from(head), body]);
    }
  }

  #enqueue(payload: readonly Uint8Array[]): void {
    const frame = encodeFrame(payload, crc32);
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
    this.#written += this.#queueBytes;
    this.#pacing?.window.recordWrite(this.#queueBytes, performance.now());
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
    this.#read += chunk.length;
    let lastAck: Uint8Array | undefined;
    for (const payload of this.#decode(() => this.#decoder.push(chunk)) ?? []) {
      if (this.#pacing !== undefined && payload[0] === ackCode) lastAck = payload.subarray(1);
      else this.#deliver(payload);
      if (this.#closed) return;
    }
    if (this.#pacing === undefined || this.#closed) return;
    if (this.#read - this.#readAtAck >= ackEveryBytes) this.#sendAck();
    // Acknowledgments that were read together count as one, because their times say nothing about the link.
    if (lastAck !== undefined) this.#handleAck(this.#pacing.window, lastAck);
  }

  #deliver(received: Uint8Array): void {
    const reassembly = received[0] === fragmentCode ? this.#pacing?.reassembly : undefined;
    const payload =
      reassembly === undefined ? received : this.#decode(() => reassembly.add(received.subarray(1)));
    if (payload === undefined) return;
    const kind = kindByCode.get(payload[0]);
    if (kind === undefined) this.destroy(`unknown frame type ${payload[0]}`);
    else this.#events.frame(kind, payload.subarray(1));
  }

  #sendAck(): void {
    const body = new Uint8Array(ackBytes);
    new DataView(body.buffer).setFloat64(0, this.#read);
    this.#readAtAck = this.#read;
    this.#enqueue([Uint8Array.of(ackCode), body]);
  }

  #handleAck(window: SendWindow, body: Uint8Array): void {
    const total = body.length === ackBytes ? new DataView(body.buffer, body.byteOffset).getFloat64(0) : -1;
    if (window.recordAck(total, performance.now())) this.#admitBulk();
    else this.destroy("malformed acknowledgment");
  }

  /** Closes the link and returns undefined if the bytes are malformed. */
  #decode<T>(decode: () => T): T | undefined {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      return void this.destroy(error.message);
    }
  }
}

function codeOf(kind: FrameKind): number {
  return kindBytes[kind][0] ?? 0;
}
