/**
 * Writes the first snapshot for an initial member that is being restored from a backup. The snapshot holds
 * the backup's state, adjusted for a new cluster, and the log starts after the snapshot. Every initial member
 * writes identical bytes.
 */
import { type Roster, rosterMembers } from "../../base/identity.ts";
import { prepareRestore } from "../../core/locks/snapshot/restored.ts";
import { createConfiguration } from "../../core/raft/configuration.ts";
import type { LogBoundary } from "../../core/raft/types.ts";
import type { SnapshotFiles } from "../storage/contract.ts";
import { writeSnapshot } from "./snapshot-maker.ts";
import type { LoadedSnapshot } from "./snapshot-reader.ts";

/**
 * Writes the snapshot and resolves with the log's starting boundary. Mutates `backup`, which must not be
 * reused. Rejects on an I/O error.
 */
export function writeRestored(
  files: SnapshotFiles,
  backup: LoadedSnapshot,
  { clusterId, founders }: { readonly clusterId: string; readonly founders: Roster },
): Promise<LogBoundary> {
  const { state } = backup;
  prepareRestore(state);
  const last = { ...backup.last, index: state.revision, time: state.now };
  const configuration = { index: 0, configuration: createConfiguration(rosterMembers(founders)) };
  return new Promise((resolve, reject) => {
    writeSnapshot(files, { clusterId, last, configuration }, state, (result) => {
      if (result.kind === "made") resolve(last);
      else reject(result.error);
    });
  });
}
