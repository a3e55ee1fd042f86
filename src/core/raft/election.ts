/**
 * Leader election: pre-votes, votes and the resulting role transitions. This module never waits for the disk;
 * instead, `send` holds back a granted vote until it is durable. See Raft §3.4, §3.6.1 (election
 * restriction), §9.6 (pre-vote), §4.2.3 (leader stickiness), §3.10 (leadership transfer).
 */
import { assert } from "../../base/assert.ts";
import { isQuorum, votersWithout } from "./configuration.ts";
import { startLeading, stopLeading } from "./leadership.ts";
import { isUpToDate, lastIndex, lastTerm } from "./log.ts";
import { mayCampaign } from "./membership.ts";
import { hasFitterRival, rankOf } from "./rank.ts";
import { adoptTerm, isOwnWriteOlderThan, type RaftState, resetElectionTimer, send, trace } from "./state.ts";
import type {
  LeaderLostHint,
  MemberId,
  PreVoteRequest,
  PreVoteResponse,
  RaftTerm,
  VoteRequest,
  VoteResponse,
} from "./types.ts";

/**
 * Converts to follower in `term`, which is the current term or a higher one. That term's leader may still be
 * unknown.
 */
export function becomeFollower(
  state: RaftState,
  term: RaftTerm,
  leader: MemberId | undefined,
  reason: string,
): void {
  const isChange = state.role !== "follower" || term > state.currentTerm || leader !== state.leader;
  stopLeading(state);
  if (term > state.currentTerm) adoptTerm(state, term);
  if (leader !== undefined) {
    assert(state.termLeader === undefined || state.termLeader === leader, "two leaders in one term", {
      term,
      known: state.termLeader,
      leader,
    });
    state.termLeader = leader;
    state.lostLeader = undefined;
    state.hasWithdrawn = false;
    state.heardLeaderTick = state.ticks;
  }
  state.role = "follower";
  state.leader = leader;
  state.votes.clear();
  state.campaignHint = undefined;
  if (isChange) trace(state, { kind: "role", role: "follower", term, leader, reason });
}

/** Handles an election timeout. A non-voter, or a member whose own disk is stalled, does not campaign. */
export function handleElectionTimeout(state: RaftState): void {
  resetElectionTimer(state);
  if (!mayCampaign(state)) {
    state.leader = undefined;
    return;
  }
  state.lostLeader = undefined;
  if (isOwnWriteOlderThan(state, state.config.electionTicks)) {
    state.leader = undefined;
    return;
  }
  // An outranked member sits out its first timeout, and waits until every rival's timer has fired.
  if (state.ticks - state.heardLeaderTick < 2 * state.config.electionTicks && hasFitterRival(state)) {
    state.leader = undefined;
    state.electionTimeout = state.config.electionTicks;
    return;
  }
  becomePreCandidate(state, undefined, "election timeout");
}

/**
 * Starts a pre-vote, which checks that an election could succeed before disrupting the other members
 * (Raft §9.6).
 */
export function becomePreCandidate(state: RaftState, hint: LeaderLostHint | undefined, reason: string): void {
  assert(state.role !== "leader", "a leader must not campaign");
  state.role = "pre-candidate";
  state.leader = undefined;
  state.campaignHint = hint;
  state.votes = new Map([[state.config.self, true]]);
  trace(state, { kind: "campaign", phase: "pre-vote", term: state.currentTerm + 1, reason });
  for (const voter of votersWithout(state.configuration, state.config.self)) {
    send(state, voter, {
      kind: "pre-vote",
      term: state.currentTerm,
      nextTerm: state.currentTerm + 1,
      lastLogIndex: lastIndex(state.log),
      lastLogTerm: lastTerm(state.log),
      hint,
    });
  }
  maybeWinPreVote(state);
}

function maybeWinPreVote(state: RaftState): void {
  if (!isQuorum(state.configuration, (voter) => state.votes.get(voter) === true)) return;
  becomeCandidate(state, { transfer: false, reason: "pre-vote won" });
}

/**
 * Increments currentTerm and votes for self. The RequestVote messages are held back until the new term and
 * the vote are durable.
 */
