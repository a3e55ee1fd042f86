/**
 * Tests reading the errors that LevelDB logged while opening the store. Reading the info log must work even
 * when other processes try to open the store concurrently.
 */

import fs, { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import {
  infoLogAt,
  isOpenElsewhere,
  openDatabase,
  readComplaints,
} from "../../../src/server/storage/store-check.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { bootstrapAt } from "./log-builder.ts";

let temporary: TemporaryDirectory;
let store: string;
const complaint = "2026/01/01-00:00:00.000000 7f Ignoring error Corruption: bad record";
const unusable: unknown = expect.objectContaining({ code: "unusable", exitCode: 73 });

beforeEach(async () => {
  temporary = temporaryDirectory();
  await (await bootstrapAt(join(temporary.path, "data"))).storage.close();
  store = join(temporary.path, "data/store");
});

afterEach(() => temporary.remove());

test("errors in LevelDB's info log are found even after another process's open attempt rotated the log", async () => {
  const db = await openDatabase(store, false);
  expect(readComplaints(store, [])).toEqual([]);
  writeFileSync(join(store, "LOG"), `${complaint}\n`, { flag: "a" });

  expect(await isOpenElsewhere(store)).toBe(true);

  expect(readFileSync(join(store, "LOG"), "utf8")).toBe("");
  expect(readComplaints(store, [])).toEqual([complaint]);
  await db.close();
});

test("errors in LevelDB's info log from an earlier attempt to open the store are ignored", async () => {
  writeFileSync(join(store, "LOG"), `${complaint}\n`);
  const before = infoLogAt(store);
  const db = await openDatabase(store, false);
  await db.close();
  expect(readComplaints(store, [], before)).toEqual([]);

  writeFileSync(join(store, "LOG"), "");

  expect(() => readComplaints(store, [], before)).toThrow(unusable);
});

test("errors in LevelDB's info log are found while the log is being rotated, and a missing log is a failure", () => {
  writeFileSync(join(store, "LOG"), `${complaint}\n`);
  renameSync(join(store, "LOG"), join(store, "LOG.old"));
  expect(readComplaints(store, [])).toEqual([complaint]);

  rmSync(join(store, "LOG.old"));

  expect(() => readComplaints(store, [])).toThrow(unusable);
});

test("I/O errors in LevelDB's info log are ignored if they lose no data", () => {
  const lines = [
    "1 Compaction error: IO error: data/store/000012.ldb: No space left on device",
    "2 MANIFEST write: IO error: data/store/MANIFEST-000004: Input/output error",
    "3 Compaction error: IO error: data/store/000007.ldb: No such file or directory",
    "4 (ignoring error) data/store/000003.log: dropping 32768 bytes; IO error: data/store/000003.log: Input/output error",
    "5 Compaction error: Corruption: corrupted compressed block contents",
  ];
  writeFileSync(join(store, "LOG"), lines.join("\n"));

  expect(readComplaints(store, [])).toEqual(lines.slice(2));
});

test("an info log that is rotated just before it is read is found under its new name", () => {
  writeFileSync(join(store, "LOG"), `${complaint}\n`);
  const read = vi.spyOn(fs, "readFileSync").mockImplementationOnce((file) => {
    renameSync(join(store, "LOG"), join(store, "LOG.old"));
    return readFileSync(file);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    read.mockRestore();
    syncBuiltinESMExports();
  });

  expect(readComplaints(store, [])).toEqual([complaint]);
});

test("an unreadable info log is not mistaken for an empty one", () => {
  rmSync(join(store, "LOG"));
  mkdirSync(join(store, "LOG"));

  expect(() => readComplaints(store, [])).toThrow("EISDIR");
});
