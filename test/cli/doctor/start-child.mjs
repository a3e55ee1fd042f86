/**
 * Runs the storage part of server startup on each directory in turn, and prints one JSON line per outcome.
 * Runs in its own process, because LevelDB may abort.
 *
 * Usage: start-child.mjs DATA...
 */
import { writeFileSync } from "node:fs";
import { rosterMembers } from "../../../dist/base/identity.js";
import { loadStart } from "../../../dist/server/node/snapshot-loader.js";
import { openDataDirectory } from "../../../dist/server/storage/data-directory.js";
import { DataDirectoryError } from "../../../dist/server/storage/failure.js";
import { openSnapshotFiles } from "../../../dist/server/storage/snapshot-files.js";

// Write synchronously, so that earlier results survive an abort.
for (const path of process.argv.slice(2))
  writeFileSync(process.stdout.fd, `${JSON.stringify(await outcome(path))}\n`);

async function outcome(path) {
  try {
    const opened = await openDataDirectory({ path, expect: { clusterName: "test", name: "n1" } });
    if (opened.kind === "new") return { kind: "new", exitCode: 0 };
    const { identity, storage, snapshotsPath } = opened;
    const scope = { clusterId: identity.clusterId, voters: rosterMembers(identity.founders) };
    const files = openSnapshotFiles(snapshotsPath);
    const load = await new Promise((resolve) => loadStart(files, storage.restored, scope, resolve));
    await storage.close();
    if (load.kind === "loaded") return { kind: "sound", exitCode: 0, warnings: load.start.damaged };
    // Same message as in src/server/state-loader.ts.
    const what = `${path} is damaged: ${load.kind === "damaged" ? load.why : load.error.message}`;
    throw new DataDirectoryError("damaged", what);
  } catch (error) {
    return { kind: error.code, exitCode: error.exitCode, text: error.message };
  }
}