function becomeCandidate(
  state: RaftState,
  options: { readonly transfer: boolean; readonly reason: string },
): void {
  const hint = state.campaignHint;
  adoptTerm(state, state.currentTerm + 1);
  state.votedFor = state.config.self;
  state.role = "candidate";
  state.leader = undefined;
  // `handleVoteDurable` counts this member's own vote once it is durable, even in a single-member cluster
  // (R7).
  state.votes = new Map();
  resetElectionTimer(state);
  trace(state, { kind: "campaign", phase: "vote", term: state.currentTerm, reason: options.reason });
  for (const voter of votersWithout(state.configuration, state.config.self)) {
    send(state, voter, {
      kind: "vote",
      term: state.currentTerm,
      lastLogIndex: lastIndex(state.log),
      lastLogTerm: lastTerm(state.log),
      transfer: options.transfer,
      hint,
    });
  }
}

/**
 * Called once currentTerm and votedFor are durable. A candidate now counts its own vote. A follower restarts
 * its election timer, so that a slow write does not consume the timeout (E15).
 */
export function handleVoteDurable(state: RaftState, votedFor: MemberId | undefined): void {
  if (votedFor === undefined) return;
  if (state.role === "candidate" && votedFor === state.config.self) {
    state.votes.set(state.config.self, true);
    maybeWinVote(state);
  } else if (state.role === "follower" && state.leader === undefined) {
    state.electionElapsed = 0;
  }
}

function maybeWinVote(state: RaftState): void {
  if (!isQuorum(state.configuration, (voter) => state.votes.get(voter) === true)) return;
  state.role = "leader";
  state.leader = state.config.self;
  state.termLeader = state.config.self;
  state.lostLeader = undefined;
  trace(state, {
    kind: "role",
    role: "leader",
    term: state.currentTerm,
    leader: state.config.self,
    reason: "won the vote",
  });
  startLeading(state);
}

/**
 * Leader stickiness: returns true if this member has recently heard from a leader, and therefore rejects
 * pre-votes and votes (Raft §4.2.3). A request from that leader itself is exempt (E11). A request is also
 * exempt if its sender and this member have both detected that leader's loss in the same term.
 */
function isSticky(state: RaftState, from: MemberId, hint: LeaderLostHint | undefined): boolean {
  if (state.role === "leader") return true;
  const isFresh = state.ticks < state.config.electionTicks;
  if (hint !== undefined && hasLost(state, hint)) return false;
  // A member that has just restarted may not have heard from the leader yet, so assume that the leader is
  // alive.
  if (hint !== undefined && state.leader === undefined && isFresh) return true;
  if (state.leader === undefined || state.leader === from) return false;
  return state.ticks - state.heardLeaderTick < state.config.electionTicks;
}

function hasLost(state: RaftState, hint: LeaderLostHint): boolean {
  return state.lostLeader?.hint.leader === hint.leader && state.lostLeader.hint.term === hint.term;
}

/**
 * Returns true if the response depends on whether the leader's process is still running. In that case, the
 * host can probe the leader before this member responds.
 */
function shouldProbeFirst(state: RaftState, hint: LeaderLostHint | undefined): boolean {
  return (
    hint !== undefined &&
    state.role === "follower" &&
    state.leader === hint.leader &&
    state.currentTerm === hint.term &&
    !hasLost(state, hint)
  );
}

export function handlePreVote(state: RaftState, from: MemberId, request: PreVoteRequest): void {
  if (isSticky(state, from, request.hint) && shouldProbeFirst(state, request.hint)) {
    deferRequest(state, from, request);
    return;
  }
  respondToPreVote(state, from, request);
}

/**
 * Responds to a pre-vote without changing currentTerm, votedFor or the election timer (E12). A rejection
 * carries this member's term. The pre-candidate adopts that term if it is higher than its own (E10).
 */
function respondToPreVote(state: RaftState, from: MemberId, request: PreVoteRequest): void {
  const reason = preVoteRejectionOf(state, from, request);
  const granted = reason === undefined;
  if (granted && request.hint !== undefined && state.lostLeader !== undefined)
    state.lostLeader.skipSlot = true;
  if (granted && shouldWithdraw(state, from, request)) {
    becomeFollower(state, state.currentTerm, undefined, "withdrew for another pre-candidate");
    state.hasWithdrawn = true;
  }
  traceVote(state, "pre-vote", request.nextTerm, from, granted, reason);
  send(state, from, {
    kind: "pre-vote-response",
    term: state.currentTerm,
    nextTerm: request.nextTerm,
    granted,
  });
}

function preVoteRejectionOf(state: RaftState, from: MemberId, request: PreVoteRequest): string | undefined {
  if (request.nextTerm <= state.currentTerm) return "its term is not newer";
  if (!isUpToDate(state.log, request.lastLogIndex, request.lastLogTerm)) return "its log is older";
  if (isSticky(state, from, request.hint)) return "the leader is alive";
  return undefined;
}

