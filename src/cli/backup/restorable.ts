/** The checks and warnings that `cluster restore` and `install --restore` share. Never writes. */
import { createReadStream } from "node:fs";
import { countSessions, type MachineState } from "../../core/locks/records.ts";
import type { BufferedBackup } from "../../server/snapshots/backup-file.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { unusableFileFailure } from "./unusable-file.ts";

const tokenNamesShownMax = 20;
/** The first bytes of compressed files, and the programs that read them. */
const compressions = Object.entries({
  "1f8b08": "gzip",
  "28b52ffd": "zstd",
  fd377a58: "xz",
  "425a68": "bzip2",
});

/** Reads and verifies a backup from a file, a pipe or `-`. Rejects with CliError if this host must not restore it. */
export async function readRestorable(path: string, ignoresClock: boolean): Promise<BufferedBackup> {
  if (path === "-" && process.stdin.isTTY) throw usageError("pipe a backup to stdin, or pass its file");
  const { BackupError, loadBackup } = await import("../../server/snapshots/backup-file.ts");
  const backup = await loadBackup(partsOf(path), path === "-" ? "stdin" : path).catch((error: Error) => {
    if (error instanceof BackupError && error.kind === "newer") throw unusableFileFailure(error);
    const detail = `${error.message}\nPass a complete file written by \`holdfast cluster backup\`.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "no-backup", detail }, error);
  });
  checkClock(backup.loaded.state.wallMs, ignoresClock);
  return backup;
}

async function* partsOf(path: string): AsyncGenerator<Buffer, void> {
  const isStdin = path === "-" || path === "/dev/stdin";
  let isFirst = true;
  for await (const part of (isStdin ? process.stdin : createReadStream(path)) as AsyncIterable<Buffer>) {
    const compression = compressions.find(
      ([magic]) => isFirst && part.toString("hex", 0, 4).startsWith(magic),
    );
    if (compression !== undefined)
      throw new Error(`it is compressed; pipe it through \`${compression[1]} -dc\`, and restore from -`);
    isFirst = false;
    yield part;
  }
}

/**
 * The new cluster derives its first fencing token from the clock. If the clock is behind the time recorded in
 * the backup, fencing tokens could be issued twice.
 */
function checkClock(backupMs: number, ignoresClock: boolean): void {
  if (ignoresClock || Date.now() >= backupMs) return;
  const [now, then] = [Date.now(), backupMs].map((ms) => new Date(ms).toISOString());
  const detail =
    `this host's clock (${now}) is behind the backup's timestamp (${then}), so fencing tokens could be reused\n` +
    "Correct the clock on all hosts of the new cluster. If the old cluster's clock was ahead, pass --despite-clock, and never restore the same file twice.";
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "clock-behind", detail });
}

export function tokenNamesOf({ tokens }: MachineState): readonly string[] {
  return [...tokens.values()].map(({ name }) => name).sort();
}

/** Describes what a restore does to clients and to their tokens. */
export function formatRestoreWarnings(state: MachineState): string {
  const lines = [
    `This creates a new cluster: ${countSessions(state)} ${countSessions(state) === 1 ? "session" : "sessions"} will end, and fencing tokens resume far above the old ones.`,
    "Clients of the old cluster may act on their locks until their leases expire. Stop them, or wait for the longest TTL in use to elapse after the old cluster stopped.",
  ];
  const names = tokenNamesOf(state);
  if (names.length === 0) return lines.join("\n");
  const shown = [...names.slice(0, tokenNamesShownMax), ...(names.length > tokenNamesShownMax ? ["…"] : [])];
  return [
    ...lines,
    `Warning: these tokens return to their state in the backup: ${shown.join(", ")}.`,
    "Secrets that were rotated or deleted since then work again, and newer secrets do not. Before clients connect, repeat those changes:",
    "  holdfast token set NAME --new-secret --now --to FILE",
    "  holdfast token delete NAME",
  ].join("\n");
}
