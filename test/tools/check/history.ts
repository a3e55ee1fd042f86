/**
 * A history records the clients' requests, their responses, and the intervals in which they considered their
 * holds valid. All checkers in this directory read this format, for both simulated and real runs. Apart from
 * shared clock timestamps, a history contains only what a client could know. This file contains only types.
 *
 * All times are milliseconds on the shared clock: true time in simulation, the host's monotonic clock for
 * real processes.
 */

export type Mode = "exclusive" | "shared" | "permits";

/** One resource of a claim. Invariant: `permits` is 1 unless the mode is `permits`. */
export interface ClaimTarget {
  readonly name: string;
  readonly mode: Mode;
  readonly permits: number;
}

/** Fields common to all operations. Retries with the same IDs count as one operation. */
interface OperationBase {
  /** Unique within a history, and increasing with `sentAt`. */
  readonly id: number;
  readonly client: string;
  /** When the first attempt was sent. */
  readonly sentAt: number;
  /**
   * When the final response arrived. If undefined, no response arrived, and the operation may or may not have
   * taken effect.
   */
  readonly respondedAt: number | undefined;
  /**
   * The response's `Holdfast-Revision`, a log index. A write took effect at or before this entry, and a read
   * shows the state right after this entry. Undefined if there was no response.
   */
  readonly revision: number | undefined;
}

/**
 * Reports that the session has ended, with the reason and revision. `unknown` is a 404: the server has no
 * record of the session.
 */
export interface SessionEndedResult {
  readonly kind: "gone";
  readonly reason: "expired" | "closed" | "killed" | "unknown";
  readonly endRevision: number | undefined;
}

/** An error response that creates no claim and changes nothing. */
export interface Denied {
  readonly kind: "denied";
  readonly code: string;
}

export interface Open extends OperationBase {
  readonly kind: "open";
  readonly sessionId: string;
  /** The requested TTL. The server may raise it. */
  readonly ttlMs: number;
  readonly response:
    | { readonly kind: "live"; readonly sessionRef: string; readonly ttlMs: number; readonly leaseMs: number }
    | SessionEndedResult
    | Denied
    | undefined;
}

export interface KeepAlive extends OperationBase {
  readonly kind: "keepalive";
  readonly sessionId: string;
  readonly seen: number | undefined;
  readonly response:
    | {
        readonly kind: "renewed";
        readonly ttlMs: number;
        readonly leaseMs: number;
        /** All ended holds, except those acknowledged through `seen`. */
        readonly ended: readonly {
          readonly claimId: string;
          readonly reason: string;
          readonly revision: number;
        }[];
      }
    | SessionEndedResult
    | Denied
    | undefined;
}

/** A client closes its own session. */
export interface Close extends OperationBase {
  readonly kind: "close";
  readonly sessionId: string;
  readonly response:
    | { readonly kind: "closed"; readonly endRevision: number }
    | SessionEndedResult
    | Denied
    | undefined;
}

/** An operator or another client kills a session. */
export interface Kill extends OperationBase {
  readonly kind: "kill";
  readonly sessionRef: string;
  readonly response:
    | { readonly kind: "killed"; readonly endRevision: number }
    | SessionEndedResult
    | Denied
    | undefined;
}

/** The state of a claim in a response. */
export type ObservedClaim =
  | {
      readonly kind: "held";
      readonly fence: number;
      /** The revision of the grant or of the last shrink. */
      readonly claimRevision: number;
      readonly permits: number;
    }
  | { readonly kind: "waiting" }
  /** `fence` is set if the claim was ever held. */
  | {
      readonly kind: "ended";
      readonly reason: string;
      readonly fence: number | undefined;
      readonly claimRevision: number;
    };

/**
 * A client may reuse a claim ID after the first acquire got its response. The second acquire is then a
 * separate operation and must return the same claim.
 */
export interface Acquire extends OperationBase {
  readonly kind: "acquire";
  readonly sessionId: string;
  readonly claimId: string;
  readonly requested: ClaimTarget;
  /** Additional resources with different names, granted atomically with the first resource. Never empty. */
  readonly also?: readonly ClaimTarget[];
  /** The semaphore's capacity, if the request specifies one. */
  readonly capacity: number | undefined;
  readonly waitMs: number;
  readonly maxHoldMs: number | undefined;
  readonly owner: string | undefined;
  /** When the first "waiting" response arrived. The claim was queued by then. */
  readonly queuedAt: number | undefined;
  /**
   * The earliest time at which the client disconnected or stopped polling. From then on, the server may
   * cancel the claim. Undefined if the client did neither, or asked to keep the claim queued.
   */
  readonly leftAt: number | undefined;
  readonly response:
    | ObservedClaim
    /**
     * A 423, either immediate (`locked`) or after waiting (`wait-timeout`). `blockedBy` lists the blocking
     * claim IDs.
     */
    | {
        readonly kind: "refused";
        readonly code: "locked" | "wait-timeout";
        readonly reason: string;
        readonly blockedBy: readonly string[];
        /** For a multi-lock claim, the resource that was unavailable, if the response names it. */
        readonly name?: string | undefined;
      }
    | SessionEndedResult
    | Denied
    | undefined;
}

export interface Release extends OperationBase {
  readonly kind: "release";
  readonly sessionId: string;
  readonly claimId: string;
  /** `ended` includes the end reason, such as `released` or `cancelled`. `lost` is a 409 `claim-lost`. */
  readonly response:
    | { readonly kind: "ended"; readonly reason: string; readonly claimRevision: number }
    | { readonly kind: "lost"; readonly reason: string; readonly claimRevision: number }
    | SessionEndedResult
    | Denied
    | undefined;
}

