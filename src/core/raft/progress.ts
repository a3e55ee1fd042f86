/**
 * The leader's view of each follower's progress, and of whether a quorum is still responding. A leader
 * without a responsive quorum steps down (check-quorum, Raft §6.2). The commit rule is in `commit.ts`.
 */
import { assert } from "../../base/assert.ts";
import { quorumReached } from "./configuration.ts";
import { lastIndex } from "./log.ts";
import { isOwnWriteOlderThan, type LeaderState, type Progress, type RaftState } from "./state.ts";
import type { Echo, LogIndex, MemberId } from "./types.ts";

export function createProgress(nextIndex: LogIndex): Progress {
  return {
    matchIndex: 0,
    nextIndex,
    mode: "probe",
    offered: undefined,
    fetchedBytes: 0,
    restarts: 0,
    probeSent: false,
    inflight: [],
    inflightBytes: 0,
    mismatchRound: 0,
    ackedRound: 0,
    ackedSentTick: -1,
    heardTick: -1,
    catchUp: undefined,
    isCaughtUp: false,
  };
}

export function progressOf(state: LeaderState, member: MemberId): Progress {
  const progress = state.leading.progress.get(member);
  assert(progress !== undefined, "a leader must track every member's progress", { member });
  return progress;
}

/** Returns true if the follower responded within the last election timeout. */
export function isReachable({ ticks, config }: RaftState, { heardTick }: Progress): boolean {
  return heardTick >= 0 && ticks - heardTick <= config.electionTicks;
}

/**
 * Records the fields echoed in a response. They show that the follower is reachable, and identify which of
 * the leader's messages it has received.
 */
export function recordEcho(state: LeaderState, progress: Progress, echo: Echo): void {
  assert(
    echo.round <= state.leading.round && echo.sentTick <= state.ticks,
    "a response must not echo a message that was never sent",
    { echo },
  );
  progress.ackedRound = Math.max(progress.ackedRound, echo.round);
  progress.ackedSentTick = Math.max(progress.ackedSentTick, echo.sentTick);
  const wasReachable = isReachable(state, progress);
  progress.heardTick = state.ticks;
  // The follower is reachable again, so its entries count toward the quorum. `majorityProgressTick` is
  // unchanged, because reconnecting is not replication progress.
  if (!wasReachable) state.leading.majorityIndex = reachableQuorumIndex(state);
}

// ---- quorum checks ----------------------------------------------------------------------------------------

/** Returns why this leader must step down, or undefined if it may continue. */
export function reasonToStepDown(state: LeaderState): string | undefined {
  const { electionTicks } = state.config;
  const lastProof = Math.max(quorumSentTick(state), state.leading.sinceTick);
  if (state.ticks - lastProof > electionTicks) return "quorum lost (check-quorum)";
  const isWaiting = lastIndex(state.log) > state.commitIndex;
  if (isWaiting && state.ticks - state.leading.majorityProgressTick > stalledTicksMax(state))
    return "replication to a quorum stalled";
  // The followers could still commit the entries already sent, but a leader that cannot write must step down
  // (D6).
  return isOwnWriteOlderThan(state, ownWriteTicksMax(state)) ? "local disk stalled" : undefined;
}

export function ownWriteTicksMax({ config }: RaftState): number {
  return 3 * config.electionTicks;
}

/**
 * Returns how many ticks the leader tolerates without quorum progress while it has uncommitted entries. The
 * limit is higher if the quorum depends on a follower that is fetching a snapshot. Each fetched part counts
 * as progress, but verifying, writing and installing the snapshot afterwards takes much longer than storing
 * an entry.
 */
function stalledTicksMax(state: LeaderState): number {
  const { electionTicks } = state.config;
  return isQuorumFetching(state) ? 20 * electionTicks : 3 * electionTicks;
}

/**
 * Returns the latest tick at which the leader sent a message that a quorum has acknowledged in this term, or
 * −1 if there is none. An acknowledgment also counts for all earlier ticks.
 */
export function quorumSentTick(state: LeaderState): number {
  return quorumReached(state.configuration, (voter) =>
    voter === state.config.self ? state.ticks : progressOf(state, voter).ackedSentTick,
  );
}

/**
 * Records any advance of the quorum's match index. Replicating entries from earlier terms counts as progress
 * too, because the quorum may have to store many of them before an entry from this term can commit.
 */
export function recordQuorumProgress(state: LeaderState): void {
  const reachable = reachableQuorumIndex(state);
  if (reachable <= state.leading.majorityIndex) return;
  state.leading.majorityIndex = reachable;
  state.leading.majorityProgressTick = state.ticks;
}

/**
 * Returns the highest index stored durably on a reachable quorum. Unreachable members do not count, because
 * committing more entries requires a responsive quorum.
 */
export function reachableQuorumIndex(state: LeaderState): LogIndex {
  return quorumReached(state.configuration, (voter) => reachableMatch(state, voter));
}

function reachableMatch(state: LeaderState, voter: MemberId): LogIndex {
  const progress = progressOf(state, voter);
  return voter === state.config.self || isReachable(state, progress) ? progress.matchIndex : 0;
}

/** Lowers `majorityIndex` to exclude members that have become unreachable. Called on every tick. */
export function excludeUnreachable(state: LeaderState): void {
  state.leading.majorityIndex = Math.min(state.leading.majorityIndex, reachableQuorumIndex(state));
}

/**
 * Returns true if the quorum is waiting for a snapshot download, meaning that `majorityIndex` would rise if
 * the reachable followers that are fetching a snapshot had the whole log.
 */
export function isQuorumFetching(state: LeaderState): boolean {
  const reachable = quorumReached(state.configuration, (voter) => {
    const progress = progressOf(state, voter);
    const isFetching = progress.mode === "snapshot" && isReachable(state, progress);
    return isFetching ? lastIndex(state.log) : reachableMatch(state, voter);
  });
  return reachable > state.leading.majorityIndex;
}
