/** The clock check of a restore, without which two restores could issue the same fencing tokens. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readRestorable } from "../../../src/cli/backup/restorable.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import { fenceFloorAt } from "../../../src/server/node/fence-floor.ts";
import { chunksOf } from "../../../src/server/node/snapshot-maker.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

function writeBackup(wallMs: number, fence: number): string {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  const state = Object.assign(new TestMachine().state, { wallMs, fence });
  const last = { index: state.revision, term: 1, time: state.now, chain: 0 };
  const configuration = { index: 0, configuration: createConfiguration(["n1@1"]) };
  const header = { clusterId: state.clusterId ?? "", last, configuration };
  const path = join(temporary.path, "backup");
  writeFileSync(path, Buffer.concat([...chunksOf(header, state, stateHash(state))]));
  return path;
}

const [pastMs, futureMs] = [Date.now() - 3_600_000, Date.now() + 3_600_000];

it.each([
  ["timestamp", futureMs, fenceFloorAt(pastMs)],
  ["fencing token counter", pastMs, fenceFloorAt(futureMs)],
])("a backup whose %s is ahead of the clock needs --despite-clock", async (_, wallMs, fence) => {
  const path = writeBackup(wallMs, fence);

  await expect(readRestorable(path, {})).rejects.toMatchObject({ failure: { code: "clock-behind" } });
  await expect(readRestorable(path, { despiteClock: true })).resolves.toHaveProperty("seed");
  await expect(readRestorable(writeBackup(pastMs, fenceFloorAt(pastMs)), {})).resolves.toHaveProperty("seed");
});
