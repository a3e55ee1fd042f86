/**
 * Loads the state that a member starts from, normally the latest snapshot referenced by the log. If that
 * snapshot is unreadable, falls back to an older snapshot or the empty state, provided that the log continues
 * from there without a gap.
 *
 * Deletes snapshots that the log does not reference, which are left by a crash between writing a snapshot and
 * recording it. Data from a newer version is rejected before anything is changed.
 */
import { versionRaisedBy } from "../../core/codec/command.ts";
import { checkVersion, NewerVersionError, newestVersion } from "../../core/locks/machine.ts";
import { createLockState } from "../../core/locks/packed/state.ts";
import type { TableOptions } from "../../core/locks/packed/table.ts";
import type { MachineState } from "../../core/locks/records.ts";
import { isSamePrefix, retainedAt } from "../../core/raft/chain.ts";
import type { ConfigurationAt, Entry, LogBoundary, LogIndex } from "../../core/raft/types.ts";
import type { SnapshotFiles, StoredState } from "../storage/contract.ts";
import {
  damageOr,
  type LoadedSnapshot,
  readWhole,
  SnapshotReader,
  type SnapshotScope,
} from "./snapshot-reader.ts";

/**
 * The number of log entries before the latest snapshot to load at startup. A follower that needs older
 * entries is sent the snapshot instead.
 */
export const entriesBeforeSnapshot = 10_000;

/** The initial state of the lock machine and the Raft core. */
export interface StartState {
  readonly state: MachineState;
  /**
   * The snapshot that this state was loaded from, and its configuration. Both are undefined for the empty
   * state.
   */
  readonly snapshot: LogBoundary | undefined;
  readonly configuration: ConfigurationAt | undefined;
  /** Operator-facing messages about the snapshots that could not be used. */
  readonly damaged: readonly string[];
  /** The claim table options, for this state and for any state installed later. */
  readonly table?: TableOptions | undefined;
}

export type StartLoad =
  | { readonly kind: "loaded"; readonly start: StartState }
  /**
   * No readable snapshot is recent enough for the loaded log to continue from it. If `isMoreHeld` is set,
   * older log entries exist on disk and loading them may help. Otherwise the member's data is damaged.
   */
  | { readonly kind: "damaged"; readonly why: string; readonly isMoreHeld: boolean }
  /** The data requires a lock machine version that this build does not support. */
  | { readonly kind: "newer-version"; readonly error: NewerVersionError }
  | { readonly kind: "failed"; readonly error: Error };

export function loadStart(
  files: SnapshotFiles,
  stored: StoredState,
  scope: SnapshotScope,
  done: (result: StartLoad) => void,
): void {
  const { boundary, logStart = boundary.index, snapshot } = stored;
  const damaged: string[] = [];
  const versionError = damageOr(() => checkEntries(stored.entries, scope.knownVersion ?? newestVersion));
  if (versionError instanceof NewerVersionError) return done({ kind: "newer-version", error: versionError });

  const finish = (loaded: LoadedSnapshot | undefined): void => {
    const { last, configuration } = loaded ?? {};
    files.keepOnly(logStart, last?.index ?? 0, (error) => {
      if (error !== undefined) return done({ kind: "failed", error });
      const state = loaded?.state ?? createLockState(scope.table);
      done({ kind: "loaded", start: { state, snapshot: last, configuration, damaged, table: scope.table } });
    });
  };

  const tryNext = (candidates: readonly LogIndex[]): void => {
    const [index, ...older] = candidates;
    if (index === undefined) {
      if (boundary.index === 0) return finish(undefined);
      return done({ kind: "damaged", why: damaged.join("; "), isMoreHeld: logStart < boundary.index });
    }
    const reader = new SnapshotReader(scope, index);
    const read = files.read.bind(files, index);
    readWhole(reader, read, (result) => {
      if (result.kind === "failed" || result.kind === "newer-version") return done(result);
      const problem = result.kind === "damaged" ? result.why : logMismatchOf(result.loaded.last, stored);
      if (result.kind === "loaded" && problem === undefined) return finish(result.loaded);
      damaged.push(`the snapshot at ${index} is unusable: ${problem}`);
      tryNext(older);
    });
  };

  if (snapshot === undefined) return finish(undefined);
  files.list((error, indexes) => {
    if (error !== undefined) return done({ kind: "failed", error });
    const older = indexes.filter((index) => index >= boundary.index && index < snapshot.index);
    tryNext([snapshot.index, ...older.reverse()]);
  });
}

/**
 * Throws NewerVersionError if an entry in this member's log raises the cluster version beyond what this build
 * supports. Uncommitted entries count too, because every member was running a newer build when the entry was
 * written.
 */
function checkEntries(entries: readonly Entry[], known: number): void {
  for (const { kind, data } of entries)
    if (kind === "command") checkVersion(versionRaisedBy(data) ?? 1, known);
}

/** Returns the reason why the snapshot does not match the log, or undefined if they match. */
function logMismatchOf(last: LogBoundary, { boundary, headers, entries }: StoredState): string | undefined {
  const stored = retainedAt({ boundary, entries: headers ?? entries }, last.index);
  return isSamePrefix(stored, last) ? undefined : "it does not match the log";
}
