/**
 * Recovers the state of a cluster that has lost quorum. Works on copies of the stopped nodes' directories and
 * never modifies the originals. Finds the last usable entry of each log and picks the most up-to-date log, as
 * an election would (Raft §3.6.1). Then writes a backup for `cluster restore`.
 */
import { join } from "node:path";
import { identityMember, type Roster, rosterMembers } from "../../base/identity.ts";
import { decodeCommand } from "../../core/codec/command.ts";
import { apply, NewerVersionError } from "../../core/locks/machine.ts";
import { createLockState } from "../../core/locks/packed/state.ts";
import type { MachineState } from "../../core/locks/records.ts";
import { stateHash } from "../../core/locks/snapshot/hash.ts";
import { emptyBoundary } from "../../core/raft/chain.ts";
import {
  createConfiguration,
  decodeConfiguration,
  isQuorum,
  votersOf,
} from "../../core/raft/configuration.ts";
import type { ConfigurationAt, Entry, LogBoundary } from "../../core/raft/types.ts";
import { chunksOf } from "../../server/node/snapshot-maker.ts";
import { type Backup, BackupError, type BackupParts } from "../../server/snapshots/backup-file.ts";
import { snapshotsDirectoryName } from "../../server/storage/data-directory.ts";
import { DamageError } from "../../server/storage/failure.ts";
import { openDatabase } from "../../server/storage/store-check.ts";
import { discontinuityOf } from "../../server/storage/store-reader.ts";
import type { Examination } from "./examine.ts";
import type { IdentityReport } from "./report.ts";
import { loadSnapshot } from "./snapshot-check.ts";
import { startAs } from "./start.ts";
import { recordsOf } from "./survey.ts";

/** A directory and the state that can be recovered from it. */
export interface RecoverySource extends Examination {
  /** The last recoverable entry. Undefined if nothing can be recovered. */
  readonly last: Pick<LogBoundary, "index" | "term"> | undefined;
  /**
   * The part of the state that could be verified. Set only if a node would refuse to start from this
   * directory.
   */
  readonly remains: Replay | undefined;
}

/**
 * Determines what can be recovered from a directory. Rejects with BackupError if reading the directory
 * requires a newer version.
 */
export async function findRecoverable(examination: Examination): Promise<RecoverySource> {
  const { verdict, store } = examination.report;
  if (verdict.kind === "new") return { ...examination, last: undefined, remains: undefined };
  if (verdict.kind !== "sound") {
    const remains = await readVerifiedPrefix(examination).catch((error: Error) => {
      throw error instanceof NewerVersionError ? new BackupError("newer", error.message, error) : error;
    });
    return { ...examination, last: remains?.last, remains };
  }
  const { last, snapshot, boundary } = store?.readable === true ? store : {};
  return { ...examination, last: last ?? snapshot ?? boundary, remains: undefined };
}

/**
 * Returns the directory with the most up-to-date log, or undefined if nothing can be recovered from any of
 * them.
 */
export function mostUpToDate(found: readonly RecoverySource[]): RecoverySource | undefined {
  return found.reduce<RecoverySource | undefined>((best, one) => {
    const [a, b] = [best?.last, one.last];
    if (b === undefined) return best;
    return a === undefined || b.term > a.term || (b.term === a.term && b.index > a.index) ? one : best;
  }, undefined);
}

/**
 * Passes the state as of the last entry of `best` to `store`. Rejects with DamageError, BackupError or a
 * system error.
 */
export async function salvage(
  best: RecoverySource,
  found: readonly RecoverySource[],
  store: (parts: BackupParts) => Promise<Backup>,
) {
  const { clusterId = "" } = identityOf(best) ?? {};
  const { state, last, configuration } = best.remains ?? (await replayLog(best));
  if (state.settings === undefined)
    throw new DamageError("it contains no state, because its cluster was never bootstrapped");
  const sound = found.filter(({ report }) => report.verdict.kind === "sound");
  const present = new Set(sound.map(identityOf).map((identity) => identity && identityMember(identity)));
  const chunks = chunksOf({ clusterId, last, configuration }, state, stateHash(state));
  return {
    backup: await store(chunks),
    // Voters for which no usable directory was given.
    missing: votersOf(configuration.configuration).filter((voter) => !present.has(voter)),
    // If the directories cover a quorum, the backup contains every acknowledged write. This assumes that no
    // directory is an outdated copy.
    isWhole: isQuorum(configuration.configuration, (voter) => present.has(voter)),
  };
}

