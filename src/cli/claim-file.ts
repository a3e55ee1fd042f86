/**
 * The claim file, which `acquire --claim-file` writes and `release --claim-file` reads. It contains the
 * session ID, the claim ID and the cluster's endpoints. Only the file's owner can read it, because a session
 * ID is a secret. The file is written before the claim is requested. A crash therefore cannot leave behind a
 * claim with unknown IDs.
 */
import { randomUUID } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isClaimId, isSessionId } from "../api/names.ts";
import { CliError, exitCodes, usageError } from "./exit-codes.ts";

export interface SavedClaim {
  readonly lock: string;
  readonly claimId: string;
  readonly sessionId: string;
  /** True if the session was opened for this claim and is closed when the claim is released. */
  readonly ownSession: boolean;
  /** Absent until the claim is held. */
  readonly fence?: number | undefined;
  readonly endpoints: readonly string[];
}

/** The claim file written by a single `acquire` command. */
export class ClaimFile {
  readonly path: string;
  #isOurs = false;

  constructor(path: string) {
    this.path = path;
  }

  /**
   * Replaces the record atomically. The first write throws CliError (73) if the file already exists. That
   * file may be the only record of a held claim.
   */
  write(record: SavedClaim): void {
    const { path } = this;
    const temporary = `${path}.${process.pid}.tmp`;
    write(this.#isOurs ? temporary : path, record, this.#isOurs ? "w" : "wx");
    if (this.#isOurs) renameSync(temporary, path);
    this.#isOurs = true;
  }

  remove(): void {
    if (this.#isOurs) rmSync(this.path, { force: true });
  }
}

const temporaryName = /^holdfast-claim-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** A lease outlasts its TTL while the cluster has no leader. */
const keptMs = 3_600_000;

/**
 * Saves a claim whose caller named no file. Returns the path, or undefined if it cannot be written. The file's
 * modification time is the end of its lease, by which a later call deletes it.
 */
export function writeTemporaryClaimFile(record: SavedClaim, leftMs: number): string | undefined {
  const path = join(tmpdir(), `holdfast-claim-${randomUUID()}`);
  try {
    deleteExpiredFiles();
    write(path, record, "wx");
    utimesSync(path, new Date(), new Date(Date.now() + leftMs));
    return path;
  } catch {
    // The claim is held, and ends with its TTL.
    return undefined;
  }
}

function deleteExpiredFiles(): void {
  try {
    for (const name of readdirSync(tmpdir()).filter((each) => temporaryName.test(each))) {
      const path = join(tmpdir(), name);
      const stats = lstatSync(path, { throwIfNoEntry: false });
      const isOwn = stats?.isFile() === true && stats.uid === (process.getuid?.() ?? stats.uid);
      if (isOwn && stats.mtimeMs + keptMs < Date.now()) rmSync(path, { force: true });
    }
  } catch {
    // A directory may be writable but not readable.
  }
}

/**
 * Reads a claim file. Throws CliError with exit code 73 if it is unreadable, or 64 if it is not a claim file.
 */
export function readClaimFile(path: string): SavedClaim {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = code === "ENOENT" ? "no such file (was the claim already released?)" : message;
    throw fileError(`cannot read the claim file ${path}: ${reason}`, error);
  }
  try {
    const record = JSON.parse(text) as SavedClaim;
    const { lock, claimId, sessionId, ownSession, endpoints } = record;
    const isValid =
      typeof lock === "string" &&
      isClaimId(String(claimId)) &&
      isSessionId(String(sessionId)) &&
      typeof ownSession === "boolean" &&
      Array.isArray(endpoints);
    if (isValid) return record;
  } catch {
    // Invalid JSON: fall through to the usage error below.
  }
  const detail = `${path} is not a claim file\nPass the file that \`holdfast acquire --claim-file\` wrote.`;
  throw usageError(detail);
}

function write(path: string, record: SavedClaim, flag: "wx" | "w"): void {
  try {
    const text = `${JSON.stringify({ format: 1, ...record }, undefined, 2)}\n`;
    writeFileSync(path, text, { flag, mode: 0o600, flush: true });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const detail =
      code === "EEXIST"
        ? `the claim file ${path} already exists and may be the only record of a held claim\nRelease the claim with \`holdfast release --claim-file ${path}\`, or delete the file.`
        : `cannot write the claim file ${path}: ${message}\nChoose a path in an existing, writable directory.`;
    throw fileError(detail, error);
  }
}

function fileError(detail: string, cause: unknown): CliError {
  return new CliError({ exitCode: exitCodes.cannotCreate, code: "claim-file", detail }, cause);
}
