/**
 * A sliding window of snapshot part requests. It keeps several parts in flight, so that a transfer is limited
 * by bandwidth rather than latency, and puts the replies back in order. Pure.
 *
 * Parts share a connection with appends, and with heartbeats if it is not paced. The window therefore starts at one part, doubles with each round
 * trip, and shrinks as soon as parts take long enough to delay heartbeats on a slow link.
 */

/** With 128 KiB parts, 4 MiB are in flight: 50 MiB/s at a round-trip time of 80 ms. */
const partsMax = 32;

export class PartWindow {
  readonly #slowTicks: number;
  /** The tick at which each pending request was sent, keyed by offset. */
  readonly #requested = new Map<number, number>();
  /** Parts that have arrived and have not been taken yet, by offset. */
  readonly #received = new Map<number, Uint8Array>();
  #size = 1;
  /** The offset of the next part to take. */
  #offset: number;
  /** The sender's part size and the total file size. Undefined until the first part arrives. */
  #layout: { readonly partBytes: number; readonly total: number } | undefined;
  #ticks = 0;

  /** A part that takes more than `slowTicks` to arrive shrinks the window. */
  constructor(offset: number, slowTicks: number) {
    this.#offset = offset;
    this.#slowTicks = slowTicks;
  }

  tick(): void {
    this.#ticks++;
  }

  /** Returns the offsets to request now, and records them as requested. */
  takeRequests(): readonly number[] {
    const { partBytes = 1, total = this.#offset + 1 } = this.#layout ?? {};
    const end = Math.min(total, this.#offset + this.#size * partBytes);
    const offsets: number[] = [];
    for (let offset = this.#offset; offset < end; offset += partBytes)
      if (!this.#requested.has(offset) && !this.#received.has(offset)) offsets.push(offset);
    for (const offset of offsets) this.#requested.set(offset, this.#ticks);
    return offsets;
  }

  /**
   * Returns true if the part at `offset` is awaited. False for a duplicate reply, or a reply to a request
   * made before this window was created.
   */
  isRequested(offset: number): boolean {
    return this.#requested.has(offset);
  }

  /** Stores a requested part, which must not be empty. */
  add(offset: number, bytes: Uint8Array, total: number): void {
    const isSlow = this.#ticks - (this.#requested.get(offset) ?? this.#ticks) > this.#slowTicks;
    this.#size = isSlow ? Math.ceil(this.#size / 2) : Math.min(partsMax, this.#size + 1);
    this.#layout ??= { partBytes: bytes.length, total };
    this.#requested.delete(offset);
    this.#received.set(offset, bytes);
  }

  /** Returns the next part in file order, or undefined if it has not arrived yet. */
  takePart(): Uint8Array | undefined {
    const bytes = this.#received.get(this.#offset);
    this.#received.delete(this.#offset);
    this.#offset += bytes?.length ?? 0;
    return bytes;
  }
}
