import type { Lock } from "./acquire/hold.ts";
import { type LockOptions, type LockRequestOptions, type Work } from "./acquire/options.ts";
import type { ApiResponse } from "./values/responses.ts";
/**
 * Runs while the lock is held. With `ifAvailable`, receives `null` if the lock is not immediately available.
 */
export type LockCallback<T> = (lock: Lock | null) => Promise<T> | T;
export interface LockInfo {
    readonly name: string;
    readonly mode: "exclusive" | "shared";
    /** Identifies the client. It is the same for all of a client's locks. */
    readonly clientId: string;
}
export interface LockSnapshot {
    readonly held: readonly LockInfo[];
    readonly pending: readonly LockInfo[];
}
export interface WebLocks {
    /**
     * Acquires the lock, runs `callback`, and releases the lock. Like `withLock`, rejects with LockLostError if
     * the lock was lost in the meantime.
     */
    request<T>(name: string, callback: LockCallback<T>): Promise<T>;
    request<T>(name: string, options: LockRequestOptions, callback: LockCallback<T>): Promise<T>;
    /**
     * Lists holders and waiters across the cluster. Limited to the first 1,000 names that start with `prefix`,
     * and to the first 100 holders and 100 waiters per name.
     */
    query(options?: {
        readonly prefix?: string | undefined;
    }): Promise<LockSnapshot>;
}
export interface WebLocksOptions {
    /**
     * The implementation must treat each call as a separate owner. The Web Locks specification queues a request
     * made inside a callback like any other, even if the callback holds the requested lock.
     */
    readonly withLock: <T>(name: string, options: LockOptions, work: Work<T>) => Promise<T>;
    /** Sends a GET request. Rejects like the client's other calls. */
    readonly get: (path: string) => Promise<ApiResponse>;
}
export declare function createWebLocks({ withLock, get }: WebLocksOptions): WebLocks;
