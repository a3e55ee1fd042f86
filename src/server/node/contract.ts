/**
 * The interface that a running node exposes to the rest of the process: propose a command, read, watch a
 * claim, inspect the status. The HTTP layer depends only on this file. Every callback runs synchronously
 * inside the node's turn. A callback must not throw, and the records passed to it are valid only until it
 * returns.
 */
import type { MemberProblem } from "../../base/member-problems.ts";
import type { KeepAliveItem, UnstampedCommand } from "../../core/locks/commands.ts";
import type { KeepAliveOutcome, Outcome } from "../../core/locks/outcomes.ts";
import type { Claim, ReadableState } from "../../core/locks/records.ts";
import type { ChangeRejection } from "../../core/raft/types.ts";
import type { FileChunk } from "../storage/contract.ts";
import type { Joiner } from "../transport/contract.ts";
import type { Changes } from "./change-feed.ts";

/** A command without its timestamp, which the node adds. */
export type Proposal = UnstampedCommand;

/** The result of a proposal. */
export type Reply<T> =
  /** The entry was applied at `revision` in this leader's own term, so the outcome is final. */
  | { readonly kind: "applied"; readonly outcome: T; readonly revision: number }
  | NotLeading
  /** Leadership was lost, so the command may or may not take effect. Retry with the same IDs. */
  | { readonly kind: "indeterminate" }
  /**
   * The command did not and will not take effect: replication is behind, the queue or the log is full, or there is
   * no memory for more notes or claims.
   */
  | { readonly kind: "overloaded"; readonly reason: "requests" | "queue" | "log-full" | "notes" | "claims" }
  | QueueTooLong
  /**
   * The command did not take effect, because members could not have received or decoded its log entry.
   * Request validation should have rejected the command.
   */
  | { readonly kind: "unwritable" };

/** This try of an acquire was not proposed, because its wait would time out (`wait-admission.ts`). */
export interface QueueTooLong {
  readonly kind: "queue-too-long";
  readonly expectedMs: number;
  readonly expectedMsMax: number;
}

/** This node is not the leader, so nothing was proposed or read. `leader` is the leader's name, if known. */
export interface NotLeading {
  readonly kind: "not-leader";
  readonly leader: string | undefined;
}

/**
 * The result of a linearizable read. `view` includes everything that was acknowledged before the read began.
 */
export type ReadReply = { readonly kind: "confirmed"; readonly view: View } | NotLeading;

/** A read-only view of the applied state, with the cluster time for computing remaining durations. */
export interface View {
  readonly state: ReadableState;
  /**
   * The current cluster time: the running clock on the leader, and the last applied entry's timestamp on
   * other nodes.
   */
  readonly clusterTimeMs: number;
  readonly revision: number;
}

/** Called when the watched claim is granted or ends, or with `undefined` when this node steps down. */
export type ClaimListener = (claim: Claim | undefined, view: View) => void;

/**
 * Called when a claim of the watched session is granted or ends, or with `undefined` when this node steps
 * down.
 */
export type SessionListener = (view: View | undefined) => void;

/** Blocks the cancellation of the grants that a response shows. */
export interface GrantReservation {
  readonly kind: "reserved";
  /** Must be called exactly once. If the response is sent, its grants are never canceled. */
  settle(isSent: boolean): void;
}

/** A grant that a response shows is being canceled, so the response must not be sent. */
export interface PendingCancellation {
  readonly kind: "canceling";
  /**
   * Calls `resume` once the cancellation is applied or the term has ended. Returns an idempotent function that
   * must be called when the response has been built again, or its request has ended. If `isOverdue`, no new
   * cancellation starts until that call.
   */
  wait(resume: () => void, isOverdue: boolean): () => void;
}

export interface NodeStatus {
  /**
   * Set once this node has been removed from the cluster. A removed node redirects its clients and exits
   * shortly afterwards.
   */
  readonly isRemoved?: boolean;
  /** The names of this node and of the leader, if one is known. */
  readonly name: string;
  readonly leader: string | undefined;
  readonly role: "leader" | "follower" | "candidate";
  readonly term: number;
  readonly clusterId: string | undefined;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /**
   * The number of entries that other members report as committed but this node has not applied. Excludes very
   * recent commits, because a loaded node always lags by a few entries.
   */
  readonly missing: number;
  /** This node's own problems. Empty if it is healthy. */
  readonly problems: readonly MemberProblem[];
  /** The snapshot that this node is fetching instead of entries, if any. */
  readonly fetching: FetchStatus | undefined;
  readonly logBytes: number;
  /**
   * True once the cluster is bootstrapped and its settings are in effect. No command is accepted before that.
   */
  readonly isBootstrapped: boolean;
  /** True if this node is the leader, has committed an entry in its term, and the cluster is bootstrapped. */
  readonly isServing: boolean;
  /**
   * Milliseconds since the last contact with the leader or, on the leader, with a quorum. Undefined before
   * the first contact.
   */
  readonly quietMs: number | undefined;
  /**
   * Milliseconds since the applied state was last known to include every committed entry. Undefined until the
   * node has caught up for the first time.
   */
  readonly stalenessMs: number | undefined;
  /** All members in the latest configuration in this node's log. */
  readonly members: readonly MemberStatus[];
  readonly configuration: {
    /**
     * The index of the configuration entry. A membership change request includes this index, and is rejected
     * if another change came first.
     */
    readonly index: number;
    readonly phase: ChangePhase;
    readonly isCommitted: boolean;
    readonly quorum: number;
  };
  /** The nodes that are connected to this one and waiting to join. */
  readonly joiners: readonly Joiner[];
}

