/**
 * Runs the `SnapshotFiles` contract tests on disk and in memory, plus tests that need a real directory or a
 * crash.
 */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterAll, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { SnapshotEncoder } from "../../../src/core/codec/snapshot.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import {
  readWhole,
  SnapshotReader,
  type SnapshotReadResult,
} from "../../../src/server/node/snapshot-reader.ts";
import type { ReadDone } from "../../../src/server/storage/contract.ts";
import { openSnapshotFiles } from "../../../src/server/storage/snapshot-files.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";
import { testSeeds } from "../../support/seed.ts";
import { MemoryFolder } from "../../tools/sim/memory-snapshots.ts";
import { append, Files, finish, settled, snapshotFilesContract, textOf } from "./snapshot-files.ts";

const root = mkdtempSync(join(tmpdir(), "holdfast-snapshots-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
let folders = 0;

function newPath(): string {
  return join(root, `f${++folders}`);
}

snapshotFilesContract("snapshot files on disk", () => {
  const path = newPath();
  return { open: () => openSnapshotFiles(path) };
});

snapshotFilesContract("snapshot files in memory", () => {
  const folder = new MemoryFolder();
  return { open: () => folder.open({ later: queueMicrotask }) };
});

it("unrelated files in the snapshot directory are neither listed nor removed", async () => {
  const path = newPath();
  const files = new Files(openSnapshotFiles(path));
  for (const name of ["x.snap", "12.snapx", "-1.snap", "notes.txt"]) writeFileSync(join(path, name), "?");
  await files.make(12, "twelve");

  expect(await files.list()).toEqual([12]);
  await files.keepOnly(13, 13);
  expect(readdirSync(path).sort()).toEqual(["-1.snap", "12.snapx", "notes.txt", "x.snap"]);
});

it("a large snapshot is read in chunks using only two buffers", async () => {
  const b = new TestMachine({ claimsPerSession: 100_000 });
  b.open("s", {});
  b.checksEach = false;
  for (let i = 0; i < 40_000; i++) b.acquire("s", `claim-${i}`, { lock: `of/many/locks/${i}` });
  const configuration = { index: 0, configuration: createConfiguration(["n1@a"]) };
  const { revision, now } = b.state;
  const last = { index: revision, term: 1, time: now, chain: 0 };
  const files = new Files(openSnapshotFiles(newPath()));
  const file = await files.create(revision, "own");
  const encoder = new SnapshotEncoder();
  const write = (bytes: Uint8Array): Promise<void> => settled((done) => file.append(bytes, done));
  await write(encoder.begin({ clusterId: "c", last, configuration }));
  for (const record of imageOf(b.state)) {
    const chunk = encoder.add(record);
    if (chunk !== undefined) await write(chunk);
  }
  for (const chunk of encoder.end(stateHash(b.state))) await write(chunk);
  await finish(file);

  const buffers = new Set<ArrayBufferLike>();
  const read = await new Promise<SnapshotReadResult>((resolve) =>
    readWhole(
      new SnapshotReader({ clusterId: "c", checksum: crc32 }, revision),
      (offset, bytesMax, done, memory) => {
        const note: ReadDone = (error, piece) => {
          if (piece !== undefined) buffers.add(piece.bytes.buffer);
          done(error, piece);
        };
        files.files.read(revision, offset, bytesMax, note, memory);
      },
      resolve,
    ),
  );

  expect(read.kind === "loaded" && read.bytes).toBeGreaterThan(3 * 1024 * 1024);
  expect(read.kind === "loaded" && stateHash(read.loaded.state)).toBe(stateHash(b.state));
  expect(buffers.size).toBe(2);
});

it("a dead process's temporary snapshot file is removed, not reused", async () => {
  const path = newPath();
  const files = new Files(openSnapshotFiles(path));
  writeFileSync(join(path, "own-1.tmp"), "half of it");
  await files.make(12, "twelve");

  expect(readdirSync(path)).toEqual(["12.snap"]);
  expect(textOf(await files.read(12, 0, 100))).toBe("twelve");
});

it("a missing snapshot directory is an error, not an empty list", async () => {
  const path = newPath();
  const files = new Files(openSnapshotFiles(path));
  rmSync(path, { recursive: true });

  await expect(files.list()).rejects.toThrow("ENOENT");
  await expect(files.keepOnly(0, 1)).rejects.toThrow("ENOENT");
  await expect(files.create(1, "own")).rejects.toThrow("ENOENT");
});

it("a snapshot that cannot be opened is an error, not a missing snapshot", async () => {
  const path = newPath();
  const files = new Files(openSnapshotFiles(path));
  rmSync(path, { recursive: true });
  writeFileSync(path, "");

  await expect(files.read(1, 0, 1)).rejects.toThrow("ENOTDIR");
});

it("closing the snapshot directory closes its open files", async () => {
  const files = new Files(openSnapshotFiles(newPath()));
  const file = await files.create(1, "own");
  await append(file, "one");
  await files.files.close();

  await expect(settled((done) => file.read(0, 1, done))).rejects.toThrow("closed");
});

it("after a crash, a snapshot file is complete or absent, and finished files survive", async () => {
  const seen = new Set<string>();
  for (const seed of testSeeds(400)) {
    const random = createPrng(seed);
    const folder = new MemoryFolder();
    let steps = random.between(0, 40);
    let isDead = false;
    // The process dies at a random disk operation.
    const later = (step: () => void): void => {
      if (steps-- <= 0) isDead = true;
      else queueMicrotask(() => isDead || step());
    };
    const files = new Files(folder.open({ later }));
    let isFirstDone = false;
    const work = async (): Promise<void> => {
      await files.make(1, "first");
      isFirstDone = true;
      const file = await files.create(2, "own");
      await append(file, "second, ");
      await append(file, "in two");
      await finish(file);
      await files.keepOnly(2, 2);
      isFirstDone = false;
      seen.add("all done");
    };
    void work();
    for (let i = 0; i < 400 && !isDead; i++) await Promise.resolve();
    folder.crash(random);

    const after = new Files(folder.open({ later: queueMicrotask }));
    const indexes = await after.list();
    seen.add(indexes.join(" "));
    if (isFirstDone) expect(indexes).toContain(1);
    for (const index of indexes)
      expect(textOf(await after.read(index, 0, 100))).toBe(index === 1 ? "first" : "second, in two");
  }
  expect([...seen].sort()).toEqual(["", "1", "1 2", "2", "all done"]);
});
