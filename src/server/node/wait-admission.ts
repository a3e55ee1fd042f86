/**
 * Rejects a wait that a busy queue cannot serve in time. A queue that grows faster than it moves would otherwise grant
 * the resource to each waiter just as it gives up, and complete nothing. Admitted waiters keep their order.
 *
 * A prediction alone rejects nothing: waiters with a similar limit must already be giving up. The state is the
 * leader's own, and is not replicated.
 */
import type { AcquireCommand } from "../../core/locks/commands.ts";
import type { Claim, ClaimChange, ReadableState } from "../../core/locks/records.ts";
import type { Proposal, QueueTooLong } from "./contract.ts";

/** A shorter queue admits every waiter. */
const queueMin = 8;
/** The evidence needed, both in hand-offs and in waiters that gave up. */
const samplesMin = 4;
const samplesMax = 32;
/** A resource that has not changed hands for this long has no predictable pace. */
const pauseMsMax = 1_000;
/** A flood also takes the leader's CPU time from the hand-offs, so a queue this long may pause for longer. */
const floodQueueMin = 64;
const floodPauseMsMax = 10_000;
/** An overload has ended once no waiter has given up or been rejected for this long. */
const calmMs = 3_000;
/** The rest of a wait allows for a pace that slows down, and for the response. */
const waitShareMax = 0.5;
/** A limit is similar to the waits that failed if it is at most this much longer. */
const similarFactor = 1.25;
const similarMs = 100;
/** A grant after this much of the wait is too late. Go and Java add a twentieth and 50 ms to their own limit. */
const lateShare = 0.9;
const marginMs = 50;
/** A client without a limit sends a wait of at least this, or `waitMsMax`, and then waits again. */
const unlimitedMs = 600_000;

/** The recent history of one resource's queue, in cluster time. */
interface Pace {
  grantedAt: number;
  samples: number;
  intervalMs: number;
  giveUps: number;
  longestFailedMs: number;
  failedAt: number;
}

export class WaitAdmission {
  readonly #paces = new Map<string, Pace>();
  /** The claims with a limited wait that are proposed but not applied yet, whose retries must not be rejected. */
  readonly #proposed = new Set<string>();

  /** Returns undefined if the proposal is admitted. */
  check(state: ReadableState, proposal: Proposal): QueueTooLong | undefined {
    if (this.#paces.size === 0 || !isLimitedWait(state, proposal)) return undefined;
    const expectedMsMax = Math.floor(waitShareMax * proposal.waitMs);
    for (const { name } of proposal.resources) {
      const pace = this.#paces.get(name);
      if (pace === undefined || pace.samples < samplesMin || pace.giveUps < samplesMin) continue;
      if (proposal.waitMs > similarFactor * pace.longestFailedMs + similarMs) continue;
      const ahead = state.resources.get(name)?.queue.size ?? 0;
      const expectedMs = Math.round(ahead * pace.intervalMs);
      if (ahead < queueMin || expectedMs <= expectedMsMax || !this.#joinsTail(state, proposal)) continue;
      pace.failedAt = state.now;
      return { kind: "queue-too-long", expectedMs, expectedMsMax };
    }
    return undefined;
  }

  /** An owner with other claims may hold the resource already, or may block others until it has this one. */
  #joinsTail({ claims, sessions }: ReadableState, proposal: AcquireCommand): boolean {
    const { claimId, sessionId, owner, latest, beside } = proposal;
    const session = sessions.get(sessionId);
    if (session === undefined || session.isOneHolder || latest !== undefined || beside !== undefined)
      return false;
    if (owner !== undefined && session.owners.has(owner)) return false;
    return claims.get(claimId) === undefined && !this.#proposed.has(claimId);
  }

  recordProposed(state: ReadableState, proposal: Proposal): void {
    if (isLimitedWait(state, proposal)) this.#proposed.add(proposal.claimId);
  }

  recordSettled(proposal: Proposal): void {
    if (proposal.kind === "acquire") this.#proposed.delete(proposal.claimId);
  }

  recordChanges(state: ReadableState, changes: readonly ClaimChange[]): void {
    for (const { claim, state: next } of changes) {
      // A hold also changes when it shrinks, writes a note or is revoked.
      if (claim.waitDeadline === undefined || (next === "held" && claim.grant?.revision !== state.revision))
        continue;
      const isGiveUp = hasGivenUp(state, claim, next);
      for (const { name } of claim.requested) {
        if (next === "held") this.#recordGrant(state, name, claim, isGiveUp);
        if (isGiveUp) this.#recordGiveUp(state, name, claim);
      }
    }
  }

  #recordGrant(
    { now, resources }: ReadableState,
    name: string,
    { enqueuedAt }: Claim,
    isLate: boolean,
  ): void {
    const pace = this.#paces.get(name);
    if (pace === undefined) {
      if ((resources.get(name)?.queue.size ?? 0) < queueMin) return;
      const fresh = { samples: 0, intervalMs: 0, giveUps: 0, longestFailedMs: 0 };
      return void this.#paces.set(name, { ...fresh, grantedAt: now, failedAt: now });
    }
    // Only the time at the head of the queue counts, because an idle resource is not a slow one.
    const intervalMs = now - Math.max(pace.grantedAt, enqueuedAt);
    pace.grantedAt = now;
    // Waiters that give up pass the resource on without working, which says nothing about its pace.
    if (isLate && pace.samples >= samplesMin) return;
    pace.samples = Math.min(pace.samples + 1, samplesMax);
    pace.intervalMs += (intervalMs - pace.intervalMs) / pace.samples;
  }

  #recordGiveUp({ now }: ReadableState, name: string, { enqueuedAt }: Claim): void {
    const pace = this.#paces.get(name);
    if (pace === undefined) return;
    pace.giveUps++;
    pace.longestFailedMs = Math.max(pace.longestFailedMs, now - enqueuedAt);
    pace.failedAt = now;
  }

  tick({ resources }: ReadableState, now: number): void {
    for (const [name, pace] of this.#paces) {
      const isFlooded = (resources.get(name)?.queue.size ?? 0) >= floodQueueMin;
      if (now - pace.grantedAt > (isFlooded ? floodPauseMsMax : pauseMsMax)) this.#paces.delete(name);
      else if (now - pace.failedAt > calmMs) pace.giveUps = pace.longestFailedMs = 0;
    }
  }
}

/**
 * A client that enforces its own deadline withdraws the claim just before the wait would time out. If such clients give
 * up in the order of the queue, each withdrawal grants the next claim, so a grant that late counts too.
 */
function hasGivenUp({ now }: ReadableState, claim: Claim, next: Claim["state"]): boolean {
  const { enqueuedAt, waitDeadline = Infinity, end, grant } = claim;
  if (next === "held") return now - enqueuedAt >= lateShare * (waitDeadline - enqueuedAt) - marginMs;
  return (
    next === "ended" && grant === undefined && (end?.reason === "wait-timeout" || end?.reason === "cancelled")
  );
}

function isLimitedWait({ settings }: ReadableState, proposal: Proposal): proposal is AcquireCommand {
  if (proposal.kind !== "acquire" || proposal.waitMs === 0) return false;
  return proposal.waitMs < Math.min(unlimitedMs, settings?.waitMsMax ?? 0);
}
