/**
 * A node's data directory: created by `init`, opened by `server`, and bound to a cluster on bootstrap or
 * join. Opening it cross-checks the identity, the anchor and the store, and any inconsistency aborts startup.
 * It is never created implicitly, never repaired, and never opened while another process holds it.
 *
 *    identity.json   name and incarnation (identity.ts)
 *    anchor          the last acknowledged step, term and vote (anchor.ts)
 *    store/          entries and hard state, in LevelDB
 *    snapshots/      snapshots that replace compacted entries (snapshot-files.ts)
 *    backup          the initial state of a restored node, until it is bound to a cluster
 *    REFUSED         the damage that a startup detected; blocks every later startup
 */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { assert } from "../../base/assert.ts";
import { type Identity, identityMember, isMember, type Roster } from "../../base/identity.ts";
import { chainStart, emptyBoundary } from "../../core/raft/chain.ts";
import type { LogBoundary } from "../../core/raft/types.ts";
import { anchorFileName, createAnchorFile, nameBytesMax, openAnchorFile } from "./anchor.ts";
import type { AnchorFile } from "./anchor-slots.ts";
import type { RaftStorage } from "./contract.ts";
import { checkConsistency, renewAnchor } from "./directory-check.ts";
import {
  asDirectoryError,
  DamageError,
  DataDirectoryError,
  formatStorageError,
  isEnvironmentError,
  isLocked,
  LossError,
  rereadOnDamage,
} from "./failure.ts";
import {
  ensureDirectory,
  readIfExists,
  replaceFile,
  restrict,
  syncDirectory,
  writeVerified,
} from "./files.ts";
import { identityFileName, readIdentity, writeIdentity } from "./identity.ts";
import { checkLevelLogs, type TornFiles } from "./level-log.ts";
import { createLevelStorage } from "./level-storage.ts";
import {
  bootstrapKey,
  encodeBootstrapRecord,
  encodeHead,
  encodeStart,
  headKey,
  type StoreHead,
  startKey,
} from "./records.ts";
import {
  infoLogAt,
  lockError,
  openDatabase,
  readComplaints,
  readStore,
  type StoreDatabase,
} from "./store-check.ts";
import type { ReadOptions } from "./store-reader.ts";

/**
 * A directory that `init` created and that does not belong to a cluster yet. It is locked and holds no
 * acknowledged data.
 */
export interface NewDirectory {
  readonly kind: "new";
  readonly path: string;
  readonly identity: Identity;
  /**
   * Permanently binds the directory to a cluster by durably writing the store, the anchor and the identity,
   * in that order. A crash partway through leaves the directory unbound. Call it once, and do not use this
   * object afterwards. If `start` is given, the log starts after that existing snapshot. Rejects with
   * DataDirectoryError.
   */
  bind(binding: ClusterBinding, start?: LogBoundary): Promise<BootstrappedDirectory>;
  /** The path of the backup whose hash is `identity.seed`. */
  readonly backupPath: string;
  readonly snapshotsPath: string;
  /** Releases the lock. Call it only if `bind` was not called. */
  close(): Promise<void>;
}

/** A directory that belongs to a cluster and has passed all checks. Closing the storage releases the lock. */
export interface BootstrappedDirectory {
  readonly kind: "founded";
  readonly path: string;
  readonly identity: Identity;
  readonly storage: RaftStorage;
  /** The path of the snapshot directory. */
  readonly snapshotsPath: string;
  /**
   * Durably records that this member was removed, so that the node cannot rejoin the cluster after a restart.
   * Throws on an I/O error.
   */
  markRemoved(): void;
}

interface ClusterBinding {
  readonly clusterId: string;
  readonly founders: Roster;
  /**
   * 0 for an initial member. For a joining member, the index of the committed configuration that includes it.
   */
  readonly since: number;
}

export const storeDirectoryName = "store";
export const snapshotsDirectoryName = "snapshots";
const backupFileName = "backup";
export const rejectionFileName = "REFUSED";

/**
 * Returns the entries that make a directory count as not empty. Ignores `lost+found` on a fresh ext4 volume, the
 * temporary file left by a killed `init`, and old data that `install --restore` has set aside on a data disk.
 */
