/**
 * Breaks the tie between two pre-candidates. If each granted the other's pre-vote and continued, both would vote
 * for themselves, and the split vote would cost another election timeout. So one of them withdraws.
 *
 * Withdrawing is equivalent to losing the pre-vote responses, so it cannot affect safety. Deviates: Raft §3.4
 * relies on randomized timeouts alone, which separate campaigns only if messages are much faster than them.
 */
import { lastIndex, lastTerm } from "./log.ts";
import { rankOf } from "./rank.ts";
import type { RaftState } from "./state.ts";
import type { MemberId, PreVoteRequest } from "./types.ts";

/**
 * Returns true if this member should withdraw for a rival whose pre-vote it grants. The newer log wins, then the
 * fitter member, then the lower ID.
 */
export function shouldWithdraw(state: RaftState, rival: MemberId, request: PreVoteRequest): boolean {
  if (state.role !== "pre-candidate") return false;
  // The rival may be unable to win, for example if it receives no messages. So a member that has withdrawn
  // persists once its election timer fires, which also ends its campaigns on a hint.
  if (state.hasWithdrawn && state.campaignHint === undefined) return false;
  const { log, config } = state;
  // The grant implies that the rival's log is not older.
  if (request.lastLogTerm !== lastTerm(log) || request.lastLogIndex !== lastIndex(log)) return true;
  const [own, other] = [rankOf(state, config.self), rankOf(state, rival)];
  return own === other ? rival < config.self : other < own;
}
