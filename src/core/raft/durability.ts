/**
 * Tracks the durable state, the in-flight write job, and the messages that are waiting for a write. Only one
 * job runs at a time. Changes made during a job go into the next job (group commit). The host cannot send a
 * message before its write, because each job carries its dependent messages (Raft §3.8; E1, L7, L8, R7).
 */
import { assert } from "../../base/assert.ts";
import { lastIndex, slice } from "./log.ts";
import { isHardStateDurable, isPromiseDurable, type RaftState } from "./state.ts";
import type { Envelope, LogIndex, WriteJob } from "./types.ts";

/** Records that the entry at `index` was appended and must be written. */
export function markUnwritten(state: RaftState, index: LogIndex): void {
  state.unwrittenFrom = Math.min(state.unwrittenFrom, index);
}

/**
 * Records that the log was truncated from index `from` on, so those entries no longer count as written or
 * durable.
 */
export function markTruncated(state: RaftState, from: LogIndex): void {
  if (from < state.unwrittenFrom) state.truncateOnDisk = Math.min(state.truncateOnDisk ?? from, from);
  state.unwrittenFrom = Math.min(state.unwrittenFrom, from);
  state.durableIndex = Math.min(state.durableIndex, from - 1);
  // The in-flight job is still writing the truncated entries. Its completion must not mark their replacements
  // as durable (L7, the ABA race).
  if (state.job !== undefined) state.job.durableIndexAfter = Math.min(state.job.durableIndexAfter, from - 1);
}

/**
 * Records that a snapshot replaced the whole log, which now starts after `last`. None of the new log is
 * durable yet.
 */
export function markSnapshotInstalled(state: RaftState, last: LogIndex): void {
  state.truncateOnDisk = undefined;
  state.unwrittenFrom = last + 1;
  state.durableIndex = 0;
  const { job } = state;
  // The in-flight job is still writing entries from the replaced log.
  if (job !== undefined) job.durableIndexAfter = 0;
}

/** Returns the next write job, or undefined if there is nothing to write or a job is in flight. */
export function takeJob(state: RaftState): WriteJob | undefined {
  if (state.job !== undefined) return undefined;
  const last = lastIndex(state.log);
  const hardState = isHardStateDurable(state)
    ? undefined
    : { currentTerm: state.currentTerm, votedFor: state.votedFor };
  const entries = slice(state.log, state.unwrittenFrom, last, Number.MAX_SAFE_INTEGER);
  const truncate = state.truncateOnDisk;
  const snapshot = state.snapshotOnDisk;
  if (hardState === undefined && truncate === undefined && entries.length === 0 && snapshot === undefined) {
    assert(
      state.awaitingWrite.length === 0,
      "no message may wait for a write when there is nothing to write",
      {
        held: state.awaitingWrite.length,
      },
    );
    return undefined;
  }
  const jobId = state.nextJobId++;
  state.job = { jobId, hardState, durableIndexAfter: last, startedTick: state.ticks };
  state.unwrittenFrom = last + 1;
  state.truncateOnDisk = undefined;
  state.snapshotOnDisk = undefined;
  const thenSend = state.awaitingWrite;
  state.awaitingWrite = [];
  return { jobId, hardState, truncateFrom: truncate, entries, snapshot, thenSend };
}

/** Marks the job as durable and releases the messages that need no further write. */
export function finishJob(state: RaftState, jobId: number): void {
  const { job } = state;
  assert(job !== undefined && job.jobId === jobId, "only the in-flight job can finish", { jobId });
  state.job = undefined;
  if (job.hardState !== undefined) state.durableHardState = job.hardState;
  state.durableIndex = Math.max(state.durableIndex, job.durableIndexAfter);
  assert(
    state.durableIndex <= lastIndex(state.log),
    "the durable index must not be beyond the end of the log",
  );
  releaseDurable(state);
}

function releaseDurable(state: RaftState): void {
  const waiting: Envelope[] = [];
  for (const envelope of state.awaitingWrite) {
    (isPromiseDurable(state, envelope.message) ? state.outSend : waiting).push(envelope);
  }
  state.awaitingWrite = waiting;
}
