/**
 * Tracks the holds of the upgrade test's clients. A hold enters the ledger when its grant response arrives.
 * It leaves just before its release request is sent. Two conflicting holds in the ledger prove that the
 * cluster granted both, because nothing in the test expires.
 */
import { expect } from "vitest";
import { present } from "../../../src/base/assert.ts";
import type { Body, Granted } from "./api.ts";

export const capacity = 3;

export class Ledger {
  /** The highest fencing token of any acknowledged grant. */
  highestFence = 0;
  /** The last acknowledged note of each lock. */
  readonly notes = new Map<string, string>();
  readonly #holds = new Map<string, readonly Granted[]>();
  /**
   * For each lock, the highest fencing token of any hold and the highest fencing token of any exclusive hold.
   */
  readonly #fences = new Map<string, { readonly any: number; readonly exclusive: number }>();

  /** `floor` is the value that `highestFence` had when the acquire was first sent. */
  grant(claimId: string, claim: Body, floor: number): void {
    const fence = present(claim.fence, "the fencing token");
    const resources = present(claim.resources, "the resources");
    expect(fence, `the fencing token of ${claimId}`).toBeGreaterThan(floor);
    for (const granted of resources) {
      if (granted.lock === undefined) this.#checkPermits(granted);
      else this.#checkLock(granted.lock, granted, fence);
    }
    this.#holds.set(claimId, resources);
    this.highestFence = Math.max(this.highestFence, fence);
  }

  /**
   * Call this before sending the shrink request. Until the response arrives, the client does not know which
   * slots it still holds.
   */
  shrink(claimId: string, semaphore: string, permits: number): void {
    this.#holds.set(claimId, [{ semaphore, permits }]);
  }

  /** Must be called before the release request is sent. */
  release(claimId: string): void {
    this.#holds.delete(claimId);
  }

  #checkLock(lock: string, { mode, note }: Granted, fence: number): void {
    const isExclusive = mode === "exclusive";
    const holders = [...this.#holds.values()].flat().filter((held) => held.lock === lock);
    const conflicting = holders.filter((held) => isExclusive || held.mode === "exclusive");
    expect(conflicting, `other holders of ${lock}`).toEqual([]);
    expect(note, `the note of ${lock}`).toBe(this.notes.get(lock));

    const { any, exclusive } = this.#fences.get(lock) ?? { any: 0, exclusive: 0 };
    expect(fence, `the fencing token of ${lock}`).toBeGreaterThan(isExclusive ? any : exclusive);
    this.#fences.set(lock, { any: Math.max(any, fence), exclusive: isExclusive ? fence : exclusive });
  }

  #checkPermits(granted: Granted): void {
    const { semaphore } = granted;
    const holders = [
      ...[...this.#holds.values()].flat().filter((held) => held.semaphore === semaphore),
      granted,
    ];
    const permits = holders.reduce((sum, held) => sum + present(held.permits, "the permits"), 0);
    const slots = holders.flatMap((held) => held.slots ?? []);
    expect(permits, `permits of ${semaphore}`).toBeLessThanOrEqual(capacity);
    expect(slots, `slots of ${semaphore}`).toEqual([...new Set(slots)]);
  }
}
