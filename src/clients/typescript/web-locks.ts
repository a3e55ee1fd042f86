/**
 * An implementation of the Web Locks API (`navigator.locks`), for code written against that API. It differs
 * from the standard in two ways: `steal` is rejected, and locks are cluster-wide.
 */
import type { ListView, LockView } from "../../api/types.ts";
import type { ApiResponse } from "./attempt.ts";
import { AlreadyHeldError, expectView, NotAcquiredError } from "./errors.ts";
import type { Lock } from "./hold.ts";
import {
  checkOptions,
  type LockOptions,
  type LockRequestOptions,
  requestOptions,
  type Work,
  workIn,
} from "./options.ts";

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
  query(options?: { readonly prefix?: string | undefined }): Promise<LockSnapshot>;
}

export interface WebLocksOptions {
  readonly withLock: <T>(name: string, options: LockOptions, work: Work<T>) => Promise<T>;
  /** Sends a GET request. Rejects like the client's other calls. */
  readonly get: (path: string) => Promise<ApiResponse>;
}

const namesMax = 1_000;

export function createWebLocks({ withLock, get }: WebLocksOptions): WebLocks {
  const read = async <T extends object>(path: string): Promise<T> => expectView<T>(await get(path));
  /** Fetches locks in name order, following pagination until the limit is reached. */
  const firstLocks = async (prefix: string): Promise<readonly LockView[]> => {
    const items: LockView[] = [];
    let next = "";
    do {
      const limit = namesMax - items.length;
      const path = `/v1/locks?limit=${limit}&prefix=${encodeURIComponent(prefix)}${next}`;
      const page = await read<ListView<LockView>>(path);
      items.push(...page.items);
      next = page.cursor === undefined ? "" : `&cursor=${page.cursor}`;
    } while (next !== "" && items.length < namesMax);
    return items;
  };
  return {
    async request<T>(name: string, ...rest: [LockCallback<T>] | [LockRequestOptions, LockCallback<T>]) {
      const [options, callback] = workIn("request", rest);
      checkOptions("request", options, requestOptions);
      const {
        ifAvailable = false,
        steal = false,
        ...others
      } = options as typeof options & { steal?: boolean };
      const wanted = { mode: "exclusive", ...others, ...(ifAvailable ? { waitMs: 0 } : {}) } as const;
      if (steal)
        throw new TypeError(
          "steal is not supported: a client cannot take a lock from its holder, but an operator can kill the holder's session",
        );
      let isCalled = false;
      try {
        return await withLock(name, wanted, (lock) => {
          isCalled = true;
          return callback(lock);
        });
      } catch (error) {
        const isTaken = error instanceof NotAcquiredError || error instanceof AlreadyHeldError;
        // Errors thrown by the callback propagate to the caller.
        if (!ifAvailable || isCalled || !isTaken) throw error;
        return callback(null);
      }
    },
    async query(options = {}) {
      checkOptions("query", options, { prefix: ["string"] });
      const { prefix = "" } = options;
      const held: LockInfo[] = [];
      const pending: LockInfo[] = [];
      for (const { lock: name, mode = "exclusive", holders, queueLength } of await firstLocks(prefix)) {
        for (const { sessionRef } of holders) held.push({ name, mode, clientId: sessionRef });
        if (queueLength === 0) continue;
        const { queue = [] } = await read<LockView>(`/v1/locks/${encodeURIComponent(name)}`);
        for (const waiter of queue) pending.push({ name, mode: waiter.mode, clientId: waiter.sessionRef });
      }
      return { held, pending };
    },
  };
}
