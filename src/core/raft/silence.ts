/**
 * A follower's failure detector for a silent leader. A dead machine or a cut cable refuses no connection, so
 * the host has no evidence to report. Instead, the follower compares the silence with the gaps between the
 * leader's earlier messages. `leader-lost.ts` acts on the suspicion.
 *
 * A wrong suspicion can cost an election, but never safety. All durations are in ticks, so a pause of the
 * follower's own process does not count as silence.
 */
import { lastIndex } from "./log.ts";
import { idleHeartbeatTicks } from "./options.ts";
import type { RaftState } from "./state.ts";
import type { AppendRequest, Heartbeat, SnapshotOffer } from "./types.ts";

/** A leader is suspected after this many heartbeat intervals without a message. */
const missedHeartbeats = 3;
/** `longestGapTicks` decreases by one after this many election timeouts, which is 30 s by default. */
const decayTimeouts = 40;

/** Records a message from the leader. Must be called before the message changes any other state. */
export function noteLeaderMessage(
  state: RaftState,
  message: AppendRequest | Heartbeat | SnapshotOffer,
): void {
  const { config, silence } = state;
  if (silence.expectedGapTicks > 0) {
    // After a failover, all clients reconnect at once, and may stall the new leader more than they ever
    // stalled the old one.
    const isNewLeader = message.term > state.currentTerm || state.termLeader === undefined;
    const gapTicks = isNewLeader ? config.electionTicks : state.ticks - state.heardLeaderTick;
    // The two members' ticks are out of phase, so a punctual message can appear one tick late.
    if (isNewLeader || gapTicks > silence.expectedGapTicks + 1) noteLongGap(state, gapTicks);
  }
  // The leader switches to the idle interval only after a heartbeat that commits its whole log.
  const isBusy =
    message.kind === "append" ||
    (message.kind === "heartbeat" && message.leaderCommit < lastIndex(state.log));
  silence.expectedGapTicks = isBusy ? config.heartbeatTicks : idleHeartbeatTicks(config);
}

function noteLongGap(state: RaftState, gapTicks: number): void {
  // Longer gaps need not be distinguished, because the election timeout takes over.
  const ticks = Math.min(gapTicks, Math.ceil(state.config.electionTicks / 2));
  if (ticks < longestGapTicks(state)) return;
  state.silence.longGapTicks = ticks;
  state.silence.longGapAtTick = state.ticks;
}

/** Returns the longest gap of the last few minutes. */
function longestGapTicks({ silence, ticks, config }: RaftState): number {
  const decay = Math.floor((ticks - silence.longGapAtTick) / (decayTimeouts * config.electionTicks));
  return silence.longGapTicks - decay;
}

/**
 * Returns true if the leader has missed three heartbeats, and has been silent for twice its longest recent
 * gap. Returns false once the election timeout could have elapsed, because a suspicion then gains nothing.
 */
export function isLeaderSilent(state: RaftState): boolean {
  const { config, silence } = state;
  const silentTicks = state.ticks - state.heardLeaderTick;
  if (!config.suspectsEarly || silentTicks >= config.electionTicks) return false;
  return silentTicks >= Math.max(missedHeartbeats * silence.expectedGapTicks, 2 * longestGapTicks(state));
}
