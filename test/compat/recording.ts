/**
 * Reads and writes the recordings in `test/compat/fixtures/histories/<commit>`: the bytes that a release
 * wrote, alongside their decoded values.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";
import type { SnapshotHeader } from "../../src/core/codec/snapshot.ts";
import { root } from "../support/root.ts";

export interface Recording {
  /** Every feature that the release's types declare and that its lock machine can produce (`features.ts`). */
  readonly features: readonly string[];
  readonly histories: readonly History[];
}

export interface History {
  readonly seed: number;
  /** The log, from index 1. */
  readonly entries: readonly RecordedEntry[];
  /** In log order. The last one covers the whole log. */
  readonly snapshots: readonly RecordedSnapshot[];
}

export interface RecordedEntry {
  /** Base64-encoded. */
  readonly bytes: string;
  readonly kind: string;
  /** The command as decoded by the release. */
  readonly command: object | undefined;
}

export interface RecordedSnapshot {
  /** Base64-encoded. */
  readonly bytes: string;
  readonly header: SnapshotHeader;
  /** The state that the release had in memory when it wrote the snapshot. */
  readonly state: { readonly version: number; readonly hash: string; readonly records: readonly object[] };
}

export const recordingsFolder = join(root, "test/compat/fixtures/histories");

/** The released commits, oldest first. The rolling-upgrade test starts from the last one. */
export const releases: readonly string[] = [
  "9d60ed4",
  "99c1c05",
  "6f405d41",
  "0aef9792",
  "0810776a",
  "9fe79396",
  "f73ec4b8",
  "e2ef95a1",
  "1b1a022e",
  "6a1fcc72",
];

/**
 * Returns the path of the backup recorded for this release. It is a copy of whichever recorded snapshot uses
 * the most features.
 */
export function backupPath(release: string): string {
  return join(recordingsFolder, release, "all.backup");
}

export function readRecording(release: string): Recording {
  const features = readFileSync(join(recordingsFolder, release, "features.txt"), "utf8");
  const histories = brotliDecompressSync(readFileSync(join(recordingsFolder, release, "histories.json.br")));
  const rename = (text: string, name: RegExp): string =>
    text.replace(name, (old) => renamedFields[old] ?? old);
  return {
    features: rename(features, /(?<=\.)\w+/g)
      .trimEnd()
      .split("\n"),
    histories: JSON.parse(rename(histories.toString(), /(?<=[{,]")\w+(?=":)/g)),
  };
}

/** The current names of fields that a release named differently. They are stored by position. */
const renamedFields: Readonly<Record<string, string>> = Object.assign(Object.create(null), {
  asked: "requested",
  fate: "effect",
  refusal: "rejection",
  turn: "queueOrder",
});

/** Throws if the release is already recorded: a recording is never replaced to make a test pass. */
export function writeRecording(release: string, { features, histories }: Recording): void {
  mkdirSync(join(recordingsFolder, release));
  writeFileSync(join(recordingsFolder, release, "features.txt"), `${features.join("\n")}\n`);
  writeFileSync(
    join(recordingsFolder, release, "histories.json.br"),
    brotliCompressSync(JSON.stringify(histories)),
  );
}
