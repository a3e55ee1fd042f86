/**
 * A leader transfers leadership to a voter that outranks it (`rank.ts`). Among equally unfit members, leadership
 * stays. Raft §3.10 leaves the reasons for a transfer to the implementation.
 */
import { lastIndex } from "./log.ts";
import { ownWriteTicksMax } from "./progress.ts";
import { outranksSelf, rankOf } from "./rank.ts";
import { isOwnWriteOlderThan, type LeaderState, type RaftState, trace } from "./state.ts";
import { bestTarget, startTransfer } from "./transfer.ts";
import type { MemberId } from "./types.ts";

/** Election timeouts to wait before the first attempt. If the others share the cause, their ranks follow by then. */
const waitTimeoutsMin = 2;
/** Each attempt interrupts service, so the wait quadruples after each failure, up to this limit. */
const waitTimeoutsMax = 128;

export function handleRanks(state: RaftState, ranks: ReadonlyMap<MemberId, number>): void {
  state.ranks = ranks;
  const hasSuccessor = state.role === "follower" && state.leader !== undefined;
  if (hasSuccessor || rankOf(state, state.config.self) === 0) state.stepAsideAttempts = 0;
}

/** Called on every tick of a leader. */
export function maybeStepAside(state: LeaderState): void {
  // A leader whose disk hangs steps down on the next tick. A transfer to any member saves an election timeout.
  const isLastTick = isOwnWriteOlderThan(state, ownWriteTicksMax(state) - 1);
  const target = isLastTick ? bestTarget(state, lastIndex(state.log)) : dueSuccessor(state);
  if (target === undefined || startTransfer(state, target).kind !== "started") return;
  state.leading.outranked = undefined;
  state.stepAsideAttempts++;
  trace(state, { kind: "leader-unfit", target });
}

/** Tracks how long a reachable, current voter has outranked this leader, and returns it once the wait is over. */
function dueSuccessor(state: LeaderState): MemberId | undefined {
  const { leading, config, ticks, commitIndex } = state;
  const fitterWith = (matchIndex: number): MemberId | undefined => {
    const target = bestTarget(state, matchIndex);
    return target !== undefined && outranksSelf(state, target) ? target : undefined;
  };
  if (rankOf(state, config.self) === 0 || fitterWith(0) === undefined) {
    leading.outranked = undefined;
    return undefined;
  }
  leading.outranked ??= { sinceTick: ticks, commitIndex };
  const waitTimeouts = Math.min(waitTimeoutsMin * 4 ** state.stepAsideAttempts, waitTimeoutsMax);
  if (ticks - leading.outranked.sinceTick < waitTimeouts * config.electionTicks) return undefined;
  // Under load, a distant follower never has the latest commit, so an earlier one has to do.
  return fitterWith(leading.outranked.commitIndex);
}
