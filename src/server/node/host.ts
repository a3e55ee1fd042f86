/**
 * The environment of a node: clocks, network and event reporting. The server provides a real implementation
 * and the simulator a simulated one.
 */
import type { MemberProblem } from "../../base/member-problems.ts";
import type { Prng } from "../../base/prng.ts";
import type { PeerMessage } from "../../core/codec/message.ts";
import type { Outcome } from "../../core/locks/outcomes.ts";
import type { ClaimChange, MachineState } from "../../core/locks/records.ts";
import type { Settings } from "../../core/locks/settings.ts";
import type { RaftConfig } from "../../core/raft/options.ts";
import type {
  AddressesByMember,
  ChangeResult,
  ConfigurationAt,
  Entry,
  LogBoundary,
  LogIndex,
  MemberId,
  TraceEvent,
} from "../../core/raft/types.ts";
import type { RaftStorage, SnapshotFiles } from "../storage/contract.ts";
import type { Joiner, PeerStatus } from "../transport/contract.ts";
import type { HoldfastNode, ReadReply, Reply } from "./contract.ts";
import type { Disagreement } from "./divergence-check.ts";
import type { StartState } from "./snapshot-loader.ts";
import type { SnapshotMaker } from "./snapshot-maker.ts";
import type { SnapshotEvent } from "./snapshots.ts";

/** An event for logs, metrics and traces. */
export type NodeEvent =
  | TraceEvent
  | SnapshotEvent
  | Disagreement
  | VersionEvent
  | SlowLeaderEvent
  | FenceFloorEvent;

/** A new leader found no time on which a quorum agrees, or has found one since. */
interface FenceFloorEvent {
  readonly kind: "fence-floor-deferred" | "fence-floor-raised";
}

/** The leader that is stepping aside has recently spent `ticks` in slow writes. */
interface SlowLeaderEvent {
  readonly kind: "leader-slow";
  readonly ticks: number;
}

/** The cluster version changed. The lock machine uses the new version for all entries after `index`. */
interface VersionEvent {
  readonly kind: "version";
  readonly version: number;
  readonly index: LogIndex;
}

/**
 * Records request latencies in milliseconds. Renewals are not timed, because they are deliberately delayed
 * for batching.
 */
export interface Timings {
  recordProposal(result: Reply<unknown>["kind"], ms: number): void;
  recordRead(result: ReadReply["kind"], ms: number): void;
}

export interface NodeHost {
  /** Returns monotonic milliseconds. Only differences are meaningful. */
  monotonicMs(): number;
  /** Returns Unix time in milliseconds. No lease depends on it. */
  wallMs(): number;
  /** Returns another member's `wallMs`, or a little less. Undefined without a recent reading. */
  wallMsOf(member: MemberId): number | undefined;
  /** Schedules `turn` to run once, after the events that are currently pending. */
  defer(turn: () => void): void;
  send(to: MemberId, message: PeerMessage): void;
  probe(member: MemberId): void;
  peers(): readonly PeerStatus[];
  /** Returns the nodes that are waiting to join. If this method is absent, there are none. */
  joiners?(): readonly Joiner[];
  /** Returns the problems that only the host can detect, such as an expired certificate. */
  problems?(): readonly MemberProblem[];
  trace(event: NodeEvent): void;
  readonly timings?: Timings;
  /** Called after each entry is applied. The arguments are valid only until the call returns. */
  applied?(
    entry: Entry,
    outcome: Outcome,
    changes: readonly ClaimChange[],
    state: Readonly<MachineState>,
  ): void;
  /**
   * Called after a snapshot from another member replaced the applied state. `last` is the last entry that it
   * covers.
   */
  installed?(last: LogBoundary): void;
  /**
   * Called at startup and whenever one of its arguments changes. `committed` is the applied configuration, or
   * undefined if there is none yet. `newest` is the last configuration in the log, committed or not, which
   * defines the quorum for committing entries.
   */
  reconfigured?(committed: ConfigurationAt | undefined, newest: ConfigurationAt): void;
  /**
   * Runs `input`, the completion handler of a write or read. An invariant violation in the handler must
   * terminate the process.
   */
  guard(input: () => void): void;
  /**
   * Called when a committed configuration removes this member. The process must exit with 72. Until then, the
   * node redirects all requests to another member.
   */
  removed(): void;
  /**
   * Called when this member's state differs from the state that a quorum computed from the same entries. The
   * last trace event has the details. The process must exit with 70. No other method is called afterwards.
   */
  diverged(index: LogIndex): void;
  /** Called on a disk failure. The process must exit with 70. No other method is called afterwards. */
  storageFailed(error: Error): void;
}

