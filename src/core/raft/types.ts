/**
 * Types of the Raft core: log entries, peer messages, output for the host, and trace events. The names follow
 * the papers (Raft Fig. 3.1).
 */

/**
 * Election term. Starts at 0, and each election increments it. Every number in this folder is a safe integer.
 */
export type RaftTerm = number;
/** Log index, starting at 1. 0 means "before the first entry". */
export type LogIndex = number;
/** `name@incarnation`. A node that loses its data and returns under its old name is a different member. */
export type MemberId = string;

/**
 * A log entry. `time` is the cluster time in milliseconds, never less than the previous entry's. `chain` is a
 * hash of this entry and the previous chain hash, so equal chain hashes imply equal log prefixes.
 */
export interface Entry {
  readonly index: LogIndex;
  readonly term: RaftTerm;
  readonly time: number;
  /**
   * `noop`: the empty entry that a leader appends at the start of its term. `command`: opaque bytes for the
   * state machine. `configuration`: the membership from this entry on (`configuration.ts`), which the state
   * machine ignores.
   */
  readonly kind: EntryKind;
  readonly data: Uint8Array;
  readonly chain: number;
}

/**
 * An entry without its data, as retained after compaction. Index 0 in term 0 means "before the first entry".
 */
export interface LogBoundary {
  readonly index: LogIndex;
  readonly term: RaftTerm;
  readonly time: number;
  readonly chain: number;
}

export type EntryKind = "noop" | "command" | "configuration";

/**
 * currentTerm and votedFor. Both must be durable before the member sends a message in that term (Raft §3.8).
 */
export interface HardState {
  readonly currentTerm: RaftTerm;
  readonly votedFor: MemberId | undefined;
}

/**
 * A cluster configuration (Raft §4.3). Only `configuration.ts` creates and interprets it. The lists are
 * sorted.
 */
export interface Configuration {
  readonly voters: readonly MemberId[];
  /** The old voters in a joint configuration, and otherwise empty. */
  readonly outgoing: readonly MemberId[];
  /** The target voters while some of them are still catching up as learners, and otherwise empty. */
  readonly wished: readonly MemberId[];
  /**
   * The members' addresses, if a membership change provided any. The core stores them but never uses them.
   */
  readonly addresses?: AddressesByMember | undefined;
}

/** Addresses by member ID. A member's address can change, but its ID cannot. */
export type AddressesByMember = Readonly<Record<MemberId, MemberAddresses>>;

/** A member's peer and client addresses, each a `host:port` string of 1 to 300 characters. */
export interface MemberAddresses {
  readonly peer: string;
  readonly http: string;
}

/** A configuration and the index of its log entry. Index 0 denotes the initial configuration. */
export interface ConfigurationAt {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/** `leader-lost`: the leader's process has exited. `leader-silent`: its messages are overdue. */
export type LeaderLossCause = "leader-lost" | "leader-silent";

/**
 * Reports that `leader`, which led `term`, has exited or is silent. A voter that has lost the same leader
 * grants its vote without waiting for an election timeout (`leader-lost.ts`).
 */
export interface LeaderLostHint {
  readonly leader: MemberId;
  readonly term: RaftTerm;
}

/**
 * The leader attaches these fields to every message, and the follower echoes them in its response. `round`
 * increases within a term. A response confirms all read rounds up to and including the echoed round.
 * `sentTick` is the leader's tick when it sent the message (used for check-quorum).
 */
export interface Echo {
  readonly round: number;
  readonly sentTick: number;
}

export type Message =
  | PreVoteRequest
  | PreVoteResponse
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | SnapshotOffer
  | Heartbeat
  | HeartbeatResponse
  | TermOver
  | TimeoutNow;

/**
 * Pre-vote request: would the receiver vote for the sender in `nextTerm`? Does not change the receiver's
 * state (Raft §9.6).
 */
export interface PreVoteRequest {
  readonly kind: "pre-vote";
  /** The sender's current term. */
  readonly term: RaftTerm;
  /** The term in which the sender would campaign. */
  readonly nextTerm: RaftTerm;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: RaftTerm;
  readonly hint: LeaderLostHint | undefined;
}

export interface PreVoteResponse {
  readonly kind: "pre-vote-response";
  /**
   * The responder's current term. The pre-candidate adopts this term if it is higher than its own (etcd
   * #8243).
   */
  readonly term: RaftTerm;
  readonly nextTerm: RaftTerm;
  readonly granted: boolean;
}

/** RequestVote (Raft §3.4). */
export interface VoteRequest {
  readonly kind: "vote";
  readonly term: RaftTerm;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: RaftTerm;
  /**
   * True if a leadership transfer triggered this election. Voters then grant their votes even if they have
   * recently heard from the leader (Raft §3.10).
   */
  readonly transfer: boolean;
  readonly hint: LeaderLostHint | undefined;
}

export interface VoteResponse {
  readonly kind: "vote-response";
  readonly term: RaftTerm;
  readonly granted: boolean;
}

/** AppendEntries (Raft §3.5). `entries` is contiguous, starts at prevLogIndex + 1, and may be empty. */
export interface AppendRequest {
  readonly kind: "append";
  readonly term: RaftTerm;
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: RaftTerm;
  readonly prevLogChain: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: LogIndex;
  readonly echo: Echo;
}

export interface AppendResponse {
  readonly kind: "append-response";
  readonly term: RaftTerm;
  readonly result:
    | { readonly kind: "matched"; readonly matchIndex: LogIndex }
    /**
     * The follower has no entry at `prevLogIndex` whose term matches `prevLogTerm`. The logs can match only
     * at or below `hintIndex`.
     */
    | {
        readonly kind: "mismatch";
        readonly prevLogIndex: LogIndex;
        readonly hintIndex: LogIndex;
        readonly hintTerm: RaftTerm;
      };
  readonly echo: Echo;
}

/**
 * Offers a snapshot up to `last`. Sent instead of a heartbeat when the follower needs compacted entries.
 * Deviates from Raft §5.1: the hosts transfer the bytes, and the core never sees them. A follower that is
 * fetching the snapshot replies with a heartbeat response. A follower that no longer needs the snapshot
 * replies with an append response.
 */
export interface SnapshotOffer {
  readonly kind: "snapshot-offer";
  readonly term: RaftTerm;
  readonly last: LogBoundary;
  readonly echo: Echo;
}

/** Resets the follower's election timer, carries the commit index, and confirms read rounds. */
export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly term: RaftTerm;
  /** Never exceeds this follower's matchIndex. */
  readonly leaderCommit: LogIndex;
  readonly echo: Echo;
  /**
   * The leader's commitIndex, present only if it exceeds `leaderCommit`. The follower must not commit up to
   * it (L13). It tells the follower's host that this member is behind.
   */
  readonly uncappedCommit?: LogIndex | undefined;
}

