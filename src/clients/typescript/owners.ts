/**
 * Tracks owners within one client. A `withLock` or `withPermits` callback counts as one owner, together with
 * all code that it calls. Any other call is its own owner. An owner's requests run sequentially. The client
 * can therefore detect an owner that would wait for its own lock. See `owner` in Guarantees §3.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { untilAborted } from "./abort.ts";
import type { Hold } from "./hold.ts";

export interface ClientOwner {
  readonly id: string;
  /**
   * Settles once all of the owner's requests so far are finished: granted, denied or, if aborted, cancelled
   * in the cluster.
   */
  tail: Promise<unknown>;
  /** All holds granted to this owner, some of which may have ended. */
  readonly holds: Set<Pick<Hold, "names" | "state">>;
  /** True if this owner has acquired permits for itself rather than for the client's named holder (`as`). */
  hasPermits: boolean;
  /**
   * True once the owner's callback has finished. Async work that the callback left running no longer belongs
   * to this owner.
   */
  isOver: boolean;
}

/**
 * The current owner for each client. All clients share one AsyncLocalStorage. Before Node.js 24, each
 * instance slows down all promises in the process once it has been used.
 */
const storage = new AsyncLocalStorage<ReadonlyMap<Owners, ClientOwner>>();

export class Owners {
  /** Returns the owner of the enclosing callback, if any. */
  current(): ClientOwner | undefined {
    const owner = storage.getStore()?.get(this);
    return owner?.isOver === true ? undefined : owner;
  }

  create(id: string): ClientOwner {
    return {
      id,
      tail: Promise.resolve(),
      holds: new Set(),
      hasPermits: false,
      isOver: false,
    };
  }

  /** Runs `work` without the owner of the enclosing callback. */
  detached<T>(work: () => T): T {
    const owners = new Map(storage.getStore());
    return owners.delete(this) ? storage.run(owners, work) : work();
  }

  run<T>(owner: ClientOwner, work: () => Promise<T>): Promise<T> {
    // Drop finished owners. Otherwise, a chain of callbacks that each create a new client would keep all
    // earlier clients alive.
    const outer = [...(storage.getStore() ?? [])].filter(([, other]) => !other.isOver);
    return storage.run(new Map(outer).set(this, owner), work);
  }
}

/**
 * Returns the first of `names` that the owner already holds, in any mode. The mode is ignored because the
 * cluster would let an owner with a shared hold wait for an exclusive hold on the same lock, which would
 * deadlock.
 */
export function heldAlready({ holds }: ClientOwner, names: readonly string[]): string | undefined {
  for (const hold of holds) {
    const { state } = hold;
    if (state !== "healthy" && state !== "jeopardy") holds.delete(hold);
    else {
      const held = names.find((name) => hold.names.includes(name));
      if (held !== undefined) return held;
    }
  }
  return undefined;
}

/** Registers cleanup that continues in the background after a call has been aborted. */
export type TrackCleanup = (work: Promise<unknown>) => void;

/**
 * Runs `send` after all of this owner's earlier requests have been granted or denied. `send` is skipped if
 * the signal is aborted first.
 */
export function runInOrder<T>(
  owner: ClientOwner | undefined,
  signal: AbortSignal | undefined,
  send: (trackCleanup: TrackCleanup) => Promise<T>,
): Promise<T> {
  const cleanups: Promise<unknown>[] = [];
  const trackCleanup: TrackCleanup = (work) => void cleanups.push(work);
  if (owner === undefined) return send(trackCleanup);
  const before = owner.tail;
  const result = untilAborted(before, signal).then(() => send(trackCleanup));
  // Even if this request is aborted, later requests must still wait for the earlier ones. Discard the result,
  // so that the promise chain does not retain memory.
  owner.tail = Promise.allSettled([before, result])
    .then(() => Promise.allSettled(cleanups))
    .then(() => undefined);
  return result;
}
