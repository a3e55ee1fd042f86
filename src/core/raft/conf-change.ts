/**
 * Membership changes by joint consensus, one at a time (Raft §4.3). New voters first catch up as learners
 * (§4.2.1). In the joint configuration, every decision then needs separate majorities of the old and the new
 * voters. Finally, the new voters take over. Each step is an entry that must be committed before the next.
 * The log alone determines the next step, so any leader can resume a change.
 *
 *   stable ─request─▶ learners catch up ─all ready─▶ joint ─committed─▶ stable ─committed─▶ notify removed
 *      └──────────────── no new voters ────────────────┘
 *
 * Only a request starts a change: a failed member is never removed automatically (M12).
 */
import {
  createConfiguration,
  encodeConfiguration,
  isAddresses,
  isJoint,
  isListOfIds,
  isReplica,
  isSameAddresses,
  isVoter,
  jointOf,
  learnersOf,
  quorumReached,
  replicasWithout,
  votersMax,
  withTargetVoters,
} from "./configuration.ts";
import { becomeFollower } from "./election.ts";
import { appendOwn, handleReconfigured, proposalCapacity } from "./leadership.ts";
import { lastIndex, lastTime } from "./log.ts";
import { isConfigurationCommitted, newestConfiguration } from "./membership.ts";
import { isReachable, progressOf } from "./progress.ts";
import { isLeading, type LeaderState, type RaftState, resetElectionTimer, send } from "./state.ts";
import { bestTarget } from "./transfer.ts";
import type {
  AddressesByMember,
  ChangeRejection,
  ChangeResult,
  Configuration,
  LogIndex,
  MemberId,
} from "./types.ts";

/**
 * Starts a membership change to `targetVoters`. The request is rejected unless `expected` is the index of the
 * latest configuration, so only one of two concurrent requests can succeed.
 *
 * While learners are still catching up, a new request replaces the pending change, or cancels it if
 * `targetVoters` is the current voter set. `addresses` replaces the known addresses of all members, even if
 * the voters do not change.
 */
export function changeMembers(
  state: RaftState,
  targetVoters: readonly MemberId[],
  expected: LogIndex,
  addresses: AddressesByMember | undefined = state.configuration.addresses,
): ChangeResult {
  if (!isLeading(state)) return { kind: "not-leader", leader: state.leader };
  const reason = changeRejectionOf(state, targetVoters, expected, addresses);
  if (reason !== undefined) return { kind: "refused", reason };
  const { configuration } = state;
  const isCancelled = isSameSet(configuration.voters, targetVoters);
  const next = isCancelled
    ? createConfiguration(configuration.voters, addresses)
    : learnersOf({ ...configuration, wished: targetVoters }).length > 0
      ? withTargetVoters(configuration, targetVoters, addresses)
      : jointOf(configuration, targetVoters, addresses);
  appendConfiguration(state, next);
  return { kind: "accepted", index: lastIndex(state.log), term: state.currentTerm };
}

/**
 * Returns why the leader would reject this change now, or undefined if the change would be accepted. Has no
 * side effects.
 */
export function changeRejectionOf(
  state: RaftState,
  targetVoters: readonly MemberId[],
  expected: LogIndex,
  addresses: AddressesByMember | undefined = state.configuration.addresses,
): ChangeRejection | undefined {
  const { configuration } = state;
  if (targetVoters.length === 0) return "nobody";
  if (!isListOfIds(targetVoters) || (addresses !== undefined && !isAddresses(addresses))) return "no-id";
  if (targetVoters.length > votersMax) return "too-many";
  if (new Set(targetVoters).size !== targetVoters.length) return "twice";
  if (newestConfiguration(state).index !== expected) return "stale";
  if (!isConfigurationCommitted(state) || isJoint(configuration)) return "changing";
  if (!isLeading(state) || !mayChange(state) || proposalCapacity(state) === 0) return "not-ready";
  // A leader that is no longer a voter may only transfer leadership.
  if (!isVoter(configuration, state.config.self)) return "not-ready";
  const currentTarget = configuration.wished.length > 0 ? configuration.wished : configuration.voters;
  if (isSameSet(currentTarget, targetVoters) && isSameAddresses(configuration, addresses)) return "unchanged";
  const isShrinking = learnersOf({ ...configuration, wished: targetVoters }).length === 0;
  if (isShrinking && !canReachQuorum(state, targetVoters)) return "no-quorum";
  return undefined;
}

function isSameSet(a: readonly MemberId[], b: readonly MemberId[]): boolean {
  return a.length === b.length && a.every((member) => b.includes(member));
}

/**
 * Returns true if the leader may append a configuration entry: it has committed an entry in its own term
 * (M1), the latest configuration is committed, and no leadership transfer is in progress. A full log is
 * deliberately not checked here. It blocks new requests but not the later steps of a change, because the
 * uncommitted entries may be unable to commit until the next step is taken.
 */