export interface HeartbeatResponse {
  readonly kind: "heartbeat-response";
  readonly term: RaftTerm;
  readonly echo: Echo;
}

/**
 * Notifies a stale leader of a higher term. Unlike other responses, it does not echo the request's round and
 * tick (R2), because the receiver may have become the leader of a newer term, and would count the echo as an
 * acknowledgment in that term.
 */
interface TermOver {
  readonly kind: "term-over";
  readonly term: RaftTerm;
}

/** TimeoutNow: the leader is transferring leadership, and the receiver campaigns immediately (Raft §3.10). */
interface TimeoutNow {
  readonly kind: "timeout-now";
  readonly term: RaftTerm;
}

export interface Envelope {
  readonly to: MemberId;
  readonly message: Message;
}

/**
 * One durable write. The host persists the whole job in a single synced write, and then calls
 * `writeDone(jobId)`. The order is: truncation, entries, snapshot, hard state. At most one job is in flight.
 */
export interface WriteJob {
  readonly jobId: number;
  /** Present if currentTerm or votedFor changed. */
  readonly hardState: HardState | undefined;
  /** Entries at and above this index are deleted first. */
  readonly truncateFrom: LogIndex | undefined;
  readonly entries: readonly Entry[];
  /** Present if a snapshot was taken or installed. */
  readonly snapshot: SnapshotStep | undefined;
  /**
   * Messages that depend on the state written by this job. Send them only once the write is durable
   * (Raft §3.8).
   */
  readonly thenSend: readonly Envelope[];
}

/**
 * A log compaction: discard the entries up to `boundary`, because a snapshot covers all entries up to `last`.
 * That snapshot is already durable.
 */
export interface SnapshotStep {
  readonly boundary: LogBoundary;
  readonly last: LogBoundary;
  /** True if the snapshot came from another member. All entries on disk are then deleted first (S1). */
  readonly isInstalled: boolean;
}

/**
 * Work for the host, in this order: send the messages in `send`, start `write`, perform `install`, apply
 * `committed`, serve `reads`.
 */
