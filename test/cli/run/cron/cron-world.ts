/**
 * A virtual cluster that lives through days in seconds. Between two events, virtual time passes only while runs need
 * it, and then the wall clocks of the members and of future runs are moved. A live run keeps its own clock, because
 * a step would look like a suspend to it.
 */
import { startWallMs } from "../../../../src/testing/member.ts";
import { World } from "../../../support/virtual/world.ts";

interface AgendaEvent {
  readonly trueMs: number;
  readonly run: () => void;
}

const stepMs = 250;

export class CronWorld extends World {
  override readonly endpoints: string[];
  readonly #membersAheadMs: ReadonlyMap<string, number>;
  readonly #agenda: AgendaEvent[] = [];
  #skippedMs = 0;

  constructor(seed: number, membersAheadMs: readonly number[]) {
    super({ members: membersAheadMs.length === 1 ? 1 : 3, seed });
    this.#membersAheadMs = new Map(membersAheadMs.map((aheadMs, i) => [`n${i + 1}`, aheadMs]));
    this.endpoints = [...this.#membersAheadMs.keys()].map((name) => `http://${name}`);
  }

  get trueMs(): number {
    return startWallMs + this.nowMs + this.#skippedMs;
  }

  /** What a new process must add to its wall clock to read the true time. */
  get skippedMs(): number {
    return this.#skippedMs;
  }

  /** Request handlers read `Date.now()`, which must return this. */
  get leaderWallMs(): number {
    const [, aheadMs = 0] = [...this.#membersAheadMs].find(([name]) => this.member(name).isLeading) ?? [];
    return this.trueMs + aheadMs;
  }

  at(trueMs: number, run: () => void): void {
    const index = this.#agenda.findLastIndex((event) => event.trueMs <= trueMs);
    this.#agenda.splice(index + 1, 0, { trueMs, run });
  }

  /** Runs the next event, after at most `busyMsMax` of virtual time. Returns false if none is left. */
  async next(isBusy: () => boolean, busyMsMax: number, before: () => Promise<void>): Promise<boolean> {
    const leftMs = () => (this.#agenda[0]?.trueMs ?? Infinity) - this.trueMs;
    for (let ms = 0; ms < busyMsMax && leftMs() > 0 && isBusy(); ms += stepMs)
      await this.advance(Math.min(stepMs, leftMs()));
    const event = this.#agenda.shift();
    if (event === undefined) return false;
    if (event.trueMs > this.trueMs) {
      this.#skippedMs += event.trueMs - this.trueMs;
      for (const [name, aheadMs] of this.#membersAheadMs)
        this.member(name).wallAheadMs = this.#skippedMs + aheadMs;
      await before();
    }
    event.run();
    return true;
  }
}