function mayChange(state: LeaderState): boolean {
  return (
    state.commitIndex >= state.termStartIndex &&
    isConfigurationCommitted(state) &&
    state.leading.transfer === undefined
  );
}

/**
 * Returns true if a majority of `voters` has acknowledged a message sent within the last election timeout
 * (M9).
 */
function canReachQuorum(state: LeaderState, voters: readonly MemberId[]): boolean {
  const { ticks, config } = state;
  const sent = quorumReached(createConfiguration(voters), (voter) =>
    voter === config.self ? ticks : (state.leading.progress.get(voter)?.ackedSentTick ?? -1),
  );
  return sent >= 0 && ticks - sent < config.electionTicks;
}

function appendConfiguration(state: LeaderState, configuration: Configuration): void {
  const before = replicasWithout(state.configuration, state.config.self);
  // Like the no-op that starts a term, a configuration entry repeats the previous entry's cluster time.
  appendOwn(state, {
    time: lastTime(state.log),
    kind: "configuration",
    data: encodeConfiguration(configuration),
  });
  const { departing, progress } = state.leading;
  for (const member of before) if (!isReplica(configuration, member)) departing.set(member, state.ticks);
  for (const member of departing.keys()) {
    if (!isReplica(configuration, member)) continue;
    // Discard the old progress record of a re-added member. Its process may have stopped since the removal,
    // so it must not count as reachable.
    departing.delete(member);
    progress.delete(member);
  }
  handleReconfigured(state);
}

/**
 * Takes the next step of a membership change once that step's precondition is met. Called on the leader
 * whenever the host is about to collect output.
 */
export function maybeAdvanceChange(state: LeaderState): void {
  const { configuration } = state;
  const isStable = !isJoint(configuration) && configuration.wished.length === 0;
  if (isStable && isVoter(configuration, state.config.self)) return;
  if (isStable) return maybeStepDownIfRemoved(state);
  trackCatchUp(state);
  if (!mayChange(state)) return;
  if (isJoint(configuration)) {
    appendConfiguration(state, createConfiguration(configuration.voters, configuration.addresses));
  } else {
    const isReady = learnersOf(configuration).every((learner) => progressOf(state, learner).isCaughtUp);
    if (isReady && canReachQuorum(state, configuration.wished))
      appendConfiguration(state, jointOf(configuration, configuration.wished, configuration.addresses));
  }
}

/**
 * Tracks the learners' catch-up rounds (Raft §4.2.1). Each round replicates the entries that were in the log
 * when the round began. A learner may be promoted once it finishes a round within one election timeout,
 * because it is then unlikely to delay commits for longer than an election would (M8).
 */
function trackCatchUp(state: LeaderState): void {
  const { ticks, config } = state;
  for (const learner of learnersOf(state.configuration)) {
    const progress = progressOf(state, learner);
    const { catchUp, matchIndex } = progress;
    // The leader can itself be a learner if it was elected under an older configuration (Raft §4.2.2).
    const isPresent = learner === config.self || isReachable(state, progress);
    const isInTime = isPresent && catchUp !== undefined && ticks - catchUp.sinceTick <= config.electionTicks;
    if (!isInTime) progress.isCaughtUp = false;
    if (catchUp !== undefined && matchIndex < catchUp.target) continue;
    progress.isCaughtUp = isInTime;
    progress.catchUp = { target: lastIndex(state.log), sinceTick: ticks };
  }
}

/**
 * Steps down once a committed configuration excludes this leader. Sends TimeoutNow to the most up-to-date
 * voter, unless a leadership transfer has already sent that message.
 */
function maybeStepDownIfRemoved(state: LeaderState): void {
  const { currentTerm, leading } = state;
  if (!isConfigurationCommitted(state)) return;
  const target = leading.transfer?.sent === true ? undefined : bestTarget(state);
  if (target !== undefined) send(state, target, { kind: "timeout-now", term: currentTerm });
  becomeFollower(state, currentTerm, undefined, "removed from the configuration");
  resetElectionTimer(state);
}

/**
 * Stops replicating to removed members. Called on every tick. A removed member keeps receiving the log for at
 * least one election timeout, and after that until it is unreachable or has received the committed entry that
 * removed it. A member that was unreachable learns of its removal from its peers when it reconnects.
 */
export function dropDeparted(state: LeaderState): void {
  const { index } = newestConfiguration(state);
  for (const [member, sinceTick] of state.leading.departing) {
    const progress = progressOf(state, member);
    const isNotified = progress.matchIndex >= index && isConfigurationCommitted(state);
    const isRecent = state.ticks - sinceTick <= state.config.electionTicks;
    if (isRecent || (isReachable(state, progress) && !isNotified)) continue;
    state.leading.departing.delete(member);
    state.leading.progress.delete(member);
  }
}
