/**
 * The leader's side of log replication: appends, heartbeats, snapshot offers, and their responses. Appends
 * are pipelined within a per-follower window (Raft §3.5, §10.2.2). The follower's side is in `append.ts`.
 */
import { assert, present } from "../../base/assert.ts";
import { maybeCommit } from "./commit.ts";
import { isVoter } from "./configuration.ts";
import { recipientsOf } from "./leadership.ts";
import { chainAt, evictedIndex, lastIndex, lastIndexWithin, slice, termAt } from "./log.ts";
import { isQuorumFetching, progressOf, recordEcho } from "./progress.ts";
import { isLeading, type LeaderState, type Progress, type RaftState, send, trace } from "./state.ts";
import type {
  AppendResponse,
  Echo,
  Entry,
  HeartbeatResponse,
  LogBoundary,
  LogIndex,
  MemberId,
  RaftTerm,
} from "./types.ts";

/**
 * Sends each follower its missing entries, up to the limit of its in-flight window. Called whenever the host
 * is about to collect output.
 */
export function sendAppends(state: LeaderState): void {
  for (const follower of recipientsOf(state)) {
    while (maybeSendEntries(state, follower));
  }
}

/** Sends one append if there are entries to send. Returns true if another may follow. */
function maybeSendEntries(state: LeaderState, follower: MemberId): boolean {
  const progress = progressOf(state, follower);
  const last = lastIndex(state.log);
  if (progress.mode === "snapshot") return false;
  if (needsSnapshot(state, progress)) {
    startOffering(state, follower);
    return false;
  }
  if (progress.nextIndex > last || isPaused(state, progress)) return false;
  const from = progress.nextIndex;
  const bytesMax = state.config.appendBytesMax;
  if (from <= evictedIndex(state.log)) {
    state.outLoad.push({ follower, from, to: evictedIndex(state.log), bytesMax });
    return false;
  }
  sendAppend(state, follower, slice(state.log, from, last, bytesMax));
  return progress.mode === "replicate";
}

/**
 * Sends entries that the host has read from storage, if the follower still needs them. Only committed entries
 * are evicted, so they are valid even if the term changed during the read.
 */
export function handleEntriesLoaded(state: LeaderState, follower: MemberId, entries: readonly Entry[]): void {
  const progress = state.leading.progress.get(follower);
  if (progress === undefined || progress.mode === "snapshot" || needsSnapshot(state, progress)) return;
  if (progress.nextIndex === entries[0]?.index && !isPaused(state, progress))
    sendAppend(state, follower, entries);
}

/** Returns true if the leader must wait for a response before it sends more entries. */
function isPaused(state: RaftState, progress: Progress): boolean {
  return isWindowFull(state, progress) || (progress.mode === "probe" && progress.probeSent);
}

/** Returns true if the entry at nextIndex has been compacted. */
function needsSnapshot({ log }: RaftState, { nextIndex }: Progress): boolean {
  return nextIndex <= log.boundary.index;
}

function isWindowFull(state: RaftState, progress: Progress): boolean {
  return (
    progress.inflight.length >= state.config.inflightMessagesMax ||
    progress.inflightBytes >= state.config.inflightBytesMax
  );
}

function sendAppend(state: LeaderState, follower: MemberId, entries: readonly Entry[]): void {
  const progress = progressOf(state, follower);
  const prevLogIndex = progress.nextIndex - 1;
  send(state, follower, {
    kind: "append",
    term: state.currentTerm,
    prevLogIndex,
    prevLogTerm: termAt(state.log, prevLogIndex) as RaftTerm,
    prevLogChain: chainAt(state.log, prevLogIndex),
    entries,
    leaderCommit: state.commitIndex,
    echo: nextEcho(state),
  });
  if (progress.mode === "probe") {
    progress.probeSent = true;
  } else if (entries.length > 0) {
    const bytes = entries.reduce((sum, entry) => sum + entry.data.length, 0);
    progress.nextIndex += entries.length;
    progress.inflight.push({ lastIndex: progress.nextIndex - 1, bytes });
    progress.inflightBytes += bytes;
  }
}

function nextEcho(state: LeaderState): Echo {
  return { round: state.leading.round, sentTick: state.ticks };
}

/** Sends each follower a heartbeat with the commit index, capped at that follower's matchIndex (L13). */
export function sendHeartbeats(state: LeaderState): void {
  state.leading.heartbeatElapsed = 0;
  state.leading.heartbeatCommitIndex = state.commitIndex;
  for (const follower of recipientsOf(state)) {
    const { matchIndex, mode } = progressOf(state, follower);
    if (mode === "snapshot") {
      sendOffer(state, follower);
      continue;
    }
    send(state, follower, {
      kind: "heartbeat",
      term: state.currentTerm,
      leaderCommit: Math.min(matchIndex, state.commitIndex),
      echo: nextEcho(state),
      ...(matchIndex < state.commitIndex ? { uncappedCommit: state.commitIndex } : undefined),
    });
  }
}

// ---- responses --------------------------------------------------------------------------------------------

export function handleAppendResponse(state: RaftState, from: MemberId, response: AppendResponse): void {
  if (!isLeading(state)) return;
  const progress = state.leading.progress.get(from);
  if (progress === undefined) return;
  recordEcho(state, progress, response.echo);
  const { result, echo } = response;
  if (result.kind === "matched") handleMatched(state, progress, result.matchIndex);
  // When appends are reordered, each one produces a mismatch. Only the first mismatch may decrease nextIndex;
  // otherwise each would cause the whole window to be resent.
  else if (echo.round >= progress.mismatchRound) handleMismatch(state, from, progress, result);
}

