/**
 * Copies a data directory so that the copy can be opened. Also checks whether a process has the original
 * open. Never modifies the original.
 *
 * To probe the lock, this module opens an empty directory whose `LOCK` is a symlink to the real file. A file
 * lock applies to the file itself, regardless of the path used to open it. Opening the real store would
 * modify it: LevelDB renames its own log (`LOG`) before trying to take the lock.
 */
import { constants, cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeOnExit } from "../../server/snapshots/backup-file.ts";
import { anchorFileName } from "../../server/storage/anchor.ts";
import { storeDirectoryName } from "../../server/storage/data-directory.ts";
import {
  DataDirectoryError,
  formatStorageError,
  isEnvironmentError,
  isLocked,
} from "../../server/storage/failure.ts";
import { identityFileName } from "../../server/storage/identity.ts";
import { openDatabase } from "../../server/storage/store-check.ts";

/** A temporary directory that is removed on any process exit except SIGKILL. */
export interface TempDirectory {
  readonly path: string;
  remove(): void;
}

/**
 * Creates a temporary directory. Only this user can read it (`mkdtemp` ensures that), because the copied Raft
 * log contains session IDs.
 */
export function createTempDirectory(): TempDirectory {
  let path: string | undefined;
  const remove = (): void => {
    if (path !== undefined) removeFolder(path);
  };
  // Register the cleanup first. Otherwise a signal just after creation would leave the directory behind.
  const unregister = removeOnExit(remove);
  try {
    path = createFolder();
  } catch (error) {
    unregister();
    throw error;
  }
  return {
    path,
    remove: () => {
      unregister();
      remove();
    },
  };
}

/** Maximum number of removal attempts, 10 ms apart. */
const removalsMax = 200;

/**
 * Removes the directory with retries, because a LevelDB thread or a terminating process may briefly keep
 * writing to it.
 */
function removeFolder(path: string): void {
  for (let tries = 1; ; tries++) {
    try {
      return rmSync(path, { recursive: true, force: true });
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOTEMPTY" || tries === removalsMax) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
  }
}

/** Throws DataDirectoryError on failure. */
function createFolder(): string {
  try {
    return mkdtempSync(join(tmpdir(), "holdfast-doctor-"));
  } catch (error) {
    const what = `cannot create a temporary directory in ${tmpdir()} (TMPDIR): ${formatStorageError(error)}`;
    throw new DataDirectoryError("unusable", what, error);
  }
}

/** Rejects with DataDirectoryError if a process has the directory open, or if that cannot be determined. */
export async function checkNotHeld(path: string, tempDir: string): Promise<void> {
  const lock = join(path, storeDirectoryName, "LOCK");
  if (!existsSync(lock)) return;
  const probe = join(tempDir, "probe");
  rmSync(probe, { recursive: true, force: true });
  mkdirSync(probe);
  symlinkSync(lock, join(probe, "LOCK"));
  try {
    const db = await openDatabase(probe, false);
    await db.close();
  } catch (error) {
    if (isLocked(error))
      throw new DataDirectoryError("in-use", `${path} is in use by another process`, error);
    // Ignore two kinds of error, because both mean that the lock was free. If the file system is read-only,
    // no process can hold the lock. If the error did not come from the environment, LevelDB took the lock and
    // then failed because the probe directory is empty.
    const text = formatStorageError(error).replaceAll(probe, join(path, storeDirectoryName));
    if (isEnvironmentError(error) && !text.includes("Read-only file system"))
      throw new DataDirectoryError("unusable", `cannot use ${path}: ${text}`, error);
  }
}

export interface DirectoryCopy {
  /**
   * The copy to open. It contains everything that is read at startup, except the snapshots and the REFUSED
   * file.
   */
  readonly path: string;
  /**
   * A second copy of the store, needed because opening a store modifies it. Undefined if there is no store.
   */
  readonly store: string | undefined;
}

/** Throws DataDirectoryError or a system error on failure. */
export function copyDirectory(path: string, tempDir: string): DirectoryCopy {
  const copy = join(tempDir, "copy");
  mkdirSync(copy);
  for (const name of [identityFileName, anchorFileName, storeDirectoryName]) {
    if (existsSync(join(path, name))) copyOne(join(path, name), join(copy, name));
  }
  if (!existsSync(join(path, storeDirectoryName))) return { path: copy, store: undefined };
  const store = join(tempDir, "store");
  copyOne(join(path, storeDirectoryName), store);
  return { path: copy, store };
}

function copyOne(from: string, to: string): void {
  try {
    cpSync(from, to, { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE });
  } catch (error) {
    throw isOutOfSpace(formatStorageError(error)) ? outOfSpaceError(formatStorageError(error)) : error;
  }
}

export function isOutOfSpace(text: string): boolean {
  return /no space left|quota exceeded|file too large/i.test(text);
}

export function outOfSpaceError(text: string): DataDirectoryError {
  const what = `not enough space for a copy of the store in ${tmpdir()} (TMPDIR): ${text}`;
  return new DataDirectoryError("unusable", what);
}
