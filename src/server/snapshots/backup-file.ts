/**
 * Reads and writes backup files. A backup is byte-identical to a snapshot on the node that served it. The
 * file is verified while being received. It gets its final name only once it is complete and valid.
 */
import { createHash, randomBytes } from "node:crypto";
import { createReadStream, rmSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { NewerVersionError } from "../../core/locks/machine.ts";
import { type LoadedSnapshot, SnapshotDamage, SnapshotReader } from "../node/snapshot-reader.ts";
import { syncDirectoryAsync } from "../storage/files.ts";

export type BackupParts = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface Backup {
  readonly loaded: LoadedSnapshot;
  readonly sha256: string;
  readonly bytes: number;
}

export interface BufferedBackup extends Backup {
  readonly content: Uint8Array;
}

/**
 * `damaged`: the backup is incomplete, corrupt or not the expected one. `newer`: it was written by a newer
 * release. `file`: the file cannot be read or written.
 */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly kind: "damaged" | "newer" | "file";

  constructor(kind: BackupError["kind"], message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
  }
}

/**
 * Reads and verifies a backup. Rejects with BackupError if it is invalid or its SHA-256 differs from
 * `expected`.
 */
export async function readBackup(path: string, expected?: string): Promise<Backup> {
  const parts = createReadStream(path, { highWaterMark: 256 * 1024 });
  const backup = await read(parts).catch((error: Error) => {
    throw asReadError(path, error);
  });
  if (expected === undefined || backup.sha256 === expected) return backup;
  throw new BackupError("damaged", `${path} is not the backup that this data directory was initialized with`);
}

/** Like `readBackup`, for a source that can be read only once, such as a pipe. `name` appears in errors. */
export function loadBackup(parts: BackupParts, name: string): Promise<BufferedBackup> {
  return readIntoMemory(parts).catch((error: Error) => {
    throw asReadError(name, error);
  });
}

/**
 * Writes a backup to `path` and resolves once it is durable and was read back. Rejects with BackupError or with the error from
 * `parts`, and leaves no file behind in that case.
 */
export async function receiveBackup(parts: BackupParts, path: string): Promise<Backup> {
  // Use a unique temporary file, so that concurrent writers to the same path do not share one.
  const temporary = `${path}.${randomBytes(6).toString("hex")}.part`;
  const cancelCleanup = removeOnExit(() => rmSync(temporary, { force: true }));
  const file = await open(temporary, "wx", 0o600).catch((error: Error) => {
    cancelCleanup();
    throw new BackupError("file", `cannot write ${temporary}: ${error.message}`, error);
  });
  const cannotWrite = (error: Error): never => {
    throw new BackupError("file", `cannot write ${path}: ${error.message}`, error);
  };
  try {
    const backup = await read(parts, (part) => file.writeFile(part).catch(cannotWrite));
    // A network file system may report a full disk only now.
    await file.sync().catch(cannotWrite);
    await file.close().catch(cannotWrite);
    await publish(temporary, path, backup.sha256).catch(cannotWrite);
    return backup;
  } catch (error) {
    throw asDownloadError(error);
  } finally {
    await file.close().catch(() => undefined);
    await rm(temporary, { force: true });
    cancelCleanup();
  }
}

async function publish(temporary: string, path: string, sha256: string): Promise<void> {
  const hash = createHash("sha256");
  for await (const part of createReadStream(temporary)) hash.update(part);
  if (hash.digest("hex") !== sha256) throw new Error("the stored copy differs from what was written");
  await rename(temporary, path);
  await syncDirectoryAsync(dirname(path)).catch((error: NodeJS.ErrnoException) => {
    // SMB and many FUSE file systems cannot sync a directory.
    if (!["EINVAL", "ENOTSUP", "ENOSYS"].includes(error.code ?? "")) throw error;
  });
}

/** Like `receiveBackup`, but keeps the backup in memory. */
export function bufferBackup(parts: BackupParts): Promise<BufferedBackup> {
  return readIntoMemory(parts).catch((error: unknown) => {
    throw asDownloadError(error);
  });
}

function asReadError(name: string, error: Error): BackupError {
  if (error instanceof NewerVersionError) return newerReleaseError(name, error);
  return error instanceof SnapshotDamage
    ? new BackupError("damaged", `${name} is not a complete, valid backup: ${error.message}`, error)
    : new BackupError("file", `${name} cannot be read: ${error.message}`, error);
}

function asDownloadError(error: unknown): unknown {
  if (error instanceof NewerVersionError) return newerReleaseError("the downloaded backup", error);
  if (!(error instanceof SnapshotDamage)) return error;
  return new BackupError(
    "damaged",
    `the downloaded backup is incomplete or corrupt: ${error.message}`,
    error,
  );
}

function newerReleaseError(subject: string, error: NewerVersionError): BackupError {
  return new BackupError("newer", `${subject} requires a newer version of Holdfast: ${error.message}`, error);
}

async function readIntoMemory(parts: BackupParts): Promise<BufferedBackup> {
  const received: Uint8Array[] = [];
  const backup = await read(parts, (part) => received.push(part));
  return { ...backup, content: Buffer.concat(received) };
}

async function read(parts: BackupParts, copy?: (part: Uint8Array) => unknown): Promise<Backup> {
  const reader = new SnapshotReader();
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const part of parts) {
    reader.add(part);
    hash.update(part);
    bytes += part.length;
    await copy?.(part);
  }
  return { loaded: reader.end(), sha256: hash.digest("hex"), bytes };
}

/**
 * Calls `remove` on any process exit except SIGKILL. Used for files that contain session IDs and must not
 * outlive the process. Returns a function that cancels the cleanup.
 */
export function removeOnExit(remove: () => void): () => void {
  const end = (_: NodeJS.Signals, number: number): never => process.exit(128 + number);
  const signals = ["SIGHUP", "SIGINT", "SIGTERM"] as const;
  process.on("exit", remove);
  for (const signal of signals) process.on(signal, end);
  return () => {
    process.off("exit", remove);
    for (const signal of signals) process.off(signal, end);
  };
}
