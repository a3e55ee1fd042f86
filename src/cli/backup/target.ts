/**
 * Where a backup is written: a file, stdout, or another stream such as a named pipe. Storing succeeds only if
 * the stored file was verified, or the whole stream was written. Never replaces a link, a pipe or a device.
 */
import { fstatSync, lstatSync, readlinkSync, realpathSync, type Stats, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Backup, BackupParts } from "../../server/snapshots/backup-file.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";

export type BackupTarget =
  | { readonly kind: "file" | "stream"; readonly path: string }
  | { readonly kind: "stdout" };

/** Throws CliError if a backup must not be written to `path`. */
export function backupTargetOf(path: string, isForced = false): BackupTarget {
  const found = path === "-" ? undefined : inspect(path);
  if (path === "-" || (found !== undefined && isStdout(found))) {
    if (process.stdout.isTTY) throw usageError("a backup is binary: redirect stdout to a file or a pipe");
    const stderr = fstatSync(2);
    if (isStdout(stderr) && !stderr.isCharacterDevice())
      throw usageError(
        "stderr is merged into stdout, as by 2>&1 or nohup, so messages would corrupt the backup: redirect stderr elsewhere",
      );
    return { kind: "stdout" };
  }
  if (found?.isFIFO() || found?.isCharacterDevice()) return { kind: "stream", path };
  if (found === undefined || (found.isFile() && isForced)) return { kind: "file", path: followLinks(path) };
  const detail = found.isFile()
    ? `${path} already exists\nChoose another path, or overwrite it with --force.`
    : `${path} is neither a file nor a pipe\nPass a file name.`;
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "exists", detail });
}

/** Rejects with BackupError, CliError or the error from `parts`. */
export async function storeBackup(parts: BackupParts, target: BackupTarget): Promise<Backup> {
  const { bufferBackup, receiveBackup } = await import("../../server/snapshots/backup-file.ts");
  if (target.kind === "file") return receiveBackup(parts, target.path);
  // Verify first, because bytes written to a pipe cannot be retracted.
  const { content, ...backup } = await bufferBackup(parts);
  try {
    await (target.kind === "stdout" ? writeToStdout(content) : writeFile(target.path, content));
  } catch (error) {
    const name = target.kind === "stdout" ? "stdout" : target.path;
    const detail = `cannot write the backup to ${name} (${errorMessageOf(error)})\nCheck the command or device that receives it, then retry.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
  return backup;
}

function inspect(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch (error) {
    const detail = `cannot write ${path}: ${errorMessageOf(error)}\nChoose a path in a writable directory.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
}

function isStdout({ dev, ino }: Stats): boolean {
  const stdout = fstatSync(1);
  return ino !== 0 && stdout.ino === ino && stdout.dev === dev;
}

/** Unlike `realpath`, this accepts a link whose target does not exist yet. `inspect` has ruled out a loop. */
function followLinks(path: string): string {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return path;
  return followLinks(resolve(realpathSync(dirname(path)), readlinkSync(path)));
}

function writeToStdout(content: Uint8Array): Promise<void> {
  return new Promise((done, fail) =>
    process.stdout.write(content, (error) => (error ? fail(error) : done())),
  );
}
