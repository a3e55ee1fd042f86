/**
 * Guards a lock-protected resource by rejecting holders whose fencing token is lower than one already seen. A
 * process that was paused beyond its lease may act too late, and only the resource can stop it (Guarantees
 * §6; Chubby §2.4). The guard needs only the fencing token, and never contacts the cluster.
 */
import { parseSequencer } from "../api/sequencer.ts";
import { checkOptions } from "../base/check-options.ts";
import { createVerifier } from "./signature.ts";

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
export type Presented =
  | string
  | { readonly fence: number; readonly mode?: "exclusive" | "shared" }
  | undefined;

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
export class FenceError extends Error {
  override readonly name = "FenceError";
  readonly code: FenceRefusal;

  constructor(code: FenceRefusal, message: string) {
    super(message);
    this.code = code;
  }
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
  /** Where the marks are stored. Only one guard may use a store at a time. */
  readonly store: FenceStore;
  /** If set, sequencers from clusters with a different ID are rejected. Default: any cluster is accepted. */
  readonly clusterId?: string | undefined;
  /**
   * The cluster's public keys: the contents of `sequencer.pub`, written by `holdfast cert`. If set, only
   * signed sequencers (`lock.signedSequencer()`) are accepted. Clients then cannot forge a fencing token.
   */
  readonly keys?: string | undefined;
}

/** Creates a guard that rejects stale lock holders. Throws TypeError without a store. */
export function createFenceGuard(options: FenceGuardOptions): FenceGuard {
  checkOptions("createFenceGuard", options ?? {}, {
    store: ["object"],
    clusterId: ["string"],
    keys: ["string"],
  });
  if (typeof options?.store?.read !== "function" || typeof options.store.write !== "function")
    throw new TypeError(
      "createFenceGuard: a store is required. Pass { store: { read, write } } that is as durable as the resource, or { store: createMemoryFenceStore() } for a resource in this process's memory",
    );
  const { store, clusterId, keys } = options;
  const isSigned = keys === undefined ? undefined : createVerifier(keys);
  const uses = new Map<string, Promise<unknown>>();
  return {
    use(name, presented, work) {
      const use = (async () => {
        await uses.get(name);
        if (isSigned !== undefined && presented !== undefined && presented !== "")
          if (typeof presented !== "string" || !isSigned(presented))
            throw new FenceError("malformed", `${name}: a sequencer signed by the cluster is required`);
        const { fence, mode } = readPresented(name, presented, clusterId);
        const marks = await store.read(name);
        const next = marksAfter(marks ?? { exclusive: 0, shared: 0 }, fence, mode);
        if (next === undefined) {
          const highest = Math.max(marks?.exclusive ?? 0, marks?.shared ?? 0);
          throw new FenceError(
            "stale",
            `${name}: fencing token ${fence} is stale; the highest token seen is ${highest}`,
          );
        }
        if (next.exclusive !== marks?.exclusive || next.shared !== marks.shared)
          await store.write(name, next);
        return work();
      })();
      const over: Promise<unknown> = use
        .catch(() => undefined)
        .then(() => {
          if (uses.get(name) === over) uses.delete(name);
        });
      uses.set(name, over);
      return use;
    },
  };
}

/**
 * Applies the two rules of Guarantees §6. Returns the updated marks, or undefined if the holder is rejected.
 */
export function marksAfter(
  { exclusive, shared }: FenceMarks,
  fence: number,
  mode: "exclusive" | "shared",
): FenceMarks | undefined {
  if (mode === "shared")
    return fence < exclusive ? undefined : { exclusive, shared: Math.max(shared, fence) };
  return fence < Math.max(exclusive, shared) ? undefined : { exclusive: fence, shared };
}

function readPresented(
  name: string,
  presented: Presented,
  clusterId: string | undefined,
): { readonly fence: number; readonly mode: "exclusive" | "shared" } {
  if (presented === undefined || presented === "")
    throw new FenceError("missing", `${name}: the sequencer of the held lock is required`);
  if (typeof presented !== "string") {
    const { fence, mode = "exclusive" } = presented;
    if (Number.isSafeInteger(fence) && fence > 0) return { fence, mode };
    // JavaScript callers may pass the fencing token as a plain number.
    const given = String(fence ?? presented);
    throw new FenceError(
      "malformed",
      `${name}: expected lock.sequencer or { fence: lock.fence }, but got ${given}`,
    );
  }
  const sequencer = parseSequencer(presented);
  if (sequencer === undefined) throw new FenceError("malformed", `${name}: the sequencer is malformed`);
  if (clusterId !== undefined && sequencer.clusterId !== clusterId)
    throw new FenceError(
      "other-cluster",
      `${name}: the sequencer belongs to another cluster (${sequencer.clusterId})`,
    );
  if (sequencer.name !== name)
    throw new FenceError(
      "other-lock",
      `this resource is protected by ${name}, but the sequencer is for ${sequencer.name}`,
    );
  if (sequencer.mode === "permits")
    throw new FenceError(
      "unordered",
      `${name} is a semaphore, whose holders cannot be ordered by fencing token`,
    );
  return { fence: sequencer.fence, mode: sequencer.mode };
}

/**
 * Creates a store for tests, and for a resource in this process's memory. Any other resource would accept stale
 * holders after a restart. The store keeps an entry for every name that it has seen.
 */
export function createMemoryFenceStore(): FenceStore {
  const marks = new Map<string, FenceMarks>();
  return {
    read: async (name) => marks.get(name),
    write: async (name, next) => void marks.set(name, next),
  };
}
