/**
 * Splits large frames, so that urgent frames can go between their fragments, and joins them again. A fragment's body
 * is its frame's type code, a byte that is 1 in the last fragment, and a part of the frame's body.
 */
import { LinkedList } from "../../base/linked-list.ts";
import { DecodeError } from "../../core/codec/entry.ts";

/** A whole frame, or a part of one. */
export interface Piece {
  readonly code: number;
  readonly body: Uint8Array;
  /** Undefined for a whole frame. */
  readonly isLast?: boolean;
}

interface Lane {
  readonly code: number;
  readonly bodies: LinkedList<Uint8Array>;
  /** How much of the oldest body has been taken. */
  offset: number;
  bytes: number;
}

/** The frames that wait for the send window. Those of one type keep their order, and the types take turns. */
export class BulkQueue {
  readonly #lanes = new Map<number, Lane>();
  /** The lanes that are not empty. */
  readonly #turns: Lane[] = [];
  #size = 0;

  /** The number of frames. */
  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#turns.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  bytesOf(code: number): number {
    return this.#lanes.get(code)?.bytes ?? 0;
  }

  add(code: number, body: Uint8Array): void {
    const lane = this.#lanes.get(code) ?? { code, bodies: new LinkedList(), offset: 0, bytes: 0 };
    this.#lanes.set(code, lane);
    if (lane.bodies.size === 0) this.#turns.push(lane);
    lane.bodies.add(body);
    lane.bytes += body.length;
    this.#size++;
  }

  /** Takes up to `bytesMax` of the next frame. */
  take(bytesMax: number): Piece | undefined {
    const lane = this.#turns.shift();
    const whole = lane?.bodies.oldest;
    if (lane === undefined || whole === undefined) return undefined;
    const body = whole.subarray(lane.offset, lane.offset + bytesMax);
    lane.offset += body.length;
    lane.bytes -= body.length;
    const isLast = lane.offset === whole.length;
    if (isLast) {
      lane.bodies.removeOldest();
      lane.offset = 0;
      this.#size--;
    }
    if (lane.bodies.size > 0) this.#turns.push(lane);
    return { code: lane.code, body, ...(body.length < whole.length && { isLast }) };
  }
}

export class Reassembly {
  readonly #bytesMax: number;
  readonly #parts = new Map<number, Uint8Array[]>();
  #bytes = 0;

  /** `bytesMax` limits all incomplete frames together. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the frame's payload if this fragment completes it. Throws only DecodeError. */
  add(fragment: Uint8Array): Uint8Array | undefined {
    const [code, isLast] = fragment;
    const part = fragment.subarray(2);
    if (code === undefined || part.length === 0) throw new DecodeError("malformed fragment");
    this.#bytes += part.length;
    if (this.#bytes > this.#bytesMax) throw new DecodeError("fragmented frame is too large");
    const parts = this.#parts.get(code) ?? [Uint8Array.of(code)];
    this.#parts.set(code, parts);
    parts.push(part);
    if (isLast !== 1) return undefined;
    this.#parts.delete(code);
    const payload = Buffer.concat(parts);
    this.#bytes -= payload.length - 1;
    return payload;
  }
}
