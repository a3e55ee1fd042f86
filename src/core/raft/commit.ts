/**
 * The commit rule (Raft §3.6.2): an entry from the current term is committed once a majority has stored it
 * durably. All preceding entries are committed with that entry. Entries from previous terms are never
 * committed by counting replicas (L1).
 */
import { assert } from "../../base/assert.ts";
import { quorumReached } from "./configuration.ts";
import { bytesInMemory, lastIndex, termAt } from "./log.ts";
import { updateWasMember } from "./membership.ts";
import { progressOf, recordQuorumProgress } from "./progress.ts";
import { isLeading, type LeaderState, type RaftState, trace } from "./state.ts";
import type { LogIndex, RaftTerm } from "./types.ts";

/**
 * Advances commitIndex if a quorum has replicated more entries. Called when a follower or the leader's own
 * disk acknowledges entries, and when the configuration changes.
 */
export function maybeCommit(state: LeaderState): void {
  recordQuorumProgress(state);
  const reached = quorumReached(state.configuration, (voter) => progressOf(state, voter).matchIndex);
  if (reached <= state.commitIndex || termAt(state.log, reached) !== state.currentTerm) return;
  advanceCommit(state, reached);
}

/**
 * Advances the leader's own matchIndex. The leader writes its log in parallel with replication. It counts
 * itself toward the quorum only once the entries are durable (Raft §10.2.1; R7).
 */
export function handleOwnDurable(state: LeaderState): void {
  const own = progressOf(state, state.config.self);
  own.matchIndex = Math.max(own.matchIndex, state.durableIndex);
  own.nextIndex = Math.max(own.nextIndex, own.matchIndex + 1);
  maybeCommit(state);
}

/** Raises commitIndex to `index`, in any role. A lower index is ignored. */
export function advanceCommit(state: RaftState, index: LogIndex): void {
  if (index <= state.commitIndex) return;
  assert(index <= lastIndex(state.log), "the commit index must not be beyond the end of the log", { index });
  if (isLeading(state)) state.leading.uncommittedBytes -= bytesInMemory(state.log, state.commitIndex, index);
  state.commitIndex = index;
  updateWasMember(state);
  if (state.config.traceReplication) {
    trace(state, { kind: "commit", index, term: termAt(state.log, index) as RaftTerm });
  }
}