/** Returns the state that a node would have after starting and applying its entire log. */
async function replayLog(found: RecoverySource): Promise<Replay> {
  const { copy, report } = found;
  const { clusterName = "", name = "", founders: initialMembers = {} } = identityOf(found) ?? {};
  const snapshotsPath = join(report.path, snapshotsDirectoryName);
  const { directory, start } = await startAs({ path: copy, expect: { clusterName, name } }, snapshotsPath);
  if (start === undefined) throw new DamageError("it does not belong to any cluster");
  try {
    const { restored } = directory.storage;
    const { state, snapshot, configuration } = start;
    const counted = configuration ?? emptyReplay(initialMembers).configuration;
    const replay = { state, last: snapshot ?? restored.boundary, configuration: counted };
    for (const entry of restored.entries) if (entry.index > state.revision) applyNext(replay, entry);
    return replay;
  } finally {
    await directory.storage.close();
  }
}

function identityOf({ report: { identity } }: RecoverySource): IdentityReport | undefined {
  return identity?.readable === true ? identity : undefined;
}

/**
 * A state machine state, together with the last entry applied to it and the configuration at that entry.
 * Further entries are applied offline.
 */
interface Replay {
  readonly state: MachineState;
  last: LogBoundary;
  configuration: ConfigurationAt;
}

/** Returns the state before the first entry of a cluster with these initial members. */
function emptyReplay(initialMembers: Roster): Replay {
  const configuration = { index: 0, configuration: createConfiguration(rosterMembers(initialMembers)) };
  return { state: createLockState(), last: emptyBoundary, configuration };
}

/**
 * Applies one entry. Throws NewerVersionError if the entry upgrades the lock machine to an unknown version.
 */
function applyNext(replay: Replay, { index, term, time, chain, kind, data }: Entry): void {
  const command = kind === "command" ? decodeCommand(data) : undefined;
  apply(replay.state, { index, time, command, isConfiguration: kind === "configuration" });
  if (kind === "configuration") replay.configuration = { index, configuration: decodeConfiguration(data) };
  replay.last = { index, term, time, chain };
}

/**
 * Reads the verifiable part of a directory that would be rejected at startup. That part is the latest
 * complete snapshot, plus the log up to the first missing, unreadable or inconsistent entry. A node must not
 * start from this state: acknowledged entries may be missing. Reads from a copy of the store, because opening
 * a store modifies it. Returns undefined if nothing is recoverable. Rejects with NewerVersionError if the
 * directory requires a newer version.
 */
async function readVerifiedPrefix({ report, storeCopy }: Examination): Promise<Replay | undefined> {
  const { path, identity, snapshots, store } = report;
  if (identity?.readable !== true || identity.clusterId === undefined) return undefined;
  const { clusterId, founders: initialMembers = {} } = identity;
  let remains: Replay;
  // This snapshot was just read in full, so it is known to be readable.
  const newest = snapshots.findLast(({ stateHash: hash }) => hash !== undefined);
  if (newest !== undefined) {
    const snapshot = join(path, snapshotsDirectoryName, newest.file);
    remains = { ...(await loadSnapshot(snapshot, { clusterId }, newest.index)) };
  } else if (store?.readable === true && store.boundary.index === 0) remains = emptyReplay(initialMembers);
  else return undefined;
  if (storeCopy !== undefined)
    for await (const entry of entriesAfter(storeCopy, remains.last)) applyNext(remains, entry);
  return remains.state.settings === undefined ? undefined : remains;
}

/**
 * Yields the entries after `last`, up to the first gap or corruption. An entry's data is a buffer view that
 * is valid only until the next entry is read.
 */
async function* entriesAfter(storeCopy: string, last: LogBoundary): AsyncGenerator<Entry> {
  const db = await openDatabase(storeCopy, false).catch(() => undefined);
  try {
    if (db === undefined) return;
    let before = last;
    for await (const record of recordsOf(db, { from: last.index + 1, to: Number.MAX_SAFE_INTEGER })) {
      if (record.kind === "unreadable" && record.index !== undefined) return;
      if (record.kind !== "entry") continue;
      if (discontinuityOf(before, record.entry) !== undefined) return;
      yield record.entry;
      before = record.entry;
    }
  } catch {
    // Treat the error as the end of the log. `doctor` reports the corruption that the database found.
  } finally {
    await db?.close();
  }
}
