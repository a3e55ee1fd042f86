/**
 * Operator-facing errors for a data directory that cannot be created, used or trusted. The composition root
 * prints `message` and exits with `exitCode`. None of these errors is retried or repaired.
 */
import { constants } from "node:os";
import { InvariantError, unreachable } from "../../base/assert.ts";
import { DecodeError, NewerFormatError } from "../../core/codec/entry.ts";

export type DataDirectoryCode =
  /** No data directory exists at this path, because `init` never ran. */
  | "missing"
  /** `init` found existing files in the directory. */
  | "not-empty"
  /** Another process has the directory open. */
  | "in-use"
  /** The directory belongs to a node with a different name. */
  | "wrong-node"
  /** The node was removed from its cluster. */
  | "removed"
  /** The directory belongs to a cluster with a different name. */
  | "wrong-cluster"
  /** The directory was written by a newer version of Holdfast. */
  | "newer-format"
  /** An operating system error: not a directory, permission denied, disk full or a read error. */
  | "unusable"
  /** The records are corrupt or contradict each other. */
  | "damaged"
  /** The records are intact, but older than what this node has acknowledged. */
  | "lost";

/**
 * A data directory error. Exit codes: 73 if the directory cannot be created or used, 78 if it does not match
 * this configuration, 72 if the node was removed from its cluster, and 70 if the data cannot be trusted.
 */
export class DataDirectoryError extends Error {
  override readonly name = "DataDirectoryError";
  readonly code: DataDirectoryCode;
  readonly exitCode: 70 | 72 | 73 | 78;

  /** `what` describes what happened. */
  constructor(code: DataDirectoryCode, what: string, cause?: unknown) {
    super(`${what}\n${remedyFor(code)}`, cause === undefined ? undefined : { cause });
    this.code = code;
    this.exitCode = exitCodeOf(code);
  }
}

/**
 * Thrown if stored bytes are corrupt or records contradict each other. `data-directory.ts` reports it as
 * `damaged`.
 */
export class DamageError extends Error {
  override readonly name = "DamageError";
}

/**
 * Thrown if the store or the anchor is missing acknowledged data. `data-directory.ts` reports it as `lost`.
 */
export class LossError extends Error {
  override readonly name = "LossError";
}

/**
 * Returns true if opening failed because this process or another already has the database open. Checks the
 * message as well as the error code. The code alone is ambiguous: it is also returned when file locking is
 * unsupported or unavailable.
 */
export function isLocked(error: unknown): boolean {
  const cause = (error as Error | undefined)?.cause as { code?: unknown; message?: unknown } | undefined;
  return cause?.code === "LEVEL_LOCKED" && lockHeldPattern.test(String(cause.message));
}

/**
 * Matches the error messages for a lock that is already held. LevelDB has its own message for a lock held by
 * this process, `fcntl` has two, and Windows has one. On Windows, the lock call fails for no other reason.
 */
const lockHeldPattern =
  /already held by process|Resource temporarily unavailable|Permission denied|^IO error: LockFile /;

/** Converts any startup error to a DataDirectoryError. Rethrows an InvariantError, because that is a bug. */
export function asDirectoryError(path: string, error: unknown): DataDirectoryError {
  if (error instanceof DataDirectoryError) return error;
  if (error instanceof InvariantError) throw error;
  if (error instanceof LossError)
    return new DataDirectoryError("lost", `${path} has lost data: ${error.message}`, error);
  if (error instanceof NewerFormatError) {
    return new DataDirectoryError(
      "newer-format",
      `${path} requires a newer version of Holdfast: ${error.message}`,
      error,
    );
  }
  if (error instanceof DamageError || error instanceof DecodeError) {
    return new DataDirectoryError("damaged", `${path} is damaged: ${error.message}`, error);
  }
  if (isLocked(error)) return new DataDirectoryError("in-use", `${path} is in use by another process`, error);
  if ((error as NodeJS.ErrnoException | undefined)?.code === "ENOENT") {
    return new DataDirectoryError("missing", `data directory ${path} does not exist`, error);
  }
  if (isEnvironmentError(error))
    return new DataDirectoryError("unusable", `cannot use ${path}: ${formatStorageError(error)}`, error);
  return new DataDirectoryError("damaged", `${path} is damaged: ${formatStorageError(error)}`, error);
}

/**
 * Retries a read once if it finds corruption, because marking a directory as damaged is permanent, and a bit
 * may have flipped in memory or on the way from the disk while the stored data is intact.
 */
