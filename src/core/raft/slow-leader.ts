/**
 * A leader whose disk is persistently much slower than a quorum's transfers leadership. The followers can
 * commit without the leader's own copy (Raft §10.2.1), but the host appends the next batch only after the
 * leader's write, so every request waits for the slow disk.
 *
 * The comparison is relative: if all disks are slow, or the quorum needs the leader, no write counts as slow
 * and leadership stays. Deviates: the Raft papers leave the reasons for a transfer to the implementation.
 */
import { type LeaderState, trace } from "./state.ts";
import { startTransfer } from "./transfer.ts";

/** A write is slow if it takes at least this many times as long as the quorum did. */
const slowFactor = 4;
/** Leadership is transferred once consecutive slow writes add up to this many election timeouts. */
const slowTimeoutsMax = 3;

/** Called on every tick of a leader. */
export function maybeTransferFromSlowDisk(state: LeaderState): void {
  const { job, leading, config } = state;
  if (job === undefined) return;
  if (job.durableIndexAfter <= state.durableIndex || job.durableIndexAfter > state.commitIndex) return;
  job.lateTicks++;
  const ticks = leading.slowWriteTicks + slowTicksOf(state);
  if (slowTicksOf(state) === 0 || ticks < slowTimeoutsMax * config.electionTicks) return;
  if (startTransfer(state, undefined).kind !== "started") return;
  // If the transfer fails, collect new evidence first, because proposals wait during each attempt.
  leading.slowWriteTicks = 0;
  job.lateTicks = 0;
  trace(state, { kind: "leader-slow", ticks });
}

/** Called when the leader's write completes, before the job is cleared. One fast write ends the series. */
export function recordOwnWrite(state: LeaderState): void {
  const { job, leading } = state;
  // A write without entries cannot be compared with the quorum's.
  if (job === undefined || job.durableIndexAfter <= state.durableIndex) return;
  const ticks = slowTicksOf(state);
  leading.slowWriteTicks = ticks === 0 ? 0 : leading.slowWriteTicks + ticks;
}

/** Returns the age of the in-flight write if that write is slow, and otherwise 0. */
function slowTicksOf({ job, ticks }: LeaderState): number {
  if (job === undefined) return 0;
  const age = ticks - job.startedTick;
  // The quorum's time is rounded up, so that a write needs several ticks to count as slow.
  const quorumTicks = age - job.lateTicks + 1;
  return age >= slowFactor * quorumTicks ? age : 0;
}
