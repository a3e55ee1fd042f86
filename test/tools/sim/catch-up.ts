/** The one allowance that the liveness checks make for a member that lags. */
import type { SimMember } from "./member.ts";

/**
 * The time limit for a member to catch up, however steadily it progresses. That takes seconds with 100-byte
 * snapshot parts, or with one entry per read from the leader's disk.
 */
export const catchUpMsMax = 30_000;

/** Returns a value that changes whenever the member receives entries or a part of a snapshot. */
export function progressOf({ driver }: SimMember): string {
  const status = driver?.status();
  return `${status?.lastIndex} ${status?.fetching?.index} ${status?.fetching?.bytes}`;
}

/**
 * A leader from before the faults may have to rebuild its quorum from members that lag. It commits nothing until
 * they have caught up.
 */
export class QuorumCatchUp {
  #progress = "";
  #progressMs = 0;

  /** Returns true while the quorum needs a lagging member, and one has progressed within the last second. */
  isPending(reachableVoters: readonly SimMember[], voterCount: number, sinceHealedMs: number): boolean {
    const committed = Math.max(...reachableVoters.map(({ driver }) => driver?.status().commitIndex ?? 0));
    const lagging = reachableVoters.filter(({ driver }) => (driver?.status().lastIndex ?? 0) < committed);
    if (reachableVoters.length - lagging.length > voterCount / 2) return false;
    const progress = lagging.map(progressOf).join();
    if (progress !== this.#progress) [this.#progress, this.#progressMs] = [progress, sinceHealedMs];
    return sinceHealedMs < Math.min(catchUpMsMax, this.#progressMs + 1_000);
  }
}
