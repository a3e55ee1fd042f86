/**
 * Limits the bytes that a peer connection has written but the peer has not read yet, so that they drain in a short
 * time. The kernel would accept megabytes, and a heartbeat cannot overtake those. Pure.
 *
 * The window follows the queuing delay, as in LEDBAT (RFC 6817): the round-trip time beyond the shortest one seen.
 */
import { LinkedList } from "../../base/linked-list.ts";

/** A receiver acknowledges once it has read this many bytes since its last acknowledgment. */
export const ackEveryBytes = 4 * 1024;

/** This takes 66 ms at 2 Mbit/s. */
const windowBytesMin = 16 * 1024;
const windowBytesMax = 16 * 1024 * 1024;
const delayMsMax = 50;
/** An unused window shrinks, because the link may have become slower since. */
const halfLifeMs = 10_000;

export class SendWindow {
  /** The writes that are not fully acknowledged, each with the total number of bytes up to its end. */
  readonly #writes = new LinkedList<{ readonly end: number; readonly atMs: number }>();
  #written = 0;
  #acked = 0;
  #bytes = windowBytesMin;
  #decayedAtMs = 0;
  #roundTripMsMin = Infinity;
  /** The round-trip time of the last write that found the link empty. */
  #emptyRoundTripMs = 0;
  /** True until such a write gets its first acknowledgment. */
  #isProbing = false;
  /** The total written when the window was last more than half full. */
  #usedUntil = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** May be negative, because urgent frames do not wait for the window. */
  get freeBytes(): number {
    return this.#bytes - this.#inFlight;
  }

  get #inFlight(): number {
    return this.#written - this.#acked;
  }

  recordWrite(bytes: number, nowMs: number): void {
    this.#resize(this.#bytes * 2 ** ((this.#decayedAtMs - nowMs) / halfLifeMs));
    this.#decayedAtMs = nowMs;
    this.#isProbing ||= this.#inFlight < ackEveryBytes;
    this.#written += bytes;
    this.#writes.add({ end: this.#written, atMs: nowMs });
    if (this.#inFlight > this.#bytes / 2) this.#usedUntil = this.#written;
  }

  /** `total` counts all bytes that the peer has read. Returns false if it is impossible. */
  recordAck(total: number, nowMs: number): boolean {
    if (!(total > this.#acked && total <= this.#written)) return false;
    const wasUsed = this.#acked < this.#usedUntil;
    const bytes = total - this.#acked;
    this.#acked = total;
    while ((this.#writes.oldest?.end ?? total) < total) this.#writes.removeOldest();
    const roundTripMs = nowMs - this.#writtenAtMs(total);
    // An empty link shows the path's own delay, which a new route can raise. One late reading may be a busy peer's.
    if (this.#isProbing) {
      this.#roundTripMsMin = Math.max(this.#roundTripMsMin, this.#emptyRoundTripMs);
      this.#emptyRoundTripMs = roundTripMs;
      this.#isProbing = false;
    }
    this.#roundTripMsMin = Math.min(this.#roundTripMsMin, roundTripMs);
    // A busy process is late too, but then reads all that has arrived. Only a slow link leaves old bytes in flight.
    const isQueuing = nowMs - this.#writtenAtMs(total + ackEveryBytes) > this.#roundTripMsMin + delayMsMax;
    // The window halves or doubles in one round trip.
    if (isQueuing) this.#resize(this.#bytes - bytes / 2);
    else if (wasUsed) this.#resize(this.#bytes + bytes);
    return true;
  }

  /** Returns when the total reached this many bytes, or Infinity if it has not. */
  #writtenAtMs(total: number): number {
    for (const { end, atMs } of this.#writes) if (end >= total) return atMs;
    return Infinity;
  }

  #resize(bytes: number): void {
    this.#bytes = Math.min(windowBytesMax, Math.max(windowBytesMin, bytes));
  }
}