function handleMatched(state: LeaderState, progress: Progress, matchIndex: LogIndex): void {
  assert(matchIndex <= lastIndex(state.log), "a follower's matchIndex exceeds the leader's last index", {
    matchIndex,
  });
  progress.probeSent = false;
  while ((progress.inflight[0]?.lastIndex ?? Infinity) <= matchIndex) {
    progress.inflightBytes -= (progress.inflight.shift() as { bytes: number }).bytes;
  }
  // A stale response may carry a lower index; matchIndex never decreases (L4).
  if (matchIndex > progress.matchIndex) progress.matchIndex = matchIndex;
  // A stale response may end a snapshot offer prematurely. `maybeSendEntries` then restarts the offer.
  if (progress.mode !== "replicate") {
    progress.mode = "replicate";
    progress.offered = undefined;
    progress.nextIndex = progress.matchIndex + 1;
  }
  progress.nextIndex = Math.max(progress.nextIndex, progress.matchIndex + 1);
  maybeCommit(state);
}

/**
 * Handles a rejected append by returning to probe mode. Skips terms in which the two logs cannot match, so
 * there is at most one probe per term.
 */
function handleMismatch(
  state: LeaderState,
  from: MemberId,
  progress: Progress,
  result: { readonly prevLogIndex: LogIndex; readonly hintIndex: LogIndex; readonly hintTerm: RaftTerm },
): void {
  // This is a response to an append sent before the snapshot offer.
  if (progress.mode === "snapshot") return;
  const isStale =
    progress.mode === "replicate"
      ? result.prevLogIndex <= progress.matchIndex
      : result.prevLogIndex !== progress.nextIndex - 1;
  if (isStale) return;
  const agreed = lastIndexWithin(state.log, result.hintIndex, result.hintTerm);
  leavePipeline(progress, "probe");
  progress.mismatchRound = ++state.leading.round;
  progress.nextIndex = Math.max(Math.min(result.prevLogIndex, agreed + 1), progress.matchIndex + 1);
  trace(state, { kind: "mismatch", member: from, next: progress.nextIndex });
}

export function handleHeartbeatResponse(state: RaftState, from: MemberId, response: HeartbeatResponse): void {
  if (!isLeading(state)) return;
  const progress = state.leading.progress.get(from);
  if (progress === undefined) return;
  recordEcho(state, progress, response.echo);
  // Do not send entries to a follower that is being offered a snapshot or is about to be offered one.
  if (progress.mode === "snapshot" || needsSnapshot(state, progress)) return;
  // The follower is behind, but everything has been sent, or the leader is waiting for a response. An empty
  // append detects whether entries were lost. Resending them would flood a follower whose disk has stalled.
  const nothingToSend = progress.nextIndex > lastIndex(state.log) || isPaused(state, progress);
  if (progress.matchIndex < lastIndex(state.log) && nothingToSend) sendAppend(state, from, []);
}

// ---- snapshots --------------------------------------------------------------------------------------------

/** Switches a follower to snapshot mode, because the entries that it needs have been compacted (Raft §5). */
function startOffering(state: LeaderState, follower: MemberId): void {
  const progress = progressOf(state, follower);
  leavePipeline(progress, "snapshot");
  setOffer(progress, newestSnapshot(state));
  trace(state, { kind: "offer", member: follower, snapshot: newestSnapshot(state).index });
  sendOffer(state, follower);
}

/** Changes the follower's mode and clears its in-flight appends. */
function leavePipeline(progress: Progress, mode: "probe" | "snapshot"): void {
  progress.mode = mode;
  progress.probeSent = false;
  progress.inflight = [];
  progress.inflightBytes = 0;
}

/**
 * Sends a snapshot offer. The offer is resent with every heartbeat, because the follower may have missed the
 * previous offer or restarted since receiving it.
 */
function sendOffer(state: LeaderState, follower: MemberId): void {
  const progress = progressOf(state, follower);
  const { offered } = progress;
  // While the follower was unreachable, the log may have been compacted past the offered snapshot.
  const isRetained = offered !== undefined && offered.index >= state.log.boundary.index;
  const last = isRetained ? offered : newestSnapshot(state);
  setOffer(progress, last);
  send(state, follower, { kind: "snapshot-offer", term: state.currentTerm, last, echo: nextEcho(state) });
}

function setOffer(progress: Progress, last: LogBoundary): void {
  if (progress.offered?.index !== last.index) {
    progress.fetchedBytes = 0;
    progress.restarts = 0;
  }
  progress.offered = last;
}

function newestSnapshot({ snapshot }: RaftState): LogBoundary {
  return present(snapshot, "snapshot of a compacted log");
}

/**
 * Number of times a follower may restart a snapshot download without making progress. After that, the leader
 * offers its latest snapshot instead.
 */
const restartsMax = 2;

/**
 * Records that a follower requested the snapshot part at `offset`, which implies that it has all earlier
 * bytes. If the follower keeps restarting the download, the snapshot may be corrupt, so the leader offers its
 * latest snapshot instead.
 */
export function handleSnapshotRequested(
  state: LeaderState,
  from: MemberId,
  index: LogIndex,
  offset: number,
): void {
  const progress = state.leading.progress.get(from);
  if (progress?.offered?.index !== index) return;
  if (offset === 0 && ++progress.restarts > restartsMax) return setOffer(progress, newestSnapshot(state));
  if (offset <= progress.fetchedBytes) return;
  progress.fetchedBytes = offset;
  progress.restarts = 0;
  // Learners do not vote, so their snapshot downloads do not count as quorum progress.
  if (isVoter(state.configuration, from) && isQuorumFetching(state))
    state.leading.majorityProgressTick = state.ticks;
}