export interface FetchStatus {
  /** The index of the last entry that the snapshot covers. */
  readonly index: number;
  /** The name of the member that is sending the snapshot. */
  readonly from: string;
  readonly bytes: number;
  /** The total size in bytes. Undefined until the first part arrives. */
  readonly total: number | undefined;
}

export interface MemberStatus {
  readonly name: string;
  /** `name@incarnation`. */
  readonly member: string;
  /** A learner receives the log and has no vote yet. */
  readonly role: "leader" | "follower" | "learner";
  /**
   * True if a membership change in progress removes this member. The member keeps its vote until the change
   * completes.
   */
  readonly isLeaving: boolean;
  readonly state: "up" | "down";
  /** The problems that the member reports about itself. */
  readonly problems: readonly MemberProblem[];
  /** How often this node has recently lost contact with the member. */
  readonly lapses?: number;
  /** Known to the leader only. */
  readonly matchIndex: number | undefined;
  /**
   * Number of snapshot bytes that the member has fetched so far, if it needs compacted entries. Known to the
   * leader only.
   */
  readonly fetchedBytes: number | undefined;
  /** The number of unacknowledged appends and the size of their commands. Known to the leader only. */
  readonly inflightAppends: number | undefined;
  readonly inflightBytes: number | undefined;
  /** The smoothed heartbeat round-trip time. Known to the leader only, after the first heartbeat response. */
  readonly roundTripMs: number | undefined;
  readonly lastContactMs: number | undefined;
  /** Another member's package version. Set only while it is connected. */
  readonly release?: string | undefined;
  /** The expiry time of the member's certificate. Set only while the member is connected over TLS. */
  readonly certificateExpiresAt?: Date | undefined;
}

