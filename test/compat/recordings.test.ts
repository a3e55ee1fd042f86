/**
 * Checks compatibility with each release. The current build must decode the release's log,
 * snapshots and backup to the same values as the release did. The last release must also be able to read what
 * the current build writes.
 */
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { present } from "../../src/base/assert.ts";
import { decodeCommand, encodeCommand } from "../../src/core/codec/command.ts";
import { decodeEntry, encodeEntry } from "../../src/core/codec/entry.ts";
import { apply } from "../../src/core/locks/machine.ts";
import { floorVersion } from "../../src/core/locks/old-rules.ts";
import { createLockState } from "../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../src/core/locks/records.ts";
import { stateHash } from "../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../src/core/locks/snapshot/image.ts";
import { chunksOf } from "../../src/server/node/snapshot-maker.ts";
import { type LoadedSnapshot, SnapshotReader } from "../../src/server/node/snapshot-reader.ts";
import { readBackup } from "../../src/server/snapshots/backup-file.ts";
import { addUsedFeatures } from "./features.ts";
import { backupPath, type RecordedSnapshot, readRecording, recordingsFolder, releases } from "./recording.ts";
import { lastRelease } from "./released/breaks.ts";

it("the release list matches the recordings on disk", () => {
  expect(readdirSync(recordingsFolder).sort()).toEqual(releases.toSorted());
});

describe.each(releases)("the recording of release %s", (release) => {
  const { features, histories } = readRecording(release);
  const entries = histories.flatMap((history) => history.entries);
  const snapshots = histories.flatMap((history) => history.snapshots);

  it("uses every record kind, command, field and enum value of the release", () => {
    const used = new Set<string>();
    for (const { kind, command } of entries) {
      addUsedFeatures(kind, "entry", used);
      addUsedFeatures(command, "command", used);
    }
    for (const record of snapshots.flatMap(({ state }) => state.records))
      addUsedFeatures(record, "record", used);

    expect(features).toContain("record(claim).grant.fence:number");
    expect(features.filter((feature) => !used.has(feature))).toEqual([]);
  });

  it("has entries that decode to the recorded commands", () => {
    for (const { bytes, kind, command } of entries) {
      const entry = decodeEntry(Buffer.from(bytes, "base64"));
      const decoded = entry.kind === "command" ? decodeCommand(entry.data) : undefined;

      expect({ kind: entry.kind, command: decoded }).toEqual({ kind, command });
    }
  });

  it("has logs that reproduce the recorded states when replayed", () => {
    for (const history of histories) {
      const state = createLockState();
      for (const { bytes } of history.entries) {
        const { index, time, kind, data } = decodeEntry(Buffer.from(bytes, "base64"));
        const command = kind === "command" ? decodeCommand(data) : undefined;
        apply(state, { index, time, command, isConfiguration: kind === "configuration" });

        const snapshot = history.snapshots.find(({ header }) => header.last.index === index);
        if (snapshot !== undefined) expectState(state, snapshot, `seed ${history.seed}, entry ${index}`);
      }
    }
  });

  it("has snapshots that restore the recorded states", () => {
    for (const snapshot of snapshots) expectLoaded(load(snapshot), snapshot);
  });

  // A member can take a snapshot before the leader has raised the version.
  it("has snapshots whose states the current build stores and restores", () => {
    for (const snapshot of snapshots)
      expectLoaded(load({ ...snapshot, bytes: rewritten(snapshot) }), snapshot);
  });

  it("has a backup that restores the recorded state", async () => {
    const file = readFileSync(backupPath(release), "base64");
    const source = snapshots.find(({ bytes }) => bytes === file);

    const { loaded } = await readBackup(backupPath(release));

    expectLoaded(loaded, present(source, "the snapshot that the backup was copied from"));
  });
});

// A member that still runs it receives entries and snapshots from an upgraded leader.
describe("the last release's recording", () => {
  const { histories } = readRecording(lastRelease);

  it("has entries that the current build reproduces byte for byte", () => {
    for (const { bytes } of histories.flatMap(({ entries }) => entries)) {
      const entry = decodeEntry(Buffer.from(bytes, "base64"));
      const data = entry.kind === "command" ? encodeCommand(decodeCommand(entry.data)) : entry.data;

      expect(Buffer.from(encodeEntry({ ...entry, data })).toString("base64")).toBe(bytes);
    }
  });

  it("has snapshots that the current build reproduces byte for byte, from the floor version on", () => {
    const snapshots = histories
      .flatMap((history) => history.snapshots)
      .filter(({ state }) => state.version >= floorVersion);

    expect(snapshots).not.toEqual([]);
    for (const snapshot of snapshots) expect(rewritten(snapshot)).toBe(snapshot.bytes);
  });
});

function rewritten(snapshot: RecordedSnapshot): string {
  const { state } = load(snapshot);
  return Buffer.concat([...chunksOf(snapshot.header, state, stateHash(state))]).toString("base64");
}

function load({ bytes }: RecordedSnapshot): LoadedSnapshot {
  const reader = new SnapshotReader();
  reader.add(Buffer.from(bytes, "base64"));
  return reader.end();
}

function expectLoaded(
  { state, clusterId, last, configuration }: LoadedSnapshot,
  recorded: RecordedSnapshot,
): void {
  expect({ clusterId, last, configuration }).toEqual(recorded.header);
  expectState(state, recorded, `snapshot ${last.index}`);
}

/** Tolerates an unset field added by a later build, because `toEqual` ignores undefined properties. */
function expectState(state: MachineState, { state: recorded }: RecordedSnapshot, where: string): void {
  const records = Array.from(imageOf(state), normalize);
  const current = { version: state.version, hash: stateHash(state), records };
  expect(current, where).toEqual({ ...recorded, records: recorded.records.map(normalize) });
}

/**
 * Flattens `terms`, because the first release stored a claim's terms among its other fields. An overdrawn sweep
 * budget is stored as 0.
 */
function normalize(record: object): object {
  const { terms, budgetLeft, ...rest } = record as { readonly terms?: object; readonly budgetLeft?: number };
  return { ...rest, ...terms, budgetLeft: budgetLeft && Math.max(0, budgetLeft) };
}
