/**
 * The anchor's format: its byte layout, slot selection and write order. `anchor.ts` stores it in a file.
 *
 * The anchor has two one-sector slots, 4096 bytes apart. Writes alternate between them and the newest valid
 * slot wins, so a torn write loses only the latest state.
 *
 *    offset  type  field
 *    0       u32   "HFan"
 *    4       u16   format, 1
 *    6       u16   0
 *    8       f64   sequence (parity = slot)
 *    16      f64   term
 *    24      f64   step
 *    32            0
 *    40            clusterId, memberId, vote ("" = none), each prefixed with a u16 length
 *    508     u32   CRC-32 of the preceding 508 bytes
 */
import { assert, assertInteger } from "../../base/assert.ts";
import { crc32 } from "../../base/hash.ts";
import { DecodeError, NewerFormatError, safeInteger } from "../../core/codec/entry.ts";
import type { MemberId, RaftTerm } from "../../core/raft/types.ts";
import { DamageError } from "./failure.ts";

/** Invariant: the cluster and member never change, the step increases, and the term never decreases. */
export interface AnchorState {
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly term: RaftTerm;
  readonly vote: MemberId | undefined;
  readonly step: number;
}

/**
 * The contract of an open anchor:
 *
 * 1. `write` replaces the state. Its callback runs once the state is durable, or with an error.
 * 2. Only one write may be in flight. A second call before the callback throws.
 * 3. After an error, every later write fails with the same error.
 */
export interface AnchorFile {
  /** The latest state known to be durable. */
  readonly state: AnchorState;
  write(state: AnchorState, done: (error: Error | undefined) => void): void;
  /** Must not be called while a write is in flight. Idempotent. */
  close(): void;
}

/**
 * The device that stores the slots. A write is durable once the device has called `done` without an error.
 */
export interface SlotDevice {
  write(bytes: Uint8Array, position: number, done: (error: Error | undefined) => void): void;
  /** Schedules `run` after the events that are currently pending. */
  defer(run: () => void): void;
  close(): void;
}

const magic = 0x6e614648;
const anchorFormat = 1;
const slotBytes = 512;
const slotSpacing = 4096;
const headerBytes = 40;
const crcOffset = slotBytes - 4;

/** Returns the contents of an anchor file with `state` in both slots. */
export function encodeAnchor(state: AnchorState): Uint8Array {
  const bytes = new Uint8Array(slotSpacing + slotBytes);
  bytes.set(encodeSlot(state, 0), 0);
  bytes.set(encodeSlot(state, 1), slotSpacing);
  return bytes;
}

/**
 * Opens the anchor, given the device's entire contents. Throws DamageError if neither slot is valid. Throws
 * NewerFormatError if the format is too new.
 */
export function openAnchor(bytes: Uint8Array, device: SlotDevice): AnchorFile {
  const newest = readSlots(bytes)
    .filter((slot) => slot !== undefined)
    .sort((a, b) => b.sequence - a.sequence)[0];
  if (newest === undefined) throw new DamageError("neither slot of the anchor is valid");
  return new SlotAnchor(device, newest);
}

/**
 * Decodes both slots in order, returning undefined for an invalid slot. Throws NewerFormatError if the format
 * is too new.
 */
export function readSlots(bytes: Uint8Array): readonly (AnchorSlot | undefined)[] {
  return [readSlot(bytes, 0), readSlot(bytes, 1)];
}

export interface AnchorSlot {
  readonly sequence: number;
  readonly state: AnchorState;
}

class SlotAnchor implements AnchorFile {
  readonly #device: SlotDevice;
  #newest: AnchorSlot;
  #writing = false;
  #closed = false;
  #failure: Error | undefined;

  constructor(device: SlotDevice, newest: AnchorSlot) {
    this.#device = device;
    this.#newest = newest;
  }

  get state(): AnchorState {
    return this.#newest.state;
  }

  write(state: AnchorState, done: (error: Error | undefined) => void): void {
    assert(!this.#writing, "one anchor write at a time");
    assert(!this.#closed, "the anchor is open");
    assert(
      state.step >= this.state.step && state.term >= this.state.term,
      "the anchor's step and term never decrease",
      {
        from: this.state,
        to: state,
      },
    );
    if (this.#failure !== undefined) {
      const failure = this.#failure;
      this.#device.defer(() => done(failure));
      return;
    }
    this.#writing = true;
    const next: AnchorSlot = { sequence: this.#newest.sequence + 1, state };
    const position = (next.sequence % 2) * slotSpacing;
    this.#device.write(encodeSlot(state, next.sequence), position, (error) => {
      this.#writing = false;
      this.#failure = error;
      if (error === undefined) this.#newest = next;
      done(error);
    });
  }

  close(): void {
    if (this.#closed) return;
    assert(!this.#writing, "no anchor write is in flight at close");
    this.#closed = true;
    this.#device.close();
  }
}

function encodeSlot(state: AnchorState, sequence: number): Uint8Array {
  assertInteger(state.term, "anchor term");
  assertInteger(state.step, "anchor step", 1);
  const bytes = new Uint8Array(slotBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, magic, true);
  view.setUint16(4, anchorFormat, true);
  view.setFloat64(8, sequence, true);
  view.setFloat64(16, state.term, true);
  view.setFloat64(24, state.step, true);
  let offset = headerBytes;
  for (const text of [state.clusterId, state.memberId, state.vote ?? ""]) {
    const encoded = encoder.encode(text);
    assert(offset + 2 + encoded.length <= crcOffset, "the anchor's names fit its slot", { text });
    view.setUint16(offset, encoded.length, true);
    bytes.set(encoded, offset + 2);
    offset += 2 + encoded.length;
  }
  view.setUint32(crcOffset, crc32(bytes, 0, crcOffset), true);
  return bytes;
}

const encoder = new TextEncoder();

/**
 * Returns undefined if the slot is torn, corrupt or missing, or if its sequence number belongs to the other
 * slot.
 */
function readSlot(file: Uint8Array, slotIndex: 0 | 1): AnchorSlot | undefined {
  const start = slotIndex * slotSpacing;
  const bytes = new Uint8Array(file.subarray(start, start + slotBytes));
  if (bytes.length !== slotBytes) return undefined;
  const view = new DataView(bytes.buffer);
  if (view.getUint32(crcOffset, true) !== crc32(bytes, 0, crcOffset)) return undefined;
  if (view.getUint32(0, true) !== magic) return undefined;
  if (view.getUint16(4, true) !== anchorFormat) {
    throw new NewerFormatError(
      `the anchor has format ${view.getUint16(4, true)}, but this release supports format ${anchorFormat}`,
    );
  }
  try {
    const slot = decodeSlot(bytes, view);
    return slot.sequence % 2 === slotIndex ? slot : undefined;
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function decodeSlot(bytes: Uint8Array, view: DataView): AnchorSlot {
  let offset = headerBytes;
  const readString = (): string => {
    const length = view.getUint16(offset, true);
    const start = offset + 2;
    if (start + length > crcOffset) throw new DecodeError("a name extends past the end of the slot");
    offset = start + length;
    return new TextDecoder().decode(bytes.subarray(start, offset));
  };
  const sequence = safeInteger(view.getFloat64(8, true), "sequence", 0);
  const term = safeInteger(view.getFloat64(16, true), "term", 0);
  const step = safeInteger(view.getFloat64(24, true), "step", 1);
  const clusterId = readString();
  const memberId = readString();
  const vote = readString();
  return { sequence, state: { clusterId, memberId, term, vote: vote === "" ? undefined : vote, step } };
}
