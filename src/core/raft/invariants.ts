/**
 * Single-member invariants, checked in production after every input that could violate them. They cost a few
 * comparisons per voter. A violation terminates the process.
 *
 * 1. `currentTerm`, `commitIndex` and `lastApplied` never decrease; lastApplied <= commitIndex <= last index.
 * 2. Within a term, `votedFor` and the leader are set at most once, and a leader never becomes a candidate.
 * 3. No entry at or below `commitIndex` is truncated.
 * 4. Entries are contiguous, their terms and cluster times never decrease, and the last term is at most
 *    `currentTerm`.
 * 5. A leader only appends to its log.
 * 6. A leader commits an entry from its own term only when a majority (of each half, in a joint
 *    configuration) has stored it durably. It counts itself only for entries on its own disk, and only if it
 *    is a voter.
 * 7. The configuration in effect is the latest one in the log, or the snapshot's if the log has none. The
 *    oldest retained one is the configuration as of the snapshot's last entry.
 * 8. matchIndex <= last index, nextIndex > matchIndex, and in-flight appends <= the limit.
 * 9. No message is sent before the state that it depends on is durable. Each write job carries the messages
 *    to send after it.
 * 10. A read is released only by a leader, in the same term, after it has committed an entry from that term
 *     and confirmed a read round.
 * 11. There is no gap between the latest snapshot and the log: boundary <= snapshot <= lastApplied.
 * 12. The chain hash at `prevLogIndex` equals the sender's when the terms match, and every appended entry
 *     continues the chain.
 */
import { assert } from "../../base/assert.ts";
import { quorumReached } from "./configuration.ts";
import { lastIndex, lastTerm, termAt } from "./log.ts";
import { newestConfiguration } from "./membership.ts";
import { isLeading, type LeaderState, promisedIndex, type RaftState } from "./state.ts";
import type { ConfigurationAt, LogIndex, MemberId, RaftTerm, Role } from "./types.ts";

/** Values captured before an input, for comparison with the state after it. */
export interface InvariantBaseline {
  currentTerm: RaftTerm;
  votedFor: MemberId | undefined;
  termLeader: MemberId | undefined;
  role: Role;
  commitIndex: LogIndex;
  lastApplied: LogIndex;
  lastIndex: LogIndex;
  boundaryIndex: LogIndex;
}

export function captureBaseline(state: RaftState): InvariantBaseline {
  return {
    currentTerm: state.currentTerm,
    votedFor: state.votedFor,
    termLeader: state.termLeader,
    role: state.role,
    commitIndex: state.commitIndex,
    lastApplied: state.lastApplied,
    lastIndex: lastIndex(state.log),
    boundaryIndex: state.log.boundary.index,
  };
}

/**
 * Checks invariants 1, 2, 5 and 6: monotonic values have not decreased, and set-once values have not changed.
 */
export function checkDelta(before: InvariantBaseline, state: RaftState): void {
  assert(state.currentTerm >= before.currentTerm, "currentTerm decreased");
  assert(state.commitIndex >= before.commitIndex, "commitIndex decreased");
  assert(state.lastApplied >= before.lastApplied, "lastApplied decreased");
  assert(state.log.boundary.index >= before.boundaryIndex, "the log boundary decreased");
  if (state.currentTerm === before.currentTerm) {
    assert(
      before.votedFor === undefined || state.votedFor === before.votedFor,
      "votedFor changed within a term",
    );
    assert(
      before.termLeader === undefined || state.termLeader === before.termLeader,
      "the leader changed within a term",
    );
    if (before.role === "leader") {
      assert(
        state.role === "leader" || state.role === "follower",
        "a leader became a candidate in its own term",
      );
      assert(lastIndex(state.log) >= before.lastIndex, "a leader truncated its log");
    }
    if (state.role === "leader" && state.commitIndex > before.commitIndex) {
      const committedTerm = termAt(state.log, state.commitIndex);
      assert(
        committedTerm === state.currentTerm,
        "a leader committed an entry from a previous term by counting replicas (L1)",
        {
          commitIndex: state.commitIndex,
          committedTerm,
          currentTerm: state.currentTerm,
        },
      );
    }
  }
}

/**
 * Checks invariants 1, 4, 6, 7, 8 and 11 on a single state. `log.ts` checks entry order and the chain hash on
 * append.
 */
export function checkState(state: RaftState): void {
  const last = lastIndex(state.log);
  assert(
    state.lastApplied <= state.commitIndex && state.commitIndex <= last,
    "lastApplied <= commitIndex <= last index must hold",
    {
      applied: state.lastApplied,
      commit: state.commitIndex,
      last,
    },
  );
  const { boundary } = state.log;
  const snapshotIndex = (state.snapshot ?? boundary).index;
  assert(
    boundary.index <= snapshotIndex && snapshotIndex <= state.lastApplied,
    "boundary <= snapshot <= lastApplied must hold (S5)",
    { boundary: boundary.index, snapshot: snapshotIndex, applied: state.lastApplied },
  );
  const newest = newestConfiguration(state);
  assert(
    newest.configuration === state.configuration && newest.index <= last,
    "the latest configuration in the log must be in effect (M2, M5)",
    { newest: newest.index, last },
  );
  assert(
    (state.configurations[0] as ConfigurationAt).index <= snapshotIndex &&
      (state.configurations[1]?.index ?? Infinity) > snapshotIndex,
    "the first retained configuration must be the one in effect at the snapshot (S2)",
    { snapshotIndex },
  );
  assert(lastTerm(state.log) <= state.currentTerm, "an entry's term exceeds currentTerm");
  assert(state.durableIndex <= last, "the durable index must not be beyond the end of the log");
  for (const { message } of state.awaitingWrite) {
    const promised = promisedIndex(message);
    assert(
      message.term === state.currentTerm && promised <= last,
      "a message awaiting a write must be from the current term and acknowledge only entries in the log",
      {
        kind: message.kind,
        term: message.term,
        promised,
        last,
      },
    );
  }
  assert(
    isLeading(state) === (state.role === "leader"),
    "leader state must exist if and only if the role is leader",
  );
  if (isLeading(state)) checkLeader(state, last);
}

function checkLeader(state: LeaderState, last: LogIndex): void {
  const { leading } = state;
  assert(
    state.leader === state.config.self && state.votedFor === state.config.self,
    "a leader must have voted for itself",
  );
  assert(state.durableHardState.currentTerm === state.currentTerm, "a leader's term must be durable");
  for (const [member, progress] of leading.progress) {
    assert(
      progress.matchIndex <= last && progress.nextIndex > progress.matchIndex,
      "matchIndex <= last index and matchIndex < nextIndex must hold",
      {
        member,
        match: progress.matchIndex,
        next: progress.nextIndex,
        last,
      },
    );
    assert(
      progress.inflight.length <= state.config.inflightMessagesMax,
      "in-flight appends exceed the window",
      {
        member,
      },
    );
  }
  // An entry from this term must be committed as soon as a majority has stored it.
  const reached = quorumReached(state.configuration, (voter) => leading.progress.get(voter)?.matchIndex ?? 0);
  assert(
    reached <= state.commitIndex || termAt(state.log, reached) !== state.currentTerm,
    "a majority has stored an entry that is not committed",
    { reached, commitIndex: state.commitIndex },
  );
  // Entries committed under an older configuration are not necessarily stored on a majority of the latest
  // one.
  assert(
    state.commitIndex < Math.max(state.termStartIndex, newestConfiguration(state).index) ||
      reached >= state.commitIndex,
    "committed without a durable majority",
    { reached, commitIndex: state.commitIndex },
  );
}