export function handlePreVoteResponse(state: RaftState, from: MemberId, response: PreVoteResponse): void {
  if (response.term > state.currentTerm) {
    becomeFollower(state, response.term, undefined, "higher term in a pre-vote response");
    return;
  }
  if (state.role !== "pre-candidate" || response.nextTerm !== state.currentTerm + 1) return;
  state.votes.set(from, response.granted);
  maybeWinPreVote(state);
}

export function handleVote(state: RaftState, from: MemberId, request: VoteRequest): void {
  if (request.term > state.currentTerm && !request.transfer && isSticky(state, from, request.hint)) {
    if (shouldProbeFirst(state, request.hint)) deferRequest(state, from, request);
    else traceVote(state, "vote", request.term, from, false, "the leader is alive");
    return;
  }
  respondToVote(state, from, request);
}

function respondToVote(state: RaftState, from: MemberId, request: VoteRequest): void {
  if (request.term > state.currentTerm) {
    becomeFollower(state, request.term, undefined, "higher term in a vote request");
  }
  const reason = voteRejectionOf(state, from, request);
  const granted = reason === undefined;
  if (granted) {
    state.votedFor = from;
    resetElectionTimer(state);
  }
  traceVote(state, "vote", request.term, from, granted, reason);
  send(state, from, { kind: "vote-response", term: state.currentTerm, granted });
}

/**
 * Returns why this member denies its vote to `from` (Raft §3.4, §3.6.1), or undefined if the vote can be
 * granted.
 */
function voteRejectionOf(state: RaftState, from: MemberId, request: VoteRequest): string | undefined {
  if (request.term < state.currentTerm) return "its term is older";
  if (state.votedFor !== undefined && state.votedFor !== from) return "voted for another";
  if (state.termLeader !== undefined && state.votedFor === undefined) return "the term has a leader";
  if (!isUpToDate(state.log, request.lastLogIndex, request.lastLogTerm)) return "its log is older";
  return undefined;
}

export function handleVoteResponse(state: RaftState, from: MemberId, response: VoteResponse): void {
  if (state.role !== "candidate" || response.term !== state.currentTerm) return;
  state.votes.set(from, response.granted);
  maybeWinVote(state);
}

function deferRequest(state: RaftState, from: MemberId, request: PreVoteRequest | VoteRequest): void {
  state.deferred = state.deferred.filter((waiting) => waiting.from !== from);
  state.deferred.push({ from, request });
  state.outProbe = state.leader;
}

/**
 * Responds to the deferred vote requests. Called once the host has found that the leader's process has
 * exited, or after one tick.
 */
export function respondToDeferred(state: RaftState): void {
  const waiting = state.deferred;
  state.deferred = [];
  for (const { from, request } of waiting) {
    if (request.kind === "pre-vote") respondToPreVote(state, from, request);
    else if (request.term > state.currentTerm && isSticky(state, from, request.hint)) {
      traceVote(state, "vote", request.term, from, false, "the leader is alive");
    } else respondToVote(state, from, request);
  }
}

/**
 * Handles TimeoutNow: campaigns immediately, skipping the pre-vote and bypassing leader stickiness
 * (Raft §3.10, E13). A member whose own disk is stalled remains a follower. Otherwise its delayed vote
 * requests would depose the leader long after the transfer was aborted.
 */
export function handleTimeoutNow(state: RaftState): void {
  if (state.role === "leader" || !mayCampaign(state)) return;
  if (isOwnWriteOlderThan(state, state.config.electionTicks)) return;
  state.campaignHint = undefined;
  becomeCandidate(state, { transfer: true, reason: "the leader hands over" });
}

function traceVote(
  state: RaftState,
  phase: "pre-vote" | "vote",
  term: RaftTerm,
  candidate: MemberId,
  granted: boolean,
  reason: string | undefined,
): void {
  trace(state, { kind: "vote", phase, term, candidate, granted, reason: reason ?? "log is up to date" });
}

/**
 * Breaks the tie between two pre-candidates. If each granted the other's pre-vote and continued, both would vote
 * for themselves, and the split vote would cost another election timeout. So one of them withdraws.
 *
 * Withdrawing is equivalent to losing the pre-vote responses, so it cannot affect safety. Deviates: Raft §3.4
 * relies on randomized timeouts alone, which separate campaigns only if messages are much faster than them.
 *
 * Returns true if this member should withdraw for a rival whose pre-vote it grants. The newer log wins, then the
 * fitter member, then the lower ID.
 */
function shouldWithdraw(state: RaftState, rival: MemberId, request: PreVoteRequest): boolean {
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
