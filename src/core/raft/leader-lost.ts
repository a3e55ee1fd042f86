/**
 * The leader-lost hint lets the cluster replace a failed leader within a few ticks instead of after an
 * election timeout. A follower raises it when the leader has been silent for unusually long (`silence.ts`), or
 * when the host has evidence that the leader's process has exited. Any one of these is evidence:
 * - The leader's connections closed and a reconnect was refused.
 * - A new process responded with a different boot ID.
 * - The old process announced its shutdown.
 *
 * The followers then take turns campaigning. A voter that also considers that leader lost skips leader
 * stickiness. The voting rules are otherwise unchanged, so a wrong hint cannot affect safety.
 *
 * Deviates: the Raft papers have no such hint. The hint cannot disrupt a leader whose messages reach a quorum
 * on time; docs/internals/raft-and-chubby.md explains why.
 */
import { isVoter, votersWithout } from "./configuration.ts";
import { becomePreCandidate, respondToDeferred } from "./election.ts";
import { hasFitterRival } from "./rank.ts";
import { isLeaderSilent } from "./silence.ts";
import { isOwnWriteOlderThan, type RaftState, trace } from "./state.ts";
import type { LeaderLossCause, MemberId } from "./types.ts";

/** Length of one voter's campaign slot: enough for a round of votes on a healthy network. */
const slotTicks = 2;

/**
 * Handles the host's evidence that `member`'s process exited after sending its last message. Ignored unless
 * `member` is the current leader.
 */
export function handleLeaderLost(state: RaftState, member: MemberId): void {
  if (state.role !== "follower" || state.leader !== member || state.lostLeader !== undefined) return;
  raiseHint(state, member, "leader-lost");
  respondToDeferred(state);
  maybeCampaignOnHint(state);
}

/** Raises the hint if the leader has been silent for too long. Called at the start of every tick. */
export function maybeSuspectLeader(state: RaftState): void {
  if (state.role !== "follower" || state.leader === undefined || state.lostLeader !== undefined) return;
  if (isLeaderSilent(state)) raiseHint(state, state.leader, "leader-silent");
}

function raiseHint(state: RaftState, leader: MemberId, cause: LeaderLossCause): void {
  const hint = { leader, term: state.currentTerm };
  state.lostLeader = { hint, cause, sinceTick: state.ticks, skipSlot: false };
  trace(state, { kind: cause, ...hint });
}

/**
 * Starts a campaign if the leader is considered lost and it is this voter's turn. The remaining voters take
 * turns in round-robin order, two ticks each, starting when the loss was detected. An outranked voter skips
 * its first turn.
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
  if (sinceOwnTurn === 0 && hasFitterRival(state)) return;
  if (isOwnWriteOlderThan(state, config.electionTicks)) return;
  const reason = lostLeader.cause === "leader-lost" ? "the leader's process is gone" : "the leader is silent";
  becomePreCandidate(state, lostLeader.hint, reason);
}
