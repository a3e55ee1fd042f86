/** Options for the Raft core. Time is measured in ticks; the host chooses the tick length. */
import { assert, assertInteger } from "../../base/assert.ts";
import type { LogIndex, MemberId } from "./types.ts";

export interface RaftConfig {
  readonly self: MemberId;
  /**
   * Index of the configuration entry that added `self`, or 0 for an initial member. Older configurations do
   * not prove that this node was a member even if they list it, because they may belong to a change that was
   * cancelled before the node learned of it.
   */
  readonly since: LogIndex;
  /** Minimum election timeout. Each member picks a random timeout in [electionTicks, 2 × electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Whether followers suspect a silent leader before the election timeout (`silence.ts`). */
  readonly suspectsEarly: boolean;
  /** Maximum bytes of entry data in one append. At least one entry is always sent, regardless of its size. */
  readonly appendBytesMax: number;
  /** Maximum number of unacknowledged non-empty appends per follower. */
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Limits on uncommitted entries and bytes, beyond which proposals are rejected. */
  readonly uncommittedEntriesMax: number;
  readonly uncommittedBytesMax: number;
  /**
   * Whether to also trace every append and commit, for the simulator and transcripts. All other events are
   * always traced.
   */
  readonly traceReplication: boolean;
}

export const defaultRaftConfig: Omit<RaftConfig, "self"> = {
  since: 0,
  electionTicks: 15,
  heartbeatTicks: 2,
  suspectsEarly: true,
  // A follower acknowledges only whole appends, and a leader without progress steps down.
  appendBytesMax: 128 * 1024,
  inflightMessagesMax: 64,
  inflightBytesMax: 8 * 1024 * 1024,
  uncommittedEntriesMax: 100_000,
  uncommittedBytesMax: 64 * 1024 * 1024,
  traceReplication: false,
};

/**
 * Returns the heartbeat interval of an idle leader. Heartbeats are most of an idle cluster's work, so this is
 * twice the normal interval, provided that three heartbeats still fit in an election timeout.
 */
export function idleHeartbeatTicks({ heartbeatTicks, electionTicks }: RaftConfig): number {
  const ticks = 2 * heartbeatTicks;
  return 3 * ticks <= electionTicks ? ticks : heartbeatTicks;
}

/** Throws if the options are invalid or inconsistent. */
export function checkRaftConfig(config: RaftConfig): void {
  assert(config.self.length > 0, "self must not be empty");
  assertInteger(config.since, "since", 0);
  assertInteger(config.heartbeatTicks, "heartbeatTicks", 1);
  assertInteger(config.electionTicks, "electionTicks", 1);
  // One lost heartbeat must not cause an election.
  assert(
    config.electionTicks > 2 * config.heartbeatTicks,
    "electionTicks must exceed two heartbeat intervals",
  );
  assertInteger(config.appendBytesMax, "appendBytesMax", 1);
  assertInteger(config.inflightMessagesMax, "inflightMessagesMax", 1);
  assertInteger(config.inflightBytesMax, "inflightBytesMax", 1);
  assertInteger(config.uncommittedEntriesMax, "uncommittedEntriesMax", 1);
  assertInteger(config.uncommittedBytesMax, "uncommittedBytesMax", 1);
}