export interface RaftOutput {
  /** Messages that depend only on durable state and can be sent immediately. */
  readonly send: readonly Envelope[];
  readonly write: WriteJob | undefined;
  /**
   * The host must start fetching snapshot `last` from member `from`, unless that fetch is already in
   * progress. Once the snapshot is durable, the host must call `snapshotFetched`.
   */
  readonly fetch: { readonly from: MemberId; readonly last: LogBoundary } | undefined;
  /**
   * Evicted entries that followers need. The host must read them from storage and call `entriesLoaded`. Each is
   * repeated in every output until then.
   */
  readonly load: readonly EntryLoad[];
  /**
   * Replace the state machine's state with this fetched snapshot. Drop any committed entries that are not yet
   * applied, because the snapshot includes them.
   */
  readonly install: LogBoundary | undefined;
  /**
   * Newly committed entries in log order, each returned once. Omits those of `RaftStart.headers`, which the host
   * reads from storage.
   */
  readonly committed: readonly Entry[];
  /** Reads that can be served once the state machine has applied `index`. */
  readonly reads: readonly ReadReady[];
  /** Reads that will never be confirmed, because this member is no longer the leader. */
  readonly readsDropped: readonly number[];
  /**
   * The host must immediately check whether this leader's process has exited. If so, the host must call
   * `leaderLost`.
   */
  readonly probe: MemberId | undefined;
  readonly trace: readonly TraceEvent[];
}

/** A request for the entries from `from` to `to`, or as many as fit in `bytesMax` bytes, but at least one. */
export interface EntryLoad {
  readonly follower: MemberId;
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

export interface ReadReady {
  readonly readId: number;
  readonly index: LogIndex;
}

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** Events for logs, the simulator and transcripts. */
export type TraceEvent =
  | {
      readonly kind: "role";
      readonly role: Role;
      readonly term: RaftTerm;
      readonly leader: MemberId | undefined;
      readonly reason: string;
    }
  | {
      readonly kind: "campaign";
      readonly phase: "pre-vote" | "vote";
      readonly term: RaftTerm;
      readonly reason: string;
    }
  | {
      readonly kind: "vote";
      readonly phase: "pre-vote" | "vote";
      readonly term: RaftTerm;
      readonly candidate: MemberId;
      readonly granted: boolean;
      readonly reason: string;
    }
  | { readonly kind: "append"; readonly from: LogIndex; readonly to: LogIndex; readonly term: RaftTerm }
  | { readonly kind: "truncate"; readonly from: LogIndex; readonly to: LogIndex }
  | { readonly kind: "mismatch"; readonly member: MemberId; readonly next: LogIndex }
  | { readonly kind: "commit"; readonly index: LogIndex; readonly term: RaftTerm }
  /** The log now starts after `boundary`, and the latest snapshot includes everything up to `snapshot`. */
  | { readonly kind: "compact"; readonly boundary: LogIndex; readonly snapshot: LogIndex }
  /** The follower needs compacted entries, so it is offered the snapshot. */
  | { readonly kind: "offer"; readonly member: MemberId; readonly snapshot: LogIndex }
  | { readonly kind: "install"; readonly snapshot: LogIndex; readonly lost: LogIndex }
  /**
   * A different configuration took effect: a new one was appended, the latest one was truncated, or a
   * snapshot was installed.
   */
  | ({ readonly kind: "configuration"; readonly index: LogIndex } & Configuration)
  | { readonly kind: "transfer"; readonly target: MemberId; readonly result: "started" | "sent" | "aborted" }
  /** The leader has started a transfer, because `target` is fitter to lead. */
  | { readonly kind: "leader-unfit"; readonly target: MemberId }
  | { readonly kind: LeaderLossCause; readonly leader: MemberId; readonly term: RaftTerm };

/** The result of a membership change request (`conf-change.ts`). */
export type ChangeResult =
  /**
   * The entry at `index` starts the change. Whichever member is the leader takes the remaining steps
   * automatically.
   */
  | { readonly kind: "accepted"; readonly index: LogIndex; readonly term: RaftTerm }
  | { readonly kind: "not-leader"; readonly leader: MemberId | undefined }
  | { readonly kind: "refused"; readonly reason: ChangeRejection };

/**
 * Why a membership change was rejected:
 * - `stale`: the latest configuration is not the one that the caller expected.
 * - `changing`: the latest configuration is joint or not yet committed.
 * - `not-ready`: the leader has not yet committed an entry in its term, is transferring leadership, has too
 *   many uncommitted entries, or is itself being removed.
 * - `unchanged`: the members and their addresses are already as requested.
 * - `no-quorum`: the responding members do not form a majority of the requested voters.
 * - `too-many`: the list is too long.
 * - `no-id`: the list contains an invalid ID or address.
 * - `nobody`: the list is empty.
 * - `twice`: the list contains a duplicate.
 */
export type ChangeRejection =
  | "stale"
  | "changing"
  | "not-ready"
  | "unchanged"
  | "no-quorum"
  | "too-many"
  | "no-id"
  | "nobody"
  | "twice";

export type ProposeResult =
  | { readonly kind: "accepted"; readonly index: LogIndex; readonly term: RaftTerm }
  | { readonly kind: "not-leader"; readonly leader: MemberId | undefined }
  /** A leadership transfer is in progress. The next leader will accept proposals. */
  | { readonly kind: "transferring" }
  /** Too many bytes or entries are uncommitted. Nothing was appended. */
  | { readonly kind: "overloaded" };