export function dataNamesIn(path: string): readonly string[] {
  const ignored = ["lost+found", `${identityFileName}.tmp`];
  return readdirSync(path).filter((name) => !ignored.includes(name) && !/^before-restore-\d+$/.test(name));
}

/** The backup from which a new cluster starts. */
export interface Seed {
  readonly content: Uint8Array;
  readonly sha256: string;
  /** See `Identity.restoreWaitMs`. */
  readonly waitMs?: number | undefined;
}

/**
 * Durably creates the directory and its parents, generates a new incarnation, and returns the identity. With
 * `joins`, the node waits to be added to a cluster instead of bootstrapping one. With `backup`, that content is
 * stored and becomes the new cluster's initial state. For `isUnattended`, see `Identity`. Throws
 * DataDirectoryError with code `not-empty` or `unusable`.
 */
export function initDataDirectory(options: {
  readonly path: string;
  readonly clusterName: string;
  readonly name: string;
  readonly joins?: boolean;
  readonly isUnattended?: boolean;
  readonly backup?: Seed;
}): Identity {
  const { clusterName, name, joins = false, isUnattended = false, backup } = options;
  assert(!joins || backup === undefined, "a joining node is not restored from a backup");
  assert(Buffer.byteLength(name) <= nameBytesMax, "the configuration limits the length of names", {
    name,
    nameBytesMax,
  });
  const path = resolve(options.path);
  const identity: Identity = {
    format: joins || backup !== undefined ? 2 : 1,
    clusterName,
    name,
    incarnation: randomBytes(16).toString("hex"),
    state: joins ? "joining" : "new",
    clusterId: undefined,
    founders: undefined,
    since: undefined,
    ...(isUnattended && !joins && { isUnattended }),
    ...(backup === undefined ? {} : { seed: backup.sha256, restoreWaitMs: backup.waitMs }),
  };
  try {
    ensureDirectory(path);
    const found = dataNamesIn(path);
    if (found.length > 0) {
      const what = `${path} is not empty: it contains ${found.slice(0, 3).join(", ")}${found.length > 3 ? ", …" : ""}`;
      throw new DataDirectoryError("not-empty", what);
    }
    restrict(path, 0o700);
    if (backup !== undefined) writeVerified(join(path, backupFileName), backup.content);
    writeIdentity(path, identity);
  } catch (error) {
    if (error instanceof DataDirectoryError) throw error;
    const what = `cannot create the data directory ${path}: ${formatStorageError(error)}`;
    throw new DataDirectoryError("unusable", what, error);
  }
  return identity;
}

/**
 * Opens and locks the directory, and loads its log into memory. Verifies that the directory is intact and
 * belongs to the expected node. Rejects with DataDirectoryError.
 * Errors with code `damaged` or `lost` are also recorded in the directory.
 */
export async function openDataDirectory(
  options: {
    readonly path: string;
    readonly expect: { readonly clusterName: string; readonly name: string };
  } & ReadOptions,
): Promise<NewDirectory | BootstrappedDirectory> {
  const path = resolve(options.path);
  try {
    checkNotRejected(path);
    const identity = identify(path, options.expect);
    if (identity.state === "removed") {
      const what = `${path} belongs to ${identityMember(identity)}, which has been removed from its cluster`;
      throw new DataDirectoryError("removed", what);
    }
    return isMember(identity) ? await openFounded(path, identity, options) : await openNew(path, identity);
  } catch (error) {
    throw asDirectoryError(path, error);
  }
}

/** Returns the directory's identity. Throws unless it belongs to the expected node. */
function identify(path: string, expect: { readonly clusterName: string; readonly name: string }): Identity {
  const identity = readIdentity(path);
  if (identity === undefined) {
    const names = readdirSync(path);
    if (names.includes(storeDirectoryName) || names.includes(anchorFileName)) {
      throw new DamageError(`${identityFileName} is missing`);
    }
    throw new DataDirectoryError("missing", `${path} is not a data directory: it has no ${identityFileName}`);
  }
  if (identity.clusterName !== expect.clusterName) {
    const what = `${path} belongs to cluster ${identity.clusterName}, not ${expect.clusterName}`;
    throw new DataDirectoryError("wrong-cluster", what);
  }
  if (identity.name !== expect.name) {
    throw new DataDirectoryError(
      "wrong-node",
      `${path} belongs to node ${identity.name}, not ${expect.name}`,
    );
  }
  return identity;
}

