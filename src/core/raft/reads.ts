/**
 * Linearizable reads using ReadIndex (Raft §6.4). The leader records its commitIndex, confirms its leadership
 * with a later round of heartbeats, and releases the read once that index is applied. One round serves every
 * read registered before it. Lease reads are not used, because a process can be paused between checking its
 * lease and responding (R5).
 */
import { assert } from "../../base/assert.ts";
import { quorumReached } from "./configuration.ts";
import { progressOf } from "./progress.ts";
import { sendHeartbeats } from "./replication.ts";
import { isLeading, type LeaderState, type RaftState } from "./state.ts";
import type { ReadReady } from "./types.ts";

/**
 * Registers a read. Returns false if this member is not the leader. The result is reported with the same
 * `readId`.
 */
export function registerRead(state: RaftState, readId: number): boolean {
  if (!isLeading(state)) return false;
  state.leading.reads.push({ readId, round: undefined, index: undefined });
  return true;
}

/**
 * Starts a heartbeat round for the reads that have no round yet. Does nothing until an entry from this term
 * is committed (R1).
 */
export function sendReadRound(state: LeaderState): void {
  if (state.commitIndex < state.termStartIndex) return;
  let isStarted = false;
  for (const read of state.leading.reads) {
    if (read.round !== undefined) continue;
    if (!isStarted) state.leading.round++;
    isStarted = true;
    read.round = state.leading.round;
    read.index = state.commitIndex;
  }
  if (isStarted) sendHeartbeats(state);
}

/** Removes and returns the reads whose round a quorum has acknowledged, in registration order. */
export function takeConfirmedReads(state: LeaderState): readonly ReadReady[] {
  if (state.leading.reads.length === 0) return [];
  const confirmed = quorumReached(state.configuration, (voter) =>
    voter === state.config.self ? state.leading.round : progressOf(state, voter).ackedRound,
  );
  const ready: ReadReady[] = [];
  state.leading.reads = state.leading.reads.filter((read) => {
    if (read.round === undefined || read.round > confirmed) return true;
    assert(
      read.index !== undefined && read.index >= state.termStartIndex,
      "a read must wait for the first commit of the term (R1)",
    );
    ready.push({ readId: read.readId, index: read.index });
    return false;
  });
  return ready;
}
