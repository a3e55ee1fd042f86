/** Read-only status of a member, for its host. */
import { lastIndex } from "./log.ts";
import { newestConfiguration } from "./membership.ts";
import type { RaftState } from "./state.ts";
import type { ConfigurationAt, LogIndex, MemberId, RaftTerm, Role } from "./types.ts";

/** A member's Raft status. */
export interface RaftStatus {
  readonly role: Role;
  readonly currentTerm: RaftTerm;
  readonly votedFor: MemberId | undefined;
  readonly leader: MemberId | undefined;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  /** Index of the last compacted entry, or 0 if nothing has been compacted. */
  readonly boundaryIndex: LogIndex;
  /** Last included index of the latest snapshot, or 0 if there is none. */
  readonly snapshotIndex: LogIndex;
  /** The configuration in effect, whether or not it is committed. */
  readonly configuration: ConfigurationAt;
}

export interface FollowerStatus {
  readonly member: MemberId;
  readonly matchIndex: LogIndex;
  /** Ticks since the follower last responded, or undefined if it has not responded in this term. */
  readonly silentTicks: number | undefined;
  /** For a learner: true if it replicates new entries within one election timeout. */
  readonly isCaughtUp: boolean;
  /**
   * Bytes of the offered snapshot that the follower has received. Undefined unless the follower is in
   * snapshot mode.
   */
  readonly fetchedBytes: number | undefined;
  /** Number of unacknowledged non-empty appends, and the size of their data. */
  readonly inflightAppends: number;
  readonly inflightBytes: number;
}

export function statusOf(state: RaftState): RaftStatus {
  const { role, currentTerm, votedFor, commitIndex, durableIndex, log } = state;
  return {
    role,
    currentTerm,
    votedFor,
    leader: knownLeader(state),
    commitIndex,
    lastIndex: lastIndex(log),
    durableIndex,
    boundaryIndex: log.boundary.index,
    snapshotIndex: state.snapshot?.index ?? 0,
    configuration: newestConfiguration(state),
  };
}

/**
 * Returns the leader to send requests to, or undefined if the leader is unknown or its process is known to
 * have exited.
 */
export function knownLeader({ leader, lostLeader }: RaftState): MemberId | undefined {
  return lostLeader === undefined ? leader : undefined;
}

/** Returns the leader's view of the other members, or an empty list if this member is not the leader. */
export function followersOf({ leading, ticks, config }: RaftState): readonly FollowerStatus[] {
  if (leading === undefined) return [];
  return [...leading.progress]
    .filter(([member]) => member !== config.self)
    .map(([member, progress]) => ({
      member,
      matchIndex: progress.matchIndex,
      isCaughtUp: progress.isCaughtUp,
      fetchedBytes: progress.mode === "snapshot" ? progress.fetchedBytes : undefined,
      silentTicks: progress.heardTick < 0 ? undefined : ticks - progress.heardTick,
      inflightAppends: progress.inflight.length,
      inflightBytes: progress.inflightBytes,
    }));
}
