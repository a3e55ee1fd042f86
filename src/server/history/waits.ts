/**
 * What the lock state does not remember about a wait: when it began by the wall clock, and whether it was a
 * standby's. A claim has only its cluster time, which stops during an outage. The journal therefore notes each
 * revision at which the offset between the two clocks changed.
 */
import type { Claim } from "../../core/locks/records.ts";
import type { AppliedChanges, SnapshotMark } from "./contract.ts";

/** The offset from a revision on. It is estimated if it changed in entries that this node did not apply. */
type Era = readonly [revision: number, offsetMs: number, isEstimated?: true];

export interface StoredWaits {
  readonly eras: readonly Era[];
  /** The IDs of the live claims that are or were standbys. */
  readonly standbys: readonly string[];
}

const toleranceMs = 100;
const erasMax = 128;

export class Waits {
  readonly #eras: Era[];
  readonly #standbys: Set<string>;
  readonly #standbysMax: number;

  constructor(stored: StoredWaits | undefined, bytesMax: number) {
    this.#eras = [...(stored?.eras ?? [])];
    this.#standbys = new Set(stored?.standbys);
    this.#standbysMax = Math.min(1_024, bytesMax / 2_048);
  }

  get stored(): StoredWaits {
    return { eras: this.#eras, standbys: [...this.#standbys] };
  }

  recordClocks({ revision, wallMs, clusterTimeMs }: AppliedChanges): void {
    // Entries before the first command have no wall time.
    if (wallMs > 0 && !this.#isCurrent(wallMs - clusterTimeMs))
      this.#begin([revision, wallMs - clusterTimeMs]);
  }

  /** An outage raises the offset. Keeping the old one errs on the early side, so that no query misses a waiter. */
  recordSkip(afterRevision: number, { wallMs, now }: SnapshotMark): void {
    if (wallMs > 0 && !this.#isCurrent(wallMs - now))
      this.#begin([afterRevision + 1, this.#eras.at(-1)?.[1] ?? wallMs - now, true]);
  }

  #isCurrent(offsetMs: number): boolean {
    const era = this.#eras.at(-1);
    return era !== undefined && era[2] !== true && Math.abs(offsetMs - era[1]) <= toleranceMs;
  }

  #begin(era: Era): void {
    if (this.#eras.push(era) > erasMax) this.#eras.shift();
  }

  /** Corrects a request time that assumes that cluster time never stopped. */
  requestedWallMs(claim: Claim, assumedMs: number): number {
    const era = this.#eraOf(claim) ?? this.#eras[0];
    const wallMs = era === undefined ? assumedMs : claim.enqueuedAt + era[1];
    return Math.abs(wallMs - assumedMs) > toleranceMs ? wallMs : assumedMs;
  }

  isEstimated(claim: Claim): boolean {
    const era = this.#eraOf(claim);
    return era === undefined || era[2] === true;
  }

  #eraOf({ enqueuedRevision }: Claim): Era | undefined {
    return this.#eras.findLast(([revision]) => revision <= enqueuedRevision);
  }

  addStandby(claimId: string): void {
    const [oldest = ""] = this.#standbys.add(claimId);
    if (this.#standbys.size > this.#standbysMax) this.#standbys.delete(oldest);
  }

  isStandby(claimId: string): boolean {
    return this.#standbys.has(claimId);
  }

  forget(claimId: string): void {
    this.#standbys.delete(claimId);
  }
}