/**
 * Throws if an earlier startup recorded damage, or on an I/O error. Never writes. Without the record, the
 * next startup would succeed, because LevelDB erases the evidence of corruption on opening a database.
 */
export function checkNotRejected(path: string): void {
  if (!statSync(path).isDirectory()) throw new DataDirectoryError("unusable", `${path} is not a directory`);
  const text = readIfExists(join(path, rejectionFileName))?.toString();
  if (text === undefined) return;
  const code = text.startsWith("lost") ? "lost" : "damaged";
  throw new DataDirectoryError(
    code,
    `${path} failed validation during an earlier startup (${join(path, rejectionFileName)}): ${text.trim()}`,
  );
}

async function openNew(path: string, identity: Identity): Promise<NewDirectory> {
  const db = await openUnboundStore(join(path, storeDirectoryName));
  if (readIdentity(path)?.state !== identity.state) {
    await db.close();
    throw new DataDirectoryError(
      "in-use",
      `${path} was assigned to a cluster by another process while this node was starting`,
    );
  }
  return {
    kind: "new",
    path,
    identity,
    backupPath: join(path, backupFileName),
    snapshotsPath: join(path, snapshotsDirectoryName),
    bind: async (binding, start) => {
      try {
        return await bind(path, identity, db, { ...binding, start });
      } catch (error) {
        await db.close();
        throw asDirectoryError(path, error);
      }
    },
    close: () => db.close(),
  };
}

/**
 * Opens the store of an unbound directory in order to acquire the directory lock. A corrupt store is
 * replaced, because it holds no acknowledged data yet.
 */
async function openUnboundStore(path: string): Promise<StoreDatabase> {
  // Create the directory here, because LevelDB would make it world-readable.
  ensureDirectory(path);
  try {
    return await openDatabase(path, true);
  } catch (error) {
    if (isLocked(error) || isEnvironmentError(error)) throw error;
    rmSync(path, { recursive: true, force: true });
    ensureDirectory(path);
    return openDatabase(path, true);
  }
}

async function bind(
  path: string,
  before: Identity,
  db: StoreDatabase,
  binding: ClusterBinding & { readonly start: LogBoundary | undefined },
): Promise<BootstrappedDirectory> {
  const { clusterId, founders, since, start } = binding;
  assert(
    (start !== undefined) === (before.seed !== undefined),
    "the log starts after a snapshot exactly when there is a backup",
  );
  const isInitialMember = founders[before.name] === before.incarnation;
  assert(isInitialMember === (since === 0), "exactly the initial members are in the roster", {
    founders,
    since,
  });
  assert(isInitialMember === (before.state === "new"), "a joining node does not bootstrap a cluster", {
    state: before.state,
  });
  const member = identityMember(before);
  const { index, term, chain } = start ?? { index: 0, term: 0, chain: chainStart };
  const hardState = { currentTerm: term, votedFor: undefined };
  const head: StoreHead = { hardState, lastIndex: index, lastTerm: term, lastChain: chain, step: 1 };
  const logStart = start && { boundary: start, last: start };
  const batch = db.batch();
  for await (const key of db.keys()) batch.del(key);
  batch.put(bootstrapKey, encodeBootstrapRecord({ clusterId, memberId: member, founders }));
  batch.put(headKey, encodeHead(head));
  if (logStart !== undefined) batch.put(startKey, encodeStart(logStart));
  await batch.write({ sync: true });
  syncDirectory(join(path, storeDirectoryName));

  const anchor = createAnchorFile(join(path, anchorFileName), {
    clusterId,
    memberId: member,
    term,
    vote: undefined,
    step: 1,
  });
  const bound = isInitialMember
    ? ({ format: 1, state: "founded" } as const)
    : ({ format: 2, state: "joined" } as const);
  const { seed: _, restoreWaitMs: __, isUnattended: ___, ...kept } = before;
  const identity: Identity = { ...kept, ...bound, clusterId, founders, since };
  writeIdentity(path, identity);
  // The backup is no longer needed. A crash may leave the file behind, which is harmless.
  rmSync(join(path, backupFileName), { force: true });
  const storage = createLevelStorage({
    db,
    anchor,
    head,
    content: { start: logStart, boundary: start ?? emptyBoundary, entries: [], unread: undefined, stale: [] },
  });
  return founded(path, identity, storage);
}

