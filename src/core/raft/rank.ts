/**
 * Fitness to lead. The host ranks the members: 0 is fit, and higher is worse. An outranked member campaigns
 * later, loses a tie (`shouldWithdraw`), is a transfer's last choice (`transfer.ts`), and steps aside if it leads
 * (`step-aside.ts`).
 *
 * No vote depends on a rank, so wrong or conflicting ranks cannot affect safety, and a member that alone can
 * win an election still does. Deviates: in the Raft papers, all voters are equally good leaders.
 */
import { votersOf } from "./configuration.ts";
import type { RaftState } from "./state.ts";
import type { MemberId } from "./types.ts";

export function rankOf({ ranks }: RaftState, member: MemberId): number {
  return ranks.get(member) ?? 0;
}

export function outranksSelf(state: RaftState, member: MemberId): boolean {
  return rankOf(state, member) < rankOf(state, state.config.self);
}

/** Returns true if a fitter voter than this member could succeed the current term's leader. */
export function hasFitterRival(state: RaftState): boolean {
  return votersOf(state.configuration).some(
    (voter) => voter !== state.termLeader && outranksSelf(state, voter),
  );
}
