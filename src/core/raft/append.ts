/**
 * The follower's side of log replication. The numbered rules are those of AppendEntries (Raft Fig. 3.1,
 * receiver implementation). Rule 1 (reject a leader with a stale term) applies to all leader messages and is
 * implemented in `step` (`raft.ts`).
 */
import { assert } from "../../base/assert.ts";
import { advanceCommit } from "./commit.ts";
import { markTruncated, markUnwritten } from "./durability.ts";
import { appendVerified, chainAt, lastIndex, lastIndexWithin, termAt, truncateFrom } from "./log.ts";
import { maybeAdoptConfiguration, truncateConfigurations } from "./membership.ts";
import { type RaftState, send, trace } from "./state.ts";
import type { AppendRequest, Echo, Entry, Heartbeat, LogIndex, MemberId, RaftTerm } from "./types.ts";

/** Handles AppendEntries. The caller has already made this member a follower of `from` in this term. */
export function handleAppend(state: RaftState, from: MemberId, request: AppendRequest): void {
  const { prevLogIndex, entries, echo } = request;
  const term = state.currentTerm;
  if (prevLogIndex < state.log.boundary.index) {
    // A stale append: its entries are already committed and compacted. Committed entries match every leader's
    // log.
    return sendMatched(state, from, state.commitIndex, echo);
  }
  // Rule 2: reject if the log has no entry at prevLogIndex whose term matches prevLogTerm.
  if (termAt(state.log, prevLogIndex) !== request.prevLogTerm) {
    // The hint is the last index at which the two logs could match.
    const hintIndex = lastIndexWithin(state.log, prevLogIndex, request.prevLogTerm);
    const hintTerm = termAt(state.log, hintIndex) as RaftTerm;
    send(state, from, {
      kind: "append-response",
      term,
      result: { kind: "mismatch", prevLogIndex, hintIndex, hintTerm },
      echo,
    });
    return;
  }
  assert(
    chainAt(state.log, prevLogIndex) === request.prevLogChain,
    "the logs diverge before a matching entry",
    {
      prevLogIndex,
      from,
    },
  );
  // Rules 3 and 4.
  for (const entry of entries) acceptEntry(state, entry);
  const matchIndex = prevLogIndex + entries.length;
  // Rule 5: commit no further than matchIndex, because later entries in this log may have come from a
  // different leader (L3).
  advanceCommit(state, Math.min(request.leaderCommit, matchIndex));
  sendMatched(state, from, matchIndex, echo);
}

function acceptEntry(state: RaftState, entry: Entry): void {
  const existingTerm = termAt(state.log, entry.index);
  if (existingTerm === entry.term) return;
  // Rule 3: delete a conflicting entry and all that follow it. Nothing is deleted without a conflict (L2).
  if (existingTerm !== undefined) {
    assert(entry.index > state.commitIndex, "a committed entry must not be truncated", {
      index: entry.index,
      commitIndex: state.commitIndex,
    });
    trace(state, { kind: "truncate", from: entry.index, to: lastIndex(state.log) });
    truncateFrom(state.log, entry.index);
    markTruncated(state, entry.index);
    truncateConfigurations(state, entry.index);
  }
  // Rule 4: append any entries not already in the log.
  appendVerified(state.log, entry);
  markUnwritten(state, entry.index);
  maybeAdoptConfiguration(state, entry);
  if (state.config.traceReplication) {
    trace(state, { kind: "append", from: entry.index, to: entry.index, term: entry.term });
  }
}

/**
 * Acknowledges that the logs match up to `matchIndex`. The response is held back until those entries are
 * durable.
 */
export function sendMatched(state: RaftState, to: MemberId, matchIndex: LogIndex, echo: Echo): void {
  const result = { kind: "matched", matchIndex } as const;
  send(state, to, { kind: "append-response", term: state.currentTerm, result, echo });
}

export function handleHeartbeat(state: RaftState, from: MemberId, heartbeat: Heartbeat): void {
  // A heartbeat commits only entries that this member has acknowledged. If such an entry is missing, the disk
  // has lost it (L12).
  assert(
    heartbeat.leaderCommit <= lastIndex(state.log),
    "a heartbeat must not commit entries that this log lacks (L12)",
    {
      leaderCommit: heartbeat.leaderCommit,
      lastIndex: lastIndex(state.log),
    },
  );
  advanceCommit(state, heartbeat.leaderCommit);
  send(state, from, { kind: "heartbeat-response", term: state.currentTerm, echo: heartbeat.echo });
}
