/**
 * Opens a directory and loads its state the way a node does at startup, but without running the node. Opening
 * modifies the directory, so use this only on copies.
 */
import { existsSync } from "node:fs";
import { NewerFormatError } from "../../core/codec/entry.ts";
import {
  entriesBeforeSnapshot,
  loadStart,
  type StartLoad,
  type StartState,
} from "../../server/node/snapshot-loader.ts";
import type { SnapshotFiles } from "../../server/storage/contract.ts";
import {
  type BootstrappedDirectory,
  type NewDirectory,
  openDataDirectory,
} from "../../server/storage/data-directory.ts";
import { DamageError } from "../../server/storage/failure.ts";
import { openSnapshotFiles } from "../../server/storage/snapshot-files.ts";

export type TrialStart =
  | { readonly directory: NewDirectory; readonly start: undefined }
  | { readonly directory: BootstrappedDirectory; readonly start: StartState };

/**
 * Resolves once the directory is open, or rejects with the error that a real startup would fail with.
 * `snapshotsPath` is the original snapshot directory, which is never modified.
 */
export async function startAs(
  target: Pick<Parameters<typeof openDataDirectory>[0], "path" | "expect">,
  snapshotsPath: string,
): Promise<TrialStart> {
  const files = readOnlyFiles(snapshotsPath);
  try {
    return await startWith(target, files, entriesBeforeSnapshot);
  } finally {
    await files.close();
  }
}

async function startWith(
  target: Parameters<typeof startAs>[0],
  files: SnapshotFiles,
  before: number,
): Promise<TrialStart> {
  // Not streamed, because `salvage.ts` applies the loaded entries.
  const directory = await openDataDirectory({ ...target, entriesBefore: before });
  if (directory.kind === "new") return { directory, start: undefined };
  const scope = { clusterId: directory.identity.clusterId ?? "" };
  const { restored } = directory.storage;
  const load = await new Promise<StartLoad>((resolve) => loadStart(files, restored, scope, resolve));
  if (load.kind === "loaded") return { directory, start: load.start };
  await directory.storage.close();
  if (load.kind === "newer-version") throw new NewerFormatError(load.error.message);
  if (load.kind === "failed") throw load.error;
  if (load.isMoreHeld) return startWith(target, files, Infinity);
  throw new DamageError(load.why);
}

/**
 * Returns read-only snapshot files for a trial start: nothing is written or removed. A missing directory
 * counts as empty, because a real start would create it.
 */
function readOnlyFiles(path: string): SnapshotFiles {
  const unused = (): never => {
    throw new Error("a trial start must not write snapshots");
  };
  const readOnly = {
    keepOnly: (_from, _to, done) => setImmediate(done, undefined),
    create: unused,
  } satisfies Pick<SnapshotFiles, "keepOnly" | "create">;
  if (!existsSync(path)) {
    return {
      ...readOnly,
      list: (done) => setImmediate(done, undefined, []),
      read: (_index, _offset, _bytesMax, done) => setImmediate(done, undefined, undefined),
      close: async () => {},
    };
  }
  const files = openSnapshotFiles(path);
  return {
    ...readOnly,
    list: (done) => files.list(done),
    read: (index, offset, bytesMax, done) => files.read(index, offset, bytesMax, done),
    close: () => files.close(),
  };
}
