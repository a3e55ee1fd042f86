/**
 * Compares this node's wall clock with the readings that the other members send. No lease depends on the result,
 * but a member whose clock differs yields leadership (`node/health.ts`).
 */
import type { MemberProblem } from "../base/member-problems.ts";

export const clockIntervalMs = 2_000;
const offsetMsMax = 5_000;
/** One reading may have been delayed in the network, or by a stall of either process. */
const differingReadingsMin = 2;
const readingAgeMsMax = 5 * clockIntervalMs;

interface Clocks {
  wallMs(): number;
  monotonicMs(): number;
}

export class ClockOffsets {
  readonly #clocks: Clocks;
  /** For each member, when its last reading arrived, and how many in a row have differed. */
  readonly #peers = new Map<string, { readonly atMs: number; readonly differing: number }>();

  constructor(clocks: Clocks) {
    this.#clocks = clocks;
  }

  handleReading(from: string, wallMs: number): void {
    const differs = Math.abs(wallMs - this.#clocks.wallMs()) > offsetMsMax;
    const differing = differs ? (this.#peers.get(from)?.differing ?? 0) + 1 : 0;
    this.#peers.set(from, { atMs: this.#clocks.monotonicMs(), differing });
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
