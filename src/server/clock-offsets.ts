/**
 * Compares this node's wall clock with the readings that the other members send. No lease depends on the result,
 * but a member whose clock differs yields leadership (`node/health.ts`), and a new leader needs a quorum's time
 * (`node/fence-floor.ts`).
 */
import type { MemberProblem } from "../base/member-problems.ts";
import { clockOffsetMsMax } from "./node/fence-floor.ts";

export const clockIntervalMs = 2_000;
/** One reading may have been delayed in the network, or by a stall of either process. */
const differingReadingsMin = 2;
const readingAgeMsMax = 5 * clockIntervalMs;

interface Clocks {
  wallMs(): number;
  monotonicMs(): number;
}

interface Reading {
  readonly wallMs: number;
  /** When it arrived, on the monotonic clock. */
  readonly atMs: number;
  /** How many readings in a row have differed. */
  readonly differing: number;
}

export class ClockOffsets {
  readonly #clocks: Clocks;
  /** Each member's last reading. */
  readonly #peers = new Map<string, Reading>();

  constructor(clocks: Clocks) {
    this.#clocks = clocks;
  }

  handleReading(from: string, wallMs: number): void {
    const differs = Math.abs(wallMs - this.#clocks.wallMs()) > clockOffsetMsMax;
    const differing = differs ? (this.#peers.get(from)?.differing ?? 0) + 1 : 0;
    this.#peers.set(from, { wallMs, atMs: this.#clocks.monotonicMs(), differing });
  }

  /** Returns a member's wall clock, less the delay of its last reading. Undefined without a recent one. */
  wallMsOf(member: string): number | undefined {
    const reading = this.#peers.get(member);
    if (reading === undefined) return undefined;
    const ageMs = this.#clocks.monotonicMs() - reading.atMs;
    return ageMs > readingAgeMsMax ? undefined : reading.wallMs + ageMs;
  }

  /** Of only two running members, both report the problem, because neither can tell which clock is right. */
  problems(): readonly MemberProblem[] {
    const sinceMs = this.#clocks.monotonicMs() - readingAgeMsMax;
    let count = 0;
    for (const [member, { atMs, differing }] of this.#peers) {
      if (atMs < sinceMs) this.#peers.delete(member);
      else if (differing >= differingReadingsMin) count++;
    }
    return 2 * count > this.#peers.size ? ["clock-offset"] : [];
  }
}
