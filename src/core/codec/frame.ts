/**
 * Framing for peer connections: frames delimit messages, and a checksum detects corruption in transit.
 *
 *   offset 0  u32  payload length, 1 … cap      offset 8  payload
 *          4  u32  CRC-32 of the payload        big-endian
 *
 * Pure. The decoder buffers at most one payload and checks its length against the cap before allocating.
 * `message.ts` and `transport/` interpret the payloads.
 */
import { crc32 } from "../../base/hash.ts";
import { DecodeError } from "./entry.ts";

export const frameHeaderBytes = 8;
/**
 * Default payload size limit between authenticated members. The limit is far above the largest current entry
 * (`commandBytesMax`). Early releases could write 40 MB entries, and a log may still contain one.
 */
export const framePayloadBytesMax = 64 * 1024 * 1024;
/** Payload size limit until the handshake completes. */
export const handshakePayloadBytesMax = 16 * 1024;

/** A CRC-32 (IEEE) function. Callers can inject a faster implementation than the one in `base/hash.ts`. */
export type Checksum = (bytes: Uint8Array) => number;

/** Encodes a frame whose payload is the concatenation of `parts`. The payload must not be empty. */
export function encodeFrame(parts: readonly Uint8Array[], checksum: Checksum = crc32): Uint8Array {
  let payloadBytes = 0;
  for (const part of parts) payloadBytes += part.length;
  const frame = new Uint8Array(frameHeaderBytes + payloadBytes);
  let offset = frameHeaderBytes;
  for (const part of parts) {
    frame.set(part, offset);
    offset += part.length;
  }
  const view = new DataView(frame.buffer);
  view.setUint32(0, payloadBytes);
  view.setUint32(4, checksum(frame.subarray(frameHeaderBytes)));
  return frame;
}

export class FrameDecoder {
  readonly #checksum: Checksum;
  readonly #header = new Uint8Array(frameHeaderBytes);
  readonly #headerView = new DataView(this.#header.buffer);
  #headerFilled = 0;
  /**
   * Allocated once the header is complete, and filled in place. Many small chunks therefore cost no more than
   * one large chunk.
   */
  #payload: Uint8Array | undefined;
  #payloadFilled = 0;
  #payloadBytesMax: number;
  #failure: string | undefined;

  constructor(payloadBytesMax: number, checksum: Checksum = crc32) {
    this.#payloadBytesMax = payloadBytesMax;
    this.#checksum = checksum;
  }

  /** Sets the payload size limit, starting with the next frame header. */
  allow(payloadBytesMax: number): void {
    this.#payloadBytesMax = payloadBytesMax;
  }

  /**
   * Consumes the next chunk of the stream and returns the completed payloads, in order. Each payload is a
   * copy that is never modified afterwards. Throws DecodeError if the stream is malformed. The decoder is
   * then unusable, because it cannot find the next frame boundary.
   */
  push(chunk: Uint8Array): Uint8Array[] {
    if (this.#failure !== undefined) throw new DecodeError(this.#failure);
    const payloads: Uint8Array[] = [];
    let offset = 0;
    while (offset < chunk.length) {
      if (this.#payload === undefined) {
        offset += this.#fillHeader(chunk, offset);
        continue;
      }
      const payload = this.#payload;
      const take = Math.min(payload.length - this.#payloadFilled, chunk.length - offset);
      payload.set(chunk.subarray(offset, offset + take), this.#payloadFilled);
      this.#payloadFilled += take;
      offset += take;
      if (this.#payloadFilled === payload.length) payloads.push(this.#complete(payload));
    }
    return payloads;
  }

  #fillHeader(chunk: Uint8Array, offset: number): number {
    const take = Math.min(frameHeaderBytes - this.#headerFilled, chunk.length - offset);
    this.#header.set(chunk.subarray(offset, offset + take), this.#headerFilled);
    this.#headerFilled += take;
    if (this.#headerFilled === frameHeaderBytes) {
      const length = this.#headerView.getUint32(0);
      if (length === 0) this.#fail("frame of length 0");
      if (length > this.#payloadBytesMax) {
        this.#fail(`frame of ${length} bytes exceeds the limit of ${this.#payloadBytesMax}`);
      }
      this.#payload = new Uint8Array(length);
      this.#payloadFilled = 0;
    }
    return take;
  }

  #complete(payload: Uint8Array): Uint8Array {
    if (this.#checksum(payload) !== this.#headerView.getUint32(4)) this.#fail("frame CRC mismatch");
    this.#payload = undefined;
    this.#headerFilled = 0;
    return payload;
  }

  #fail(reason: string): never {
    this.#failure = reason;
    this.#payload = undefined;
    throw new DecodeError(reason);
  }
}