export interface HoldfastNode {
  /** This node's current term. Every HTTP response includes it, so reading it must be cheap. */
  readonly term: number;
  readonly clusterId: string;
  /**
   * True if this node is the leader, the cluster is bootstrapped, and all entries committed in earlier terms
   * are applied, as is a version that was due at that time.
   */
  readonly isServing: boolean;
  /**
   * Returns the `not-leader` result for requests that need the leader, or undefined while this node considers
   * itself the leader.
   */
  notLeading(): NotLeading | undefined;
  /** On a leader, calls `resume` in a later turn, once the node serves or its term has ended. */
  afterTakeover(resume: () => void): void;
  /** Proposes a command. Calls `reply` exactly once. */
  propose(proposal: Proposal, reply: (reply: Reply<Outcome>) => void): void;
  /**
   * Renews one session. Renewals are batched into shared entries, and are rejected only if the log is
   * completely full.
   */
  keepAlive(item: KeepAliveItem, reply: (reply: Reply<KeepAliveOutcome>) => void): void;
  /** Performs a linearizable read. Calls `reply` exactly once. */
  read(reply: (reply: ReadReply) => void): void;
  /** Applies the committed entries that a follower has deferred. Call this before handling a request. */
  applyDeferred(): void;
  /** Returns this node's applied state, which may be stale. */
  staleView(): View;
  /** The recent claim changes that this node has applied. */
  readonly changes: Changes;
  /**
   * Returns the applied state with the leader's running clock, for deciding what to propose next. Returns
   * undefined unless this node is a serving leader.
   */
  leaderView(): View | undefined;
  /**
   * Watches a claim, and treats the claim's client as connected while the watch is active. Returns an
   * idempotent function that stops watching. To avoid missing a change, register the listener inside the
   * callback that reported the claim as waiting.
   */
  watchClaim(claimId: string, listener: ClaimListener): () => void;
  /**
   * Must be called when a request for this session and claim begins. The caller must call the returned
   * function exactly once. If the claim belongs to the session, the client is considered connected until that
   * call.
   */
  trackRequest(sessionId: string, claimId: string): () => void;
  /**
   * Watches all claims of a live session. While the watch is active, the client counts as connected for each
   * of those claims.
   */
  watchSession(sessionId: string, listener: SessionListener): () => void;
  /**
   * Must be called before a response shows the grants with these fencing tokens. Only a leader that has applied
   * all earlier terms knows which grants are being canceled. Any other node returns `not-leader`.
   */
  reserveGrants(fences: readonly number[]): GrantReservation | PendingCancellation | NotLeading;
  /** Returns the fencing tokens whose grants the leader may still cancel, or is canceling. Reserves none. */
  undeliveredAmong(fences: readonly number[]): readonly number[] | NotLeading;
  /**
   * Must be called when a response about this claim is written. The client then counts as connected, and a
   * waiting claim gets a new grace period in which to poll.
   */
  recordResponded(claimId: string): void;
  /**
   * Must be called when a client disconnects before receiving the response to a request for this claim. If
   * the claim has `cancelOnDisconnect` and no other request in flight, this cancels a waiting claim, or
   * releases a grant that no response has shown.
   */
  abandon(claimId: string): void;
  status(): NodeStatus;
  /** Equals `status().configuration.index`, which is too costly to compute for every keepalive. */
  readonly configurationIndex: number;
  /** True if the leader, which may be this node, has reported `cpu-short`. */
  readonly isLeaderShortOfCpu: boolean;
  /** True if this node is serving, and its last time slice has left committed entries unapplied. */
  readonly hasApplyBacklog: boolean;
  /** Starts a leadership transfer to the member named `to`. If `to` is undefined, Raft picks the target. */
  transferLeadership(
    to: string | undefined,
  ):
    | { readonly kind: "started"; readonly target: string }
    | NotLeading
    | { readonly kind: "refused"; readonly reason: string };
  /**
   * Starts a membership change. `expected` is the configuration index that the caller last saw, and defaults
   * to the latest. `isDryRun` computes the result without changing anything.
   */
  changeMembers(
    request: MembershipRequest,
    options: { readonly expected?: number | undefined; readonly isDryRun?: boolean | undefined },
  ): MembershipResult;
  /**
   * Takes a snapshot of the applied state, unless an up-to-date snapshot already exists. Calls `reply` once,
   * possibly synchronously.
   */
  snapshot(reply: (reply: SnapshotReply) => void): void;
  /**
   * Reads part of a snapshot file. Replies with undefined if the snapshot no longer exists or this node is
   * stopping.
   */
  snapshotPart(
    index: number,
    offset: number,
    bytesMax: number,
    reply: (chunk: FileChunk | undefined) => void,
  ): void;
}

/**
 * The result of a snapshot request. `index` is the last entry that the snapshot covers, and `bytes` is its
 * file size.
 */
export type SnapshotReply =
  | { readonly kind: "made"; readonly index: number; readonly bytes: number }
  | { readonly kind: "failed"; readonly why: string };

export type ChangePhase = "at-rest" | "catching-up" | "joint";

/**
 * A membership change requested by an operator. `incarnation` selects the new node if two nodes with the same
 * name are waiting to join. `peer` and `http` override the addresses that the node announces, and must be
 * given together.
 */
export type MembershipRequest =
  | ({ readonly kind: "add"; readonly name: string } & JoinRequest)
  /** The joining node `by` replaces the member `name`. `by` defaults to the same name. */
  | ({ readonly kind: "replace"; readonly name: string; readonly by?: string | undefined } & JoinRequest)
  | { readonly kind: "remove"; readonly name: string };

export interface JoinRequest {
  readonly incarnation?: string | undefined;
  readonly peer?: string | undefined;
  readonly http?: string | undefined;
}

/** The quorum size and fault tolerance of a set of voters. */
export interface QuorumSummary {
  readonly voters: readonly string[];
  /** The number of voters that must be running and able to reach each other. */
  readonly quorum: number;
  /** The number of voters that may be down. */
  readonly mayFail: number;
}

/**
 * Why a membership change cannot be planned:
 * - `unknown`: no member has that name. `names` lists the members.
 * - `not-waiting`: the leader sees no joining node with that name. `names` lists the joining nodes.
 * - `ambiguous`: two joining nodes have that name. `names` lists their IDs.
 * - `name-taken`: a member already has that name, so the joining node can only replace that member. `names`
 *   contains that member's ID.
 */
export type PlanRejection = "unknown" | "not-waiting" | "ambiguous" | "name-taken";

export type MembershipResult =
  | {
      /**
       * `started`: the change is in the log at `index`, and the leader will complete it. `done`: the
       * membership is already as requested, or will be once the change in progress completes.
       */
      readonly kind: "started" | "done" | "dry-run";
      /** The index of the latest configuration. */
      readonly index: number;
      readonly before: QuorumSummary;
      readonly after: QuorumSummary;
    }
  | NotLeading
  | {
      readonly kind: "refused";
      readonly reason: PlanRejection | ChangeRejection;
      readonly names: readonly string[];
    };
