/**
 * Loads a node's initial state from its data directory. A new directory is first bound to its cluster. It is
 * also seeded from a backup, if one was given at initialization. If the latest snapshot is corrupt, the
 * previous snapshot may still be usable. The loader then reopens the directory and loads the whole log.
 */

import { crc32 } from "node:zlib";
import { assert } from "../base/assert.ts";
import { type Identity, type Roster, rosterMembers } from "../base/identity.ts";
import type { Logger } from "../base/logger.ts";
import { prepareRestore } from "../core/locks/snapshot/restored.ts";
import { createConfiguration } from "../core/raft/configuration.ts";
import type { LogBoundary } from "../core/raft/types.ts";
import { directoryFailure, diskFailure, newerVersionFailure, type ServerFailure } from "./failures.ts";
import { loadStart, type StartLoad, type StartState } from "./node/snapshot-loader.ts";
import { createMaker, type SnapshotMaker, writeSnapshot } from "./node/snapshot-maker.ts";
import type { LoadedSnapshot } from "./node/snapshot-reader.ts";
import { readBackup } from "./snapshots/backup-file.ts";
import { createProcessMaker } from "./snapshots/snapshot-process.ts";
import type { SnapshotFiles } from "./storage/contract.ts";
import {
  type BootstrappedDirectory,
  type NewDirectory,
  openDataDirectory,
} from "./storage/data-directory.ts";
import { DamageError } from "./storage/failure.ts";
import { openSnapshotFiles } from "./storage/snapshot-files.ts";
import type { ClusterEnrollment } from "./transport/bootstrap-decision.ts";

export type StateLoadResult =
  | {
      readonly kind: "opened";
      readonly directory: BootstrappedDirectory;
      readonly clusterId: string;
      readonly files: SnapshotFiles;
      readonly maker: SnapshotMaker;
      readonly start: StartState;
    }
  /** `close` was called during loading. */
  | { readonly kind: "closed" }
  | { readonly kind: "failed"; readonly failure: ServerFailure };

export class StateLoader {
  /** The open directory. */
  directory: BootstrappedDirectory | undefined;
  readonly #directoryOptions: Parameters<typeof openDataDirectory>[0];
  readonly #log: Logger;
  readonly #memoryBytes: number;
  #files: SnapshotFiles | undefined;
  #maker: SnapshotMaker | undefined;
  /** Set while the directory is being reopened. `close` must wait for this promise. */
  #reopening: Promise<BootstrappedDirectory> | undefined;
  #isClosed = false;

  constructor(directoryOptions: Parameters<typeof openDataDirectory>[0], log: Logger, memoryBytes: number) {
    this.#directoryOptions = directoryOptions;
    this.#log = log;
    this.#memoryBytes = memoryBytes;
  }

  /**
   * Binds a new directory to its cluster. Rejects with BackupError if the backup to restore from is unusable.
   */
  async bind(
    directory: NewDirectory,
    { clusterId, roster: founders, since }: ClusterEnrollment,
  ): Promise<BootstrappedDirectory> {
    const start = await this.#restore(directory, { clusterId, founders });
    return directory.bind({ clusterId, founders, since }, start);
  }

  /** Writes the backup as the first snapshot, and returns the boundary after which the log starts. */
  async #restore(
    { identity, backupPath, snapshotsPath }: NewDirectory,
    cluster: { readonly clusterId: string; readonly founders: Roster },
  ): Promise<LogBoundary | undefined> {
    if (identity.seed === undefined) return undefined;
    const files = openSnapshotFiles(snapshotsPath);
    try {
      const { loaded } = await readBackup(backupPath, identity.seed);
      const last = await writeRestored(files, loaded, cluster);
      this.#log("info", "restored", { ...cluster, index: last.index, from: loaded.clusterId });
      return last;
    } finally {
      await files.close();
    }
  }

  async load(directory: BootstrappedDirectory): Promise<StateLoadResult> {
    this.directory = directory;
    if (this.#isClosed) {
      await directory.storage.close();
      return { kind: "closed" };
    }
    const { identity, storage, snapshotsPath, path } = directory;
    const { clusterId } = identity as Identity & { clusterId: string };
    const files = openSnapshotFiles(snapshotsPath);
    const maker = createMaker(files, createProcessMaker(snapshotsPath, this.#memoryBytes));
    this.#files = files;
    this.#maker = maker;
    const scope = { clusterId, checksum: crc32 };
    const load = await new Promise<StartLoad>((resolve) =>
      loadStart(files, storage.restored, scope, resolve),
    );
    if (this.#isClosed) return { kind: "closed" };
    if (load.kind === "newer-version") return failed(newerVersionFailure(path, load.error));
    if (load.kind === "failed") return failed(diskFailure(load.error));
    if (load.kind === "damaged" && load.isMoreHeld) return this.#loadAll(load.why);
    if (load.kind === "damaged") return failed(directoryFailure(path, new DamageError(load.why)));
    for (const text of load.start.damaged) this.#log("warn", "snapshot-damaged", { text });
    return { kind: "opened", directory, clusterId, files, maker, start: load.start };
  }

  /**
   * Reopens the directory after the latest snapshot turned out to be unusable. The previous snapshot may
   * work, but needs more of the log than was loaded.
   */
  async #loadAll(why: string): Promise<StateLoadResult> {
    this.#log("warn", "reads-whole-log", { why });
    try {
      await this.#closeFiles();
      if (this.#isClosed) return { kind: "closed" };
      this.#reopening = openDataDirectory(this.#directoryOptions).then((directory) => {
        assert(directory.kind === "founded", "a bootstrapped directory stays bootstrapped");
        this.directory = directory;
        return directory;
      });
      return await this.load(await this.#reopening);
    } catch (error) {
      return failed(directoryFailure(this.#directoryOptions.path, error));
    }
  }

  async #closeFiles(): Promise<void> {
    await this.#maker?.close();
    await this.#files?.close();
    await this.directory?.storage.close();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // Ignore the error here, because `#loadAll` reports it.
    await this.#reopening?.catch(() => undefined);
    await this.#closeFiles();
  }
}

function failed(failure: ServerFailure): StateLoadResult {
  return { kind: "failed", failure };
}

/**
 * Writes the first snapshot for an initial member that is being restored from a backup. The snapshot holds
 * the backup's state, adjusted for a new cluster, and the log starts after the snapshot. Every initial member
 * writes identical bytes.
 *
 * Resolves with the log's starting boundary. Mutates `backup`, which must not be
 * reused. Rejects on an I/O error.
 */
function writeRestored(
  files: SnapshotFiles,
  backup: LoadedSnapshot,
  { clusterId, founders }: { readonly clusterId: string; readonly founders: Roster },
): Promise<LogBoundary> {
  const { state } = backup;
  prepareRestore(state);
  const last = { ...backup.last, index: state.revision, time: state.now };
  const configuration = { index: 0, configuration: createConfiguration(rosterMembers(founders)) };
  return new Promise((resolve, reject) => {
    writeSnapshot(files, { clusterId, last, configuration }, state, (result) => {
      if (result.kind === "made") resolve(last);
      else reject(result.error);
    });
  });
}
