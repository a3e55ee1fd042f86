/** The highest fencing token seen for a lock name in each mode, or 0 if none has been seen. */
export interface FenceMarks {
    readonly exclusive: number;
    readonly shared: number;
}
/**
 * Storage for the marks (the highest fencing tokens seen). The marks must persist at least as long as the
 * protected data. Losing a mark would give a stale holder access.
 */
export interface FenceStore {
    read(name: string): Promise<FenceMarks | undefined>;
    /** Must not resolve until the marks are durable. */
    write(name: string, marks: FenceMarks): Promise<void>;
}
/**
 * The proof that a holder presents: either the lock's sequencer, or a fencing token and mode. Undefined if
 * the holder presented no proof.
 */
export type Presented = string | {
    readonly fence: number;
    readonly mode?: "exclusive" | "shared";
} | undefined;
/**
 * Why the guard rejected a holder:
 * - `stale`: a holder with a later grant has already used the resource.
 * - `missing`: nothing was presented.
 * - `malformed`: the value is not a sequencer, or is not signed by any of `keys`.
 * - `other-lock`, `other-cluster`: the sequencer belongs to a different lock or cluster than the one that
 *   protects this resource.
 * - `unordered`: the sequencer belongs to a semaphore, whose holders are unordered. Check it with the cluster
 *   instead (`POST /v1/sequencers:check`).
 */
export type FenceRefusal = "stale" | "missing" | "malformed" | "other-lock" | "other-cluster" | "unordered";
/** Thrown when the guard rejects a lock holder. `code` gives the reason. */
export declare class FenceError extends Error {
    readonly name = "FenceError";
    readonly code: FenceRefusal;
    constructor(code: FenceRefusal, message: string);
}
export interface FenceGuard {
    /**
     * Runs `work` if `presented` entitles the holder to use the resource protected by the lock `name`.
     * Otherwise rejects with FenceError without running `work`.
     *
     * Calls for the same name are serialized, so that no later holder can act between the check and the work.
     * Calling `use` for the same name from within `work` deadlocks.
     */
    use<T>(name: string, presented: Presented, work: () => Promise<T> | T): Promise<T>;
}
export interface FenceGuardOptions {
    /**
     * Where the marks are stored. Default: in memory, which is safe only if the resource does not outlive the
     * process.
     */
    readonly store?: FenceStore | undefined;
    /** If set, sequencers from clusters with a different ID are rejected. Default: any cluster is accepted. */
    readonly clusterId?: string | undefined;
    /**
     * The cluster's public keys: the contents of `sequencer.pub`, written by `holdfast cert`. If set, only
     * signed sequencers (`lock.signedSequencer()`) are accepted. Clients then cannot forge a fencing token.
     */
    readonly keys?: string | undefined;
}
/** Creates a guard that rejects stale lock holders. */
export declare function createFenceGuard(options?: FenceGuardOptions): FenceGuard;
/**
 * Applies the two rules of Guarantees §6. Returns the updated marks, or undefined if the holder is rejected.
 */
export declare function marksAfter({ exclusive, shared }: FenceMarks, fence: number, mode: "exclusive" | "shared"): FenceMarks | undefined;
