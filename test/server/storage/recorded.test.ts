/**
 * Compatibility tests on recorded data that all later versions must read. The data consists of an initial
 * member's directory, a removed member's directory and a backup. The initial member's directory has
 * snapshots, a membership change and later entries. Never regenerate `test/compat/fixtures/recorded-1`; add a
 * new directory for each new format. `recorded-2` has format 3 snapshots.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { decodeCommand } from "../../../src/core/codec/command.ts";
import { checkLockState } from "../../../src/core/locks/invariants.ts";
import { apply } from "../../../src/core/locks/machine.ts";
import { stateHash, stateHashByName } from "../../../src/core/locks/snapshot/hash.ts";
import { decodeConfiguration } from "../../../src/core/raft/configuration.ts";
import { loadStart, type StartLoad } from "../../../src/server/node/snapshot-loader.ts";
import { readBackup } from "../../../src/server/snapshots/backup-file.ts";
import { openDataDirectory } from "../../../src/server/storage/data-directory.ts";
import { identityFileName } from "../../../src/server/storage/identity.ts";
import { openSnapshotFiles } from "../../../src/server/storage/snapshot-files.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";

const recorded = fileURLToPath(new URL("../../compat/fixtures/recorded-1/", import.meta.url));
const clusterId = "4f441e97c329dc48a7b2c76bdb573f55";
const n1 = "n1@9e3eca0bbd2c72bca391b9ce5f8de61b";
const n2 = "n2@43172084d18da724916755dc41d1f96a";
/** The state hash after entry 213, as reported by the node that wrote the data. */
const hash = "0b23bc48db2376";

let temporary: TemporaryDirectory;

beforeEach(() => {
  temporary = temporaryDirectory();
});

afterEach(() => temporary.remove());

function copyOf(name: string, from = recorded): string {
  const path = join(temporary.path, name);
  cpSync(join(from, name), path, { recursive: true });
  return path;
}

test.each([213, 162])(
  "a recorded data directory of an initial member starts from its snapshot at index %i",
  async (from) => {
    const path = copyOf("n1");
    const identity = readFileSync(join(path, identityFileName), "utf8");
    const opened = await openDataDirectory({ path, expect: { clusterName: "recorded", name: "n1" } });
    if (opened.kind !== "founded") throw new Error("expected a bootstrapped directory");
    const { storage, snapshotsPath } = opened;
    const files = openSnapshotFiles(snapshotsPath);
    const { restored } = storage;
    const stored = from === 213 ? restored : { ...restored, snapshot: restored.boundary };
    const load = await new Promise<StartLoad>((done) => loadStart(files, stored, { clusterId }, done));
    if (load.kind !== "loaded") throw new Error(JSON.stringify(load));
    const { state, snapshot } = load.start;
    for (const { index, time, kind, data } of restored.entries)
      if (index > state.revision)
        apply(state, { index, time, command: kind === "command" ? decodeCommand(data) : undefined });
    await files.close();
    await storage.close();

    checkLockState(state);
    expect(snapshot?.index).toBe(from);
    expect(restored).toMatchObject({ hardState: { currentTerm: 1, votedFor: n1 }, step: 217 });
    expect(stateHashByName(state)).toBe(hash);
    expect(state).toMatchObject({ clusterId, revision: 213, heldCount: 201, waitingCount: 1 });
    expect(state.settings?.lockDelayMs).toBe(700);
    expect(state.resources.get("gpu")).toMatchObject({ capacity: 3 });
    // Opening must not rewrite the identity file.
    expect(readFileSync(join(path, identityFileName), "utf8")).toBe(identity);
  },
);

test("the recorded log and snapshot contain the membership history", async () => {
  const opened = await openDataDirectory({
    path: copyOf("n1"),
    expect: { clusterName: "recorded", name: "n1" },
  });
  if (opened.kind !== "founded") throw new Error("expected a bootstrapped directory");
  const { entries } = opened.storage.restored;
  const configurations = entries.filter(({ kind }) => kind === "configuration");
  await opened.storage.close();

  expect(configurations.map(({ data }) => decodeConfiguration(data))).toEqual([
    { voters: [n1], outgoing: [], wished: [] },
  ]);
  expect(readFileSync(join(recorded, "n1/snapshots/162.snap")).includes(n2)).toBe(true);
});

test("a removed member's recorded directory is rejected with exit code 72", async () => {
  const opening = openDataDirectory({ path: copyOf("n2"), expect: { clusterName: "recorded", name: "n2" } });

  await expect(opening).rejects.toMatchObject({ code: "removed", exitCode: 72 });
});

test("the recorded backup is intact and has the same state as the recorded directory", async () => {
  const { loaded, sha256 } = await readBackup(join(recorded, "all.backup"));

  expect(sha256).toBe("2ebb3c770a2bde6a36348f819c691bbae877355f7a4ea7d972c379dd483d7ea9");
  expect(loaded).toMatchObject({ clusterId, last: { index: 213, term: 1 } });
  expect(loaded.configuration.configuration.voters).toEqual([n1]);
  expect(stateHashByName(loaded.state)).toBe(hash);
});

test("a recorded directory and backup with format 3 snapshots can be read", async () => {
  const second = fileURLToPath(new URL("../../compat/fixtures/recorded-2/", import.meta.url));
  const path = copyOf("n1", second);
  const opened = await openDataDirectory({ path, expect: { clusterName: "recorded", name: "n1" } });
  if (opened.kind !== "founded") throw new Error("expected a bootstrapped directory");
  const { storage, snapshotsPath } = opened;
  const files = openSnapshotFiles(snapshotsPath);
  const load = await new Promise<StartLoad>((done) =>
    loadStart(files, storage.restored, { clusterId }, done),
  );
  if (load.kind !== "loaded") throw new Error(JSON.stringify(load));
  const { state, snapshot, damaged } = load.start;
  await files.close();
  await storage.close();
  const { loaded } = await readBackup(join(second, "all.backup"));

  expect([snapshot?.index, damaged, storage.restored.entries.at(-1)?.index]).toEqual([267, [], 268]);
  // The hash that `holdfast doctor` reported in the build that wrote the data.
  expect(stateHash(state)).toBe("1bdb2239418b6e");
  expect(stateHash(loaded.state)).toBe("1bdb2239418b6e");
  expect(state.resources.get("alone/1")?.queue.size).toBe(1);
  expect(state.resources.get("shared/3")?.holders.size).toBe(2);
  expect(state.claims.get("alone-39")?.end?.reason).toBe("released");
});
