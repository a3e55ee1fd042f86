/**
 * Writes small files atomically, so that a crash leaves either the complete old file or the complete new one.
 * The synchronous functions are used at startup and bootstrap, never while the node is serving.
 */
import {
  chmodSync,
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { open, rename, writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";

/** Windows syncs only a file that is open for writing, and so never a directory. */
const isWindows = process.platform === "win32";

/**
 * Creates a directory and its missing parents, accessible only to their owner. Syncs the parent of each new
 * directory to make it durable. Throws on an I/O error.
 */
export function ensureDirectory(path: string): void {
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  if (first !== undefined) for (const folder of foldersFrom(first, path)) syncDirectory(dirname(folder));
  else syncIfAllowed(dirname(path));
}

/**
 * Syncs a directory and ignores EACCES, because a user who owns a directory may not be allowed to open its
 * parent.
 */
function syncIfAllowed(path: string): void {
  try {
    syncDirectory(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
  }
}

/** Returns `path` and each of its ancestors up to `first`, deepest first. */
export function foldersFrom(first: string, path: string): readonly string[] {
  const folders = [resolve(path)];
  for (let last = resolve(path); last !== resolve(first) && last !== dirname(last); ) {
    last = dirname(last);
    folders.push(last);
  }
  return folders;
}

/**
 * Clears the permission bits that are not in `mode`. Ignores errors so that the node can still use its data.
 * The file system may have no permission bits, or another user may own the directory.
 */
export function restrict(path: string, mode: number): void {
  const current = statSync(path).mode & 0o7777;
  if ((current & 0o777 & ~mode) === 0) return;
  try {
    chmodSync(path, current & (mode | 0o7000));
  } catch {
    // Leave the permissions unchanged.
  }
}

/**
 * Replaces the file atomically: write a temporary file, fsync, rename, fsync the directory. Throws on an I/O
 * error.
 */
export function replaceFile(path: string, bytes: Uint8Array, mode = 0o600): void {
  const temporary = `${path}.tmp`;
  writeWhole(temporary, bytes, mode);
  renameSync(temporary, path);
  syncDirectory(dirname(path));
}

/** Like `replaceFile`, without blocking the event loop. Calls for the same path must not overlap. */
export async function replaceFileAsync(path: string, bytes: Uint8Array): Promise<void> {
  const temporary = `${path}.tmp`;
  await writeFile(temporary, bytes, { mode: 0o600, flush: true });
  await rename(temporary, path);
  await syncDirectoryAsync(dirname(path));
}

/**
 * Writes a file that only its owner can read, and reads it back. The contents are durable on return, but the
 * caller must sync the directory. Throws on an I/O error, and then leaves no file.
 */
export function writeVerified(path: string, bytes: Uint8Array): void {
  try {
    writeWhole(path, bytes, 0o600);
    if (!readFileSync(path).equals(bytes)) throw new Error(`${path} differs from what was written`);
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  }
}

/** Makes creations, renames and deletions in the directory durable, except on Windows. */
export function syncDirectory(path: string): void {
  if (isWindows) return;
  const file = openSync(path, "r");
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Like `syncDirectory`, without blocking the event loop. */
export async function syncDirectoryAsync(path: string): Promise<void> {
  if (isWindows) return;
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

function writeWhole(path: string, bytes: Uint8Array, mode: number): void {
  const file = openSync(path, "w", mode);
  try {
    let written = 0;
    while (written < bytes.length) written += writeSync(file, bytes, written);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

export function readIfExists(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