export interface NodeOptions {
  readonly name: string;
  readonly raft: RaftConfig;
  /**
   * The voters to use until the log contains a configuration. Empty for a member that joins a running
   * cluster.
   */
  readonly initialMembers: readonly MemberId[];
  readonly prng: Prng;
  readonly storage: RaftStorage;
  /** The snapshots in the same data directory as `storage`. `snapshot-loader.ts` builds `start` from both. */
  readonly snapshotFiles: SnapshotFiles;
  readonly snapshotMaker: SnapshotMaker;
  readonly start: StartState;
  readonly host: NodeHost;
  readonly tickMs: number;
  readonly clusterId: string;
  /**
   * The initial settings. The first leader writes them to the log, and later leaders use the logged values.
   */
  readonly settings: Settings;
  readonly limits: NodeLimits;
  /**
   * The newest lock machine version that this node can apply. Defaults to the newest in this build; upgrade
   * tests override it.
   */
  readonly knownVersion?: number;
}

/** The options that a running node keeps. The initial state must be freed once a snapshot replaces it. */
export type RetainedOptions = Omit<NodeOptions, "start">;

export interface NodeLimits {
  /**
   * The log size at which writes are rejected. Releases, renewals and entries that only advance cluster time
   * may exceed it by 10%.
   */
  readonly logBytes: number;
  /** How many bytes of applied entries stay in memory, at least. At most twice as many do. */
  readonly logCacheBytes: number;
  /** The log growth in bytes that triggers a snapshot. Capped at a quarter of `logBytes`. */
  readonly snapshotEveryBytes: number;
  /** A state of at most this weight is snapshotted from memory. The default is `smallWeightMax`. */
  readonly smallStateWeight?: number;
  /** The least log growth in bytes that triggers an interim snapshot of a small state. */
  readonly interimSnapshotBytes: number;
  /**
   * Number of snapshot bytes per message sent to a member that is fetching a snapshot. At most
   * `snapshotPartBytesMax`.
   */
  readonly snapshotPartBytes: number;
  /** The maximum number of proposals waiting for the next batch. */
  readonly queuedProposals: number;
  /** True if an acquire may wait for the next tick (`hand-offs.ts`), which a stopped test clock never reaches. */
  readonly defersWaiters: boolean;
  /** How many committed entries a follower may leave unapplied until its next tick or request. */
  readonly deferredEntries: number;
  /**
   * The maximum total length of all labels, owners and metadata in the state. Requests that would exceed it
   * are rejected, because every member keeps the whole state in memory.
   */
  readonly textLength: number;
  /** The memory budget of the state. New sessions and claims are rejected once it is reached. */
  readonly stateBytes: number;
}

export interface NodeDriver extends HoldfastNode {
  /** Advances the node by one tick. After a stall, call it only once, not once per missed tick. */
  tick(): void;
  /**
   * Handles a message from a peer that passed the handshake. The handshake rejects nodes of other clusters
   * and removed members. The sender may not be in the local configuration yet, because the entry that adds it
   * can still be in flight (E16).
   */
  message(from: MemberId, message: PeerMessage): void;
  leaderLost(member: MemberId): void;
  /**
   * Starts a membership change to these voters and addresses, provided that the latest configuration is at
   * index `expected`.
   */
  proposeVoters(target: readonly MemberId[], expected: LogIndex, addresses?: AddressesByMember): ChangeResult;
  /** Returns the latest configuration in the log, committed or not. */
  members(): ConfigurationAt;
  /** The leader's ID, if this node knows of one. */
  readonly leader: MemberId | undefined;
  /**
   * Stops the node, after which it sends no further replies. The caller must wait for any in-flight write to
   * finish.
   */
  stop(): void;
}