export interface Shrink extends OperationBase {
  readonly kind: "shrink";
  readonly sessionId: string;
  readonly claimId: string;
  /** The number of permits to keep. */
  readonly permits: number;
  readonly response: ObservedClaim | SessionEndedResult | Denied | undefined;
}

/** A GET request for a claim. */
export interface GetClaimOperation extends OperationBase {
  readonly kind: "look-claim";
  readonly claimId: string;
  readonly response: ObservedClaim | Denied | undefined;
}

/** A linearizable GET of a lock or semaphore. `holders` is complete; `queue` lists only the first waiters. */
export interface GetResourceOperation extends OperationBase {
  readonly kind: "look-name";
  readonly name: string;
  readonly response:
    | {
        readonly kind: "shown";
        readonly state: string;
        readonly holders: readonly {
          readonly claimId: string;
          readonly fence: number;
          readonly permits: number;
        }[];
        readonly queue: readonly string[];
        readonly capacity: number | undefined;
      }
    | Denied
    | undefined;
}

/** A sequencer check for a claim on a resource. */
export interface Check extends OperationBase {
  readonly kind: "check";
  readonly claimId: string;
  readonly name: string;
  readonly fence: number;
  readonly response: { readonly kind: "checked"; readonly status: string } | Denied | undefined;
}

export type Operation =
  | Open
  | KeepAlive
  | Close
  | Kill
  | Acquire
  | Release
  | Shrink
  | GetClaimOperation
  | GetResourceOperation
  | Check;

/**
 * The interval in which a client considered a hold valid (Guarantees, "Lease validity"). `to` is exclusive,
 * and infinite if the hold was still valid when the run ended.
 */
export interface LeaseInterval {
  readonly client: string;
  readonly sessionId: string;
  readonly claimId: string;
  readonly requested: ClaimTarget;
  readonly fence: number;
  readonly from: number;
  readonly to: number;
}

/**
 * An access to a protected resource by a current or stale holder. Accesses are recorded in the order in which
 * the resource received them.
 */
export interface Use {
  readonly client: string;
  readonly name: string;
  readonly mode: Mode;
  readonly fence: number;
  /** When the resource accepted or rejected the access. */
  readonly at: number;
  readonly accepted: boolean;
  /**
   * Exclusive accesses only: the counter value that was read and the value that was written. Comparing these
   * values reveals interleaved accesses.
   */
  readonly read: number;
  readonly wrote: number;
}

/** A session whose client stopped renewing permanently, after a crash, a partition or a deliberate stop. */
export interface Abandoned {
  readonly sessionId: string;
  /** No renewal was sent after this time. */
  readonly at: number;
}

/** A waiting claim that its client never polled again, although the session stayed live. */
export interface UnpolledClaim {
  readonly claimId: string;
  readonly at: number;
  /** The maximum time that the server may keep the claim queued (`disconnectGraceMs`). */
  readonly graceMs: number;
}

/** A period in which a quorum was up, connected and not paused, and no fault was active. */
export interface Healthy {
  readonly from: number;
  readonly to: number;
}

/** A lock's note as returned by a grant or written by the holder. Recorded in send order. */
export interface NoteRecord {
  readonly name: string;
  /** The fencing token of the grant, or of the hold that writes the note. */
  readonly fence: number;
  readonly text: string;
  /** `tried` is a write whose outcome is unknown. */
  readonly how: "seen" | "written" | "tried";
}

/** One call of `once`. */
export interface JobCall {
  readonly client: string;
  readonly name: string;
  /** A string for `--once`, a number for `--newer`. */
  readonly key: string | number;
  readonly calledAt: number;
  /** When the job started, and when it returned without an error. */
  readonly workAt?: number;
  readonly succeededAt?: number;
  /**
   * Absent if the caller does not know whether it wrote the note. `failed` means that the caller did not
   * write the note.
   */
  readonly end?:
    | { readonly kind: "recorded" | "failed"; readonly at: number }
    | { readonly kind: "skipped"; readonly at: number; readonly note: string };
}

export interface History {
  readonly operations: readonly Operation[];
  readonly leaseIntervals: readonly LeaseInterval[];
  readonly uses: readonly Use[];
  readonly abandoned: readonly Abandoned[];
  readonly unattended: readonly UnpolledClaim[];
  readonly healthy: readonly Healthy[];
  /** Present only if clients use notes. Each note value is written at most once. */
  readonly notes?: readonly NoteRecord[];
  readonly jobs?: readonly JobCall[];
  /** The capacity of each semaphore, constant throughout the history. */
  readonly capacities: ReadonlyMap<string, number>;
  /** The maximum relative difference between client and server clock rates (0.1 is 10%). */
  readonly drift: number;
  /** A lower bound on every requested lock-delay. */
  readonly lockDelayMs: number;
  /** The minimum number of ended claims that the server remembers per session. Defaults to 1,024. */
  readonly remembered?: number;
}

/**
 * A violation found in a history. `rule` is a name such as `I1-exclusion`. Each checker exports and documents
 * its rule names.
 */
export interface Finding {
  readonly rule: string;
  /** A human-readable description with claims, names, revisions and times. */
  readonly detail: string;
  /** IDs of the operations that contradict each other. */
  readonly operations: readonly number[];
}

/** Checks a whole history and returns its violations. Never throws on an invalid history. */
export type Checker = (history: History) => readonly Finding[];