function founded(path: string, identity: Identity, storage: RaftStorage): BootstrappedDirectory {
  return {
    kind: "founded",
    path,
    identity,
    storage,
    snapshotsPath: join(path, snapshotsDirectoryName),
    markRemoved: () => writeIdentity(path, { ...identity, format: 2, state: "removed" }),
  };
}

async function openFounded(
  path: string,
  identity: Identity,
  options: ReadOptions,
): Promise<BootstrappedDirectory> {
  const storePath = join(path, storeDirectoryName);
  let db: StoreDatabase | undefined;
  let anchor: AnchorFile | undefined;
  let checkInfoLog = (): void => undefined;
  try {
    const torn = await checkLogs(storePath);
    // Earlier releases left the store world-readable if the data directory existed before `init`.
    restrict(storePath, 0o770);
    const infoLog = infoLogAt(storePath);
    db = await openDatabase(storePath, false);
    checkInfoLog = () => {
      const complaints = readComplaints(storePath, torn, infoLog);
      if (complaints.length > 0)
        throw new DamageError(`LevelDB dropped data during recovery: ${complaints.join("; ")}`);
    };
    // LevelDB does not sync its renames and deletions. Without this sync, a power loss could undo them after
    // a newer log file has been started.
    syncDirectory(storePath);
    anchor = await rereadOnDamage(async () => openAnchorFile(join(path, anchorFileName)));
    const store = db;
    const content = await rereadOnDamage(() => readStore(store, options));
    const head = checkConsistency(identity, anchor, content);
    checkInfoLog();
    await promisify(renewAnchor)(anchor, head);
    const storage = createLevelStorage({ db, anchor, head, content });
    return founded(path, identity, storage);
  } catch (error) {
    anchor?.close();
    await db?.close();
    const rootCause = isEnvironmentError(error) ? preferDamage(error, checkInfoLog) : error;
    const rejection = asDirectoryError(path, lossWhenMissing(rootCause, db !== undefined));
    if (rejection.code === "damaged" || rejection.code === "lost") recordRejection(path, rejection);
    throw rejection;
  }
}

/**
 * Checks the log files of a store that is not locked yet. If another process has the store open, reports the
 * lock conflict instead of damage.
 */
async function checkLogs(storePath: string): Promise<TornFiles> {
  return rereadOnDamage(async () => {
    try {
      return checkLevelLogs(storePath);
    } catch (error) {
      const isVisible = existsSync(storePath) && !isEnvironmentError(error);
      throw (isVisible ? await lockError(storePath) : undefined) ?? error;
    }
  });
}

/**
 * If LevelDB's info log reports damage, returns a damage error in place of the system error. Damage takes
 * precedence: LevelDB reports dropped data only once, whereas the system error may be transient.
 */
function preferDamage(error: unknown, checkInfoLog: () => void): unknown {
  try {
    checkInfoLog();
    return error;
  } catch (found) {
    return found instanceof DamageError ? found : error;
  }
}

/**
 * Converts a missing store or anchor into a LossError. A bound directory must have both, so it has lost data.
 */
function lossWhenMissing(error: unknown, hasStore: boolean): unknown {
  const absent = (error as NodeJS.ErrnoException).code === "ENOENT";
  if (absent && hasStore) return new LossError("the anchor is missing");
  const { cause } = error as Error;
  if (absent || /does not exist/.test(String(cause))) return new LossError("the store is missing");
  return error;
}

/** Records the rejection on a best-effort basis. Startup fails whether or not this write succeeds. */
function recordRejection(path: string, rejection: DataDirectoryError): void {
  try {
    const what = rejection.message.split("\n")[0];
    replaceFile(join(path, rejectionFileName), Buffer.from(`${rejection.code}: ${what}\n`));
  } catch {
    // Ignore the error: if the disk is unwritable, that is most likely what caused the rejection.
  }
}
