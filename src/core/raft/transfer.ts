/**
 * Leadership transfer (Raft §3.10): the leader stops accepting proposals, brings the target up to date, and
 * sends it TimeoutNow. If the transfer has not completed within one election timeout, the leader aborts it
 * and accepts proposals again.
 */
import { isVoterToStay, votersWithout } from "./configuration.ts";
import { lastIndex } from "./log.ts";
import { isReachable, progressOf } from "./progress.ts";
import { rankOf } from "./rank.ts";
import { isLeading, type LeaderState, type RaftState, send, trace } from "./state.ts";
import type { LogIndex, MemberId } from "./types.ts";

export type TransferResult =
  | { readonly kind: "started"; readonly target: MemberId }
  | { readonly kind: "not-leader" }
  /**
   * Either a transfer is already in progress, or the target is ineligible. An eligible target is a reachable
   * voter in both halves (M10), other than the leader.
   */
  | { readonly kind: "refused"; readonly reason: string };

/** Starts a leadership transfer. If no target is given, picks the best one. */
export function startTransfer(state: RaftState, target: MemberId | undefined): TransferResult {
  if (!isLeading(state)) return { kind: "not-leader" };
  if (state.leading.transfer !== undefined) return { kind: "refused", reason: "a transfer is running" };
  if (target === state.config.self) return { kind: "refused", reason: "it leads already" };
  if (target !== undefined && !isVoterToStay(state.configuration, target)) {
    return { kind: "refused", reason: "no such voter" };
  }
  const chosen = target ?? bestTarget(state);
  if (chosen === undefined || !isReachable(state, progressOf(state, chosen))) {
    return { kind: "refused", reason: "no reachable voter to hand over to" };
  }
  state.leading.transfer = { target: chosen, startedTick: state.ticks, sent: false };
  trace(state, { kind: "transfer", target: chosen, result: "started" });
  return { kind: "started", target: chosen };
}

/**
 * Returns the fittest member, and among equals the most up-to-date, that is a voter in both halves, responded
 * within one election timeout, and has the log up to `matchIndexMin`.
 */
export function bestTarget(state: LeaderState, matchIndexMin: LogIndex = 0): MemberId | undefined {
  const matchOf = (voter: MemberId): LogIndex => progressOf(state, voter).matchIndex;
  return votersWithout(state.configuration, state.config.self)
    .filter(
      (voter) => isVoterToStay(state.configuration, voter) && isReachable(state, progressOf(state, voter)),
    )
    .filter((voter) => matchOf(voter) >= matchIndexMin)
    .sort((a, b) => rankOf(state, a) - rankOf(state, b) || matchOf(b) - matchOf(a))[0];
}

/**
 * Sends TimeoutNow to the transfer target once the target has the whole log. Called whenever the host is
 * about to collect output.
 */
export function maybeFinishTransfer(state: LeaderState): void {
  const { transfer } = state.leading;
  if (transfer === undefined || transfer.sent) return;
  if (progressOf(state, transfer.target).matchIndex < lastIndex(state.log)) return;
  transfer.sent = true;
  send(state, transfer.target, { kind: "timeout-now", term: state.currentTerm });
  trace(state, { kind: "transfer", target: transfer.target, result: "sent" });
}

export function maybeAbortTransfer(state: LeaderState): void {
  const { transfer } = state.leading;
  if (transfer === undefined || state.ticks - transfer.startedTick < state.config.electionTicks) return;
  state.leading.transfer = undefined;
  trace(state, { kind: "transfer", target: transfer.target, result: "aborted" });
}