export async function rereadOnDamage<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof DamageError || error instanceof DecodeError) return read();
    throw error;
  }
}

/**
 * Formats an error together with its cause, because `level` wraps LevelDB's message in "Database failed to
 * open".
 */
export function formatStorageError(error: unknown): string {
  const cause = (error as Error | undefined)?.cause;
  const text = error instanceof Error ? messageWithErrno(error) : String(error);
  return cause instanceof Error ? `${text} (${cause.message})` : text;
}

/**
 * Returns the error's message with the errno name filled in. Node has no message for some system errors, such
 * as ESTALE, EDQUOT and ENOLCK.
 */
function messageWithErrno({ message, errno }: NodeJS.ErrnoException): string {
  const name = Object.entries(constants.errno).find(([, number]) => number === -(errno ?? 0))?.[0];
  return name === undefined ? message : message.replace(/^Unknown system error -\d+/, name);
}

/**
 * Returns true for an operating system error. Such an error indicates a problem with the host, and the stored
 * bytes may still be intact. Any error with an errno counts except ENOENT, because a missing file is a
 * problem with the directory itself.
 */
export function isEnvironmentError(error: unknown): boolean {
  const { code, errno, cause } = (error ?? {}) as NodeJS.ErrnoException;
  if (typeof errno === "number") return code !== "ENOENT";
  if (code === "LEVEL_LOCKED") return true;
  if (code === "LEVEL_IO_ERROR") return !missingFilePattern.test(String(error));
  return cause !== undefined && isEnvironmentError(cause);
}

/**
 * Matches the error for a missing or empty file, which LevelDB reports only as the system's message text. An
 * empty table file produces "Invalid argument", because it cannot be memory-mapped.
 */
const missingFilePattern = /No such file or directory|Invalid argument/;

function exitCodeOf(code: DataDirectoryCode): 70 | 72 | 73 | 78 {
  switch (code) {
    case "missing":
    case "not-empty":
    case "in-use":
    case "unusable":
      return 73;
    case "wrong-node":
    case "wrong-cluster":
    case "newer-format":
      return 78;
    case "removed":
      return 72;
    case "damaged":
    case "lost":
      return 70;
    default:
      return unreachable(code);
  }
}

function remedyFor(code: DataDirectoryCode): string {
  switch (code) {
    case "missing":
      return (
        "For a new node, create it with `holdfast init`; otherwise pass the correct path with --data. If this node has run before, " +
        "do not run `init`: an empty directory gives it a new identity. Find the original directory (is a disk unmounted?). " +
        "`doctor`, `log dump` and `recover` take the path as an argument, without --data."
      );
    case "not-empty":
      return "`holdfast init` requires an empty directory. Choose another one, or start this one with `holdfast server`.";
    case "in-use":
      return (
        "Stop the process that is using it, or give this node its own directory. " +
        "If that process is a member, first check with `holdfast cluster status` that the others form a quorum without it."
      );
    case "wrong-node":
    case "wrong-cluster":
      return "Pass this node's own directory with --data, or the --id and --config that match this directory.";
    case "removed":
      return (
        "The data is kept, but this node will never vote again. To bring this host back, add it as a new member: " +
        "run `holdfast init --join` with a new data directory (and a new name, if another node now has this one), start the node, then run " +
        "`holdfast cluster add` on an existing member."
      );
    case "newer-format":
      return "The data is intact and unchanged. Start the node with the version that wrote it, or a newer one.";
    case "unusable":
      return (
        "Fix the path, its owner or its permissions, free up disk space, or resolve the system error above, then restart the " +
        "node. The data has not been marked as damaged: if the error was transient, as can happen with network storage, just restart."
      );
    case "damaged":
    case "lost":
      return (
        "This node will not start, because it may have lost votes or entries that it acknowledged. " +
        "The other nodes keep serving as long as they have a quorum. Check the disk. If this directory was replaced " +
        "with an older copy, restore the complete latest copy; otherwise leave it as it is. Never just delete it: " +
        "an empty directory gives the node a new identity. To replace this member, run `holdfast init --join` with a new data " +
        "directory, start the node, then run `holdfast cluster replace` on an existing member. " +
        "That needs a quorum, so first start any other nodes that are down. Use `holdfast recover` only if a majority of the nodes " +
        "is permanently lost: it leads to a new cluster, ends every session, and can lose acknowledged writes."
      );
    default:
      return unreachable(code);
  }
}
