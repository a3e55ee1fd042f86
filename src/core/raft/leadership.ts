/**
 * A leader's term: how it starts and ends, and the entries that the leader appends. A leader never overwrites
 * or deletes entries in its log (Leader Append-Only, Raft §3.5). `replication.ts` sends the entries.
 */
import { assert } from "../../base/assert.ts";
import { maybeCommit } from "./commit.ts";
import { isReplica, replicasWithout } from "./configuration.ts";
import { markUnwritten } from "./durability.ts";
import { appendNew, bytesInMemory, lastIndex, lastTime } from "./log.ts";
import { maybeAdoptConfiguration } from "./membership.ts";
import { createProgress, reachableQuorumIndex } from "./progress.ts";
import { isLeading, type LeaderState, type RaftState, trace } from "./state.ts";
import type { EntryKind, LogIndex, MemberId, ProposeResult } from "./types.ts";

/**
 * Initializes leader state after winning an election, and appends the term's no-op entry. Earlier entries are
 * committed with the no-op (L1), and reads wait for it (R1).
 */
export function startLeading(state: RaftState): void {
  const last = lastIndex(state.log);
  const uncommittedBytes = bytesInMemory(state.log, state.commitIndex, last);
  state.leading = {
    sinceTick: state.ticks,
    progress: new Map(),
    departing: new Map(formerMembers(state).map((member) => [member, state.ticks])),
    heartbeatElapsed: 0,
    heartbeatCommitIndex: 0,
    round: 0,
    reads: [],
    majorityIndex: 0,
    majorityProgressTick: state.ticks,
    uncommittedBytes,
    outranked: undefined,
    transfer: undefined,
  };
  state.termStartIndex = last + 1;
  assert(isLeading(state), "this member must now be the leader");
  syncProgress(state, last + 1);
  // The no-op repeats the last entry's cluster time, so a new leader's clock starts where the log ends.
  appendOwn(state, { time: lastTime(state.log), kind: "noop", data: new Uint8Array(0) });
}

/** Discards leader state and drops the unconfirmed reads, which can no longer be confirmed (R3). */
export function stopLeading(state: RaftState): void {
  if (state.leading === undefined) return;
  for (const read of state.leading.reads) state.outReadsDropped.push(read.readId);
  state.leading = undefined;
}

/** Handles a new configuration: starts replicating to new members and recomputes the quorums. */
export function handleReconfigured(state: LeaderState): void {
  syncProgress(state, lastIndex(state.log) + 1);
  state.leading.majorityIndex = reachableQuorumIndex(state);
  state.leading.majorityProgressTick = state.ticks;
  maybeCommit(state);
}

/** Ensures that `progress` has entries for exactly this leader and the members that it replicates to. */
function syncProgress(state: LeaderState, nextIndex: LogIndex): void {
  const { progress } = state.leading;
  const all = new Set([state.config.self, ...recipientsOf(state)]);
  for (const member of all) if (!progress.has(member)) progress.set(member, createProgress(nextIndex));
  for (const member of progress.keys()) if (!all.has(member)) progress.delete(member);
}

/**
 * Returns the members that this leader replicates to: the other members of the configuration, and those in
 * `departing`.
 */
export function recipientsOf({ configuration, leading, config }: LeaderState): readonly MemberId[] {
  const replicas = replicasWithout(configuration, config.self);
  return leading.departing.size === 0 ? replicas : [...replicas, ...leading.departing.keys()];
}

/**
 * Returns the members that appear in older configurations but not in the current one. They may not know yet
 * that they were removed.
 */
function formerMembers({ configuration, configurations, config }: RaftState): readonly MemberId[] {
  const known = configurations.flatMap((one) => replicasWithout(one.configuration, config.self));
  return [...new Set(known)].filter((member) => !isReplica(configuration, member));
}

// ---- proposals --------------------------------------------------------------------------------------------

/**
 * Returns how many commands may be appended now. Returns 0 if this member is not the leader, is transferring
 * leadership, or has too much uncommitted data.
 */
export function proposalCapacity(state: RaftState): number {
  if (!isLeading(state) || state.leading.transfer !== undefined) return 0;
  const { uncommittedEntriesMax, uncommittedBytesMax } = state.config;
  if (state.leading.uncommittedBytes > uncommittedBytesMax) return 0;
  return Math.max(0, uncommittedEntriesMax - (lastIndex(state.log) - state.commitIndex));
}

/**
 * Atomically appends commands, all with the same cluster time. `time` is in milliseconds and must not be less
 * than the last entry's time. The result contains the index of the first command.
 */
export function propose(state: RaftState, commands: readonly Uint8Array[], time: number): ProposeResult {
  assert(commands.length > 0, "a proposal must contain at least one command");
  if (!isLeading(state)) return { kind: "not-leader", leader: state.leader };
  if (state.leading.transfer !== undefined) return { kind: "transferring" };
  if (commands.length > proposalCapacity(state)) return { kind: "overloaded" };
  const first = lastIndex(state.log) + 1;
  for (const data of commands) appendOwn(state, { time, kind: "command", data });
  return { kind: "accepted", index: first, term: state.currentTerm };
}

/** Appends a new entry in the leader's term. Its cluster time must not be less than the last entry's. */
export function appendOwn(
  state: LeaderState,
  fields: { readonly time: number; readonly kind: EntryKind; readonly data: Uint8Array },
): void {
  if (lastIndex(state.log) === state.commitIndex) state.leading.majorityProgressTick = state.ticks;
  const entry = appendNew(state.log, { term: state.currentTerm, ...fields });
  state.leading.uncommittedBytes += entry.data.length;
  markUnwritten(state, entry.index);
  maybeAdoptConfiguration(state, entry);
  if (state.config.traceReplication) {
    trace(state, { kind: "append", from: entry.index, to: entry.index, term: entry.term });
  }
}
