/**
 * Measures heartbeat round-trip times, to help operators find a slow network or member. Purely diagnostic.
 * There is one instance per leader term. One heartbeat per member is timed at a time, and the samples are
 * smoothed as in TCP (RFC 6298 §2).
 */
import type { Echo, MemberId } from "../../core/raft/types.ts";

interface Trip {
  /** The heartbeat being timed, and when it was sent. */
  sent: { readonly echo: Echo; readonly atMs: number } | undefined;
  smoothedMs: number | undefined;
}

export class RoundTrips {
  readonly #trips = new Map<MemberId, Trip>();

  /** Records that a heartbeat was sent. */
  recordSent(to: MemberId, echo: Echo, nowMs: number): void {
    const trip = this.#trips.get(to) ?? { sent: undefined, smoothedMs: undefined };
    this.#trips.set(to, trip);
    trip.sent ??= { echo, atMs: nowMs };
  }

  /** Records a member's reply to the heartbeat identified by `echo`. */
  recordReply(from: MemberId, echo: Echo, nowMs: number): void {
    const trip = this.#trips.get(from);
    if (trip?.sent === undefined) return;
    const { echo: sent, atMs } = trip.sent;
    if (echo.sentTick < sent.sentTick || echo.round < sent.round) return;
    trip.sent = undefined;
    // This reply is for a later heartbeat, so the timed heartbeat or its reply was lost.
    if (echo.sentTick > sent.sentTick || echo.round > sent.round) return;
    const ms = nowMs - atMs;
    trip.smoothedMs = trip.smoothedMs === undefined ? ms : trip.smoothedMs + (ms - trip.smoothedMs) / 8;
  }

  /** Returns the smoothed round-trip time in milliseconds, or undefined before the first reply. */
  of(member: MemberId): number | undefined {
    return this.#trips.get(member)?.smoothedMs;
  }

  /** Drops the measurements of nodes that are no longer members. */
  keepOnly(isKept: (member: MemberId) => boolean): void {
    for (const member of this.#trips.keys()) if (!isKept(member)) this.#trips.delete(member);
  }
}
