/** The checks and warnings that `cluster restore` and `install --restore` share. Never writes. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { present } from "../../base/assert.ts";
import { restoreWaitMsMin, scheduledTtlMs } from "../../base/identity.ts";
import { countSessions, type MachineState } from "../../core/locks/records.ts";
import { grantedTtlMs } from "../../core/locks/settings.ts";
import type { BufferedBackup } from "../../server/snapshots/backup-file.ts";
import type { Seed } from "../../server/storage/data-directory.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { age } from "../messages.ts";
import { unusableFileFailure } from "./unusable-file.ts";

export interface RestoreOptions {
  readonly despiteClock?: boolean;
  readonly holdersAreGone?: boolean;
  readonly tokens?: "keep" | "expire";
}

export interface Restorable {
  /** The given backup. */
  readonly backup: BufferedBackup;
  readonly seed: Seed & { readonly waitMs: number };
}

const tokenNamesShownMax = 20;
/** The first bytes of compressed files, and the programs that read them. */
const compressions = Object.entries({
  "1f8b08": "gzip",
  "28b52ffd": "zstd",
  fd377a58: "xz",
  "425a68": "bzip2",
});

/** Reads and verifies a backup from a file, a pipe or `-`. Rejects with CliError if this host must not restore it. */
export async function readRestorable(path: string, options: RestoreOptions): Promise<Restorable> {
  if (path === "-" && process.stdin.isTTY) throw usageError("pipe a backup to stdin, or pass its file");
  const { BackupError, loadBackup } = await import("../../server/snapshots/backup-file.ts");
  const backup = await loadBackup(partsOf(path), path === "-" ? "stdin" : path).catch((error: Error) => {
    if (error instanceof BackupError && error.kind === "newer") throw unusableFileFailure(error);
    const detail = `${error.message}\nPass a complete file written by \`holdfast cluster backup\`.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "no-backup", detail }, error);
  });
  const { state } = backup.loaded;
  const { wallMsAtFloor } = await import("../../server/node/fence-floor.ts");
  checkClock(Math.max(state.wallMs, wallMsAtFloor(state.fence)), options.despiteClock === true);
  checkTokenChoice(state, options);
  const { content, sha256 } =
    options.tokens === "expire" && state.tokens.size > 0 ? await withExpiredTokens(backup) : backup;
  return {
    backup,
    seed: { content, sha256, waitMs: options.holdersAreGone === true ? 0 : leaseWaitMsOf(state) },
  };
}

function leaseWaitMsOf(state: MachineState): number {
  const settings = present(state.settings, "settings of a backup");
  const ttlMs = Math.max(scheduledTtlMs, grantedTtlMs(settings, settings.defaultTtlMs));
  return Math.max(restoreWaitMsMin, ttlMs + settings.lockDelayMs);
}

/** Neither choice is safe to assume: one revives deleted secrets, and the other locks every client out. */
function checkTokenChoice(state: MachineState, { tokens }: RestoreOptions): void {
  if (tokens !== undefined || state.tokens.size === 0) return;
  throw usageError(
    `the backup has access tokens, which may have been deleted or rotated since: ${formatTokenNames(state)}\n` +
      "Pass --tokens expire to re-enable them one by one afterward, or --tokens keep if none has changed. Use the same choice for every member.",
  );
}

/** Rewrites the backup, so that members that were restored with different choices refuse to bootstrap together. */
async function withExpiredTokens({ loaded }: BufferedBackup): Promise<Seed> {
  const [{ chunksOf }, { stateHash }] = await Promise.all([
    import("../../server/node/snapshot-maker.ts"),
    import("../../core/locks/snapshot/hash.ts"),
  ]);
  const { clusterId, last, configuration } = loaded;
  // The backup's own time may be in the future of this cluster's clocks.
  const expired = Array.from(
    loaded.state.tokens,
    ([name, token]) => [name, { ...token, expiresWallMs: 0, oldSecret: undefined }] as const,
  );
  const state = { ...loaded.state, tokens: new Map(expired) };
  const content = Buffer.concat([...chunksOf({ clusterId, last, configuration }, state, stateHash(state))]);
  return { content, sha256: createHash("sha256").update(content).digest("hex") };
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
    `this host's clock (${now}) is behind the backup's timestamp or fencing tokens (${then}), so those could be reused\n` +
    "Correct the clock on all hosts of the new cluster. If the old cluster's clock was ahead, pass --despite-clock, and never restore the same file twice.";
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "clock-behind", detail });
}

export function tokenNamesOf({ tokens }: MachineState): readonly string[] {
  return [...tokens.values()].map(({ name }) => name).sort();
}

function formatTokenNames(state: MachineState): string {
  const names = tokenNamesOf(state);
  return [...names.slice(0, tokenNamesShownMax), ...(names.length > tokenNamesShownMax ? ["…"] : [])].join(
    ", ",
  );
}

/** Describes what a restore does to clients and to their tokens. */
export function formatRestoreWarnings({ backup, seed }: Restorable, { tokens }: RestoreOptions): string {
  const { state } = backup.loaded;
  const lines = [
    `This creates a new cluster: ${countSessions(state)} ${countSessions(state) === 1 ? "session" : "sessions"} will end, and fencing tokens resume far above the old ones.`,
    seed.waitMs === 0
      ? "It grants locks as soon as it starts, because of --holders-are-gone."
      : `Once all members have started, it waits ${age(seed.waitMs)} for the old cluster's leases to end. Stop any client that took a lease with a longer TTL after the backup, such as OpenTofu or the edit hook.`,
  ];
  if (state.tokens.size === 0) return lines.join("\n");
  const advice =
    tokens === "keep"
      ? [
          `Warning: these tokens return to their state in the backup: ${formatTokenNames(state)}.`,
          "Secrets that were rotated or deleted since then work again, and newer secrets do not. Before clients connect, repeat those changes:",
          "  holdfast token set NAME --new-secret --now --to FILE",
          "  holdfast token delete NAME",
        ]
      : [
          `These tokens are restored as expired: ${formatTokenNames(state)}.`,
          "Re-enable each one that you still trust, with its secret from the backup or with a new one:",
          "  holdfast token set NAME --expires 0",
          "  holdfast token set NAME --expires 0 --new-secret --now --to FILE",
        ];
  return [...lines, ...advice].join("\n");
}
