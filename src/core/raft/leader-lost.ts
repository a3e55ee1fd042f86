/**
 * The leader-lost hint lets the cluster replace a crashed leader within a few ticks instead of after an
 * election timeout. The hint requires the host to have evidence that the leader's process has exited. Any one
 * of these suffices:
 * - The leader's connections closed and a reconnect was refused.
 * - A new process responded with a different boot ID.
 * - The old process announced its shutdown.
 *
 * The followers then campaign in turn. Voters grant their votes if they have detected the loss of the same
 * leader. Safety depends only on the votes. Deviates: the Raft papers have no such hint. The hint cannot
 * disrupt a leader that can reach a quorum; docs/internals/raft-and-chubby.md explains why.
 */
import { isVoter, votersWithout } from "./configuration.ts";
import { becomePreCandidate, respondToDeferred } from "./election.ts";
import { isOwnWriteOlderThan, type RaftState, trace } from "./state.ts";
import type { MemberId } from "./types.ts";

/** Length of one voter's campaign slot: enough for a round of votes on a healthy network. */
const slotTicks = 2;

/**
 * Handles the host's evidence that `member`'s process exited after sending its last message. Ignored unless
 * `member` is the current leader.
 */
export function handleLeaderLost(state: RaftState, member: MemberId): void {
  if (state.role !== "follower" || state.leader !== member || state.lostLeader !== undefined) return;
  const hint = { leader: member, term: state.currentTerm };
  state.lostLeader = { hint, sinceTick: state.ticks, skipSlot: false };
  trace(state, { kind: "leader-lost", ...hint });
  respondToDeferred(state);
  maybeCampaignOnHint(state);
}

/**
 * Campaigns if it is this voter's turn. From the moment the leader is lost, the voters take two-tick turns in
 * round-robin order.
 */
export function maybeCampaignOnHint(state: RaftState): void {
  const { lostLeader, configuration, config } = state;
  if (lostLeader === undefined || state.role === "candidate" || state.role === "leader") return;
  if (!isVoter(configuration, config.self)) return;
  const others = votersWithout(configuration, lostLeader.hint.leader);
  const sinceOwnTurn = state.ticks - lostLeader.sinceTick - others.indexOf(config.self) * slotTicks;
  if (sinceOwnTurn < 0 || sinceOwnTurn % (others.length * slotTicks) !== 0) return;
  if (lostLeader.skipSlot) {
    lostLeader.skipSlot = false;
    return;
  }
  if (isOwnWriteOlderThan(state, config.electionTicks)) return;
  becomePreCandidate(state, lostLeader.hint, "the leader's process is gone");
}
