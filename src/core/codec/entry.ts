/**
 * Log entry encoding, identical on disk and on the wire.
 *
 *   offset  0  u8   format, 1            8   f64  index          32  f64  chain
 *           1  u8   kind (`kinds`)       16  f64  term           40  data …
 *           2  u16  0                    24  f64  time
 *           4  u32  data length          last 4  u32  CRC-32 of all preceding bytes
 *
 * Little-endian. Numbers are safe integers, which a double represents exactly. The decoder rejects any other
 * value and checks every length against the available bytes.
 */
import { crc32 } from "../../base/hash.ts";
import type { Entry, EntryKind } from "../raft/types.ts";
import { Slab } from "./slab.ts";

const entryFormat = 1;
/** An entry kind is encoded as its index in this list. */
const kinds: readonly EntryKind[] = ["noop", "command", "configuration"];
const headerBytes = 40;
const crcBytes = 4;
const slab = new Slab();

/**
 * Thrown for malformed bytes. The input is external, so this is an ordinary error rather than an assertion
 * failure.
 */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/**
 * Thrown for bytes that have a valid checksum but were written by a newer version of Holdfast. This is not
 * corruption and must never cause data to be discarded. Such bytes from a peer are rejected like any other
 * undecodable input.
 */
export class NewerFormatError extends DecodeError {}

export function entryBytes(entry: Entry): number {
  return headerBytes + entry.data.length + crcBytes;
}

export function encodeEntry(entry: Entry): Uint8Array {
  const bytes = slab.take(entryBytes(entry));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  view.setUint8(0, entryFormat);
  view.setUint8(1, kinds.indexOf(entry.kind));
  view.setUint32(4, entry.data.length, true);
  view.setFloat64(8, entry.index, true);
  view.setFloat64(16, entry.term, true);
  view.setFloat64(24, entry.time, true);
  view.setFloat64(32, entry.chain, true);
  bytes.set(entry.data, headerBytes);
  view.setUint32(bytes.length - crcBytes, crc32(bytes, 0, bytes.length - crcBytes), true);
  return bytes;
}

/**
 * Decodes an entry. Throws DecodeError or its subclass NewerFormatError. The caller must not modify `bytes`
 * afterwards, because the entry's data is a view into it.
 */
export function decodeEntry(bytes: Uint8Array): Entry {
  if (bytes.length < headerBytes + crcBytes)
    throw new DecodeError(`entry of ${bytes.length} bytes is too short`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const crc = crc32(bytes, 0, bytes.length - crcBytes);
  if (view.getUint32(bytes.length - crcBytes, true) !== crc) throw new DecodeError("entry CRC mismatch");
  if (view.getUint8(0) !== entryFormat)
    throw new NewerFormatError(`unknown entry format ${view.getUint8(0)}, expected ${entryFormat}`);
  const kind = kinds[view.getUint8(1)];
  if (kind === undefined) throw new NewerFormatError(`unknown entry kind ${view.getUint8(1)}`);
  if (view.getUint16(2, true) !== 0) throw new DecodeError("entry header is malformed");
  if (view.getUint32(4, true) !== bytes.length - headerBytes - crcBytes) {
    throw new DecodeError("entry length mismatch");
  }
  return {
    index: safeInteger(view.getFloat64(8, true), "index", 1),
    term: safeInteger(view.getFloat64(16, true), "term", 1),
    time: safeInteger(view.getFloat64(24, true), "time", 0),
    chain: safeInteger(view.getFloat64(32, true), "chain", 0),
    kind,
    data: bytes.subarray(headerBytes, bytes.length - crcBytes),
  };
}

/**
 * Returns `value` if it is a safe integer of at least `minimum`, other than −0. Otherwise throws DecodeError.
 */
export function safeInteger(value: unknown, what: string, minimum: number): number {
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < minimum || Object.is(value, -0)) {
    throw new DecodeError(`${what} ${String(value)} is not an integer >= ${minimum}`);
  }
  return value;
}
