/** What is synced, and in which order. Killing a process cannot show this, because the page cache survives. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join, relative } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import {
  ensureDirectory,
  replaceFile,
  replaceFileAsync,
  writeVerified,
} from "../../../src/server/storage/files.ts";
import { snapshotFilesIn } from "../../../src/server/storage/snapshot-files.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { Files, finish, settled } from "./snapshot-files.ts";

let temporary: TemporaryDirectory;
let calls: string[];
const at = (name: string): string => join(temporary.path, name);

/** Calls `observe` after each call of the method. */
function watch<T extends object>(
  target: T,
  name: keyof T,
  observe: (first: unknown, result: unknown) => unknown,
): void {
  const original = target[name] as (...args: unknown[]) => unknown;
  vi.spyOn(target as Record<string, typeof original>, name as string).mockImplementation((...args) => {
    const result = original.apply(target, args);
    observe(args[0], result);
    return result;
  });
}

beforeEach(() => {
  temporary = temporaryDirectory();
  calls = [];
  const record = (call: string, path: unknown): void => {
    if (String(path).startsWith(temporary.path))
      calls.push(`${call} /${relative(temporary.path, String(path))}`);
  };
  const paths = new Map<unknown, unknown>();
  watch(fs, "openSync", (path, file) => paths.set(file, path));
  watch(fs, "fsyncSync", (file) => record("sync", paths.get(file)));
  watch(fs, "closeSync", (file) => record("close", paths.get(file)));
  watch(fs, "renameSync", (path) => record("rename", path));
  watch(fs.promises, "rename", (path) => record("rename", path));
  const { open } = fs.promises;
  vi.spyOn(fs.promises, "open").mockImplementation(async (path, ...rest) => {
    const handle = await open(path, ...rest);
    for (const call of ["sync", "datasync", "close"] as const) watch(handle, call, () => record(call, path));
    return handle;
  });
  vi.spyOn(fs.promises, "writeFile");
  syncBuiltinESMExports();
});

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  temporary.remove();
});

it("a replaced file is synced before its rename, and its directory afterwards", async () => {
  replaceFile(at("a"), Uint8Array.of(1));
  expect(calls.splice(0)).toEqual(["sync /a.tmp", "close /a.tmp", "rename /a.tmp", "sync /", "close /"]);

  await replaceFileAsync(at("a"), Uint8Array.of(2));

  expect(fs.promises.writeFile).toHaveBeenCalledWith(at("a.tmp"), Uint8Array.of(2), {
    mode: 0o600,
    flush: true,
  });
  expect(calls).toEqual(["rename /a.tmp", "sync /", "close /"]);
});

it("a verified file is synced and private", () => {
  writeVerified(at("b"), Uint8Array.of(1));

  expect(calls.slice(0, 2)).toEqual(["sync /b", "close /b"]);
  expect(fs.statSync(at("b")).mode & 0o777).toBe(0o600);
});

it("a verified file is removed if it reads back differently", () => {
  vi.mocked(fs.fsyncSync).mockImplementationOnce((file) => fs.ftruncateSync(file));

  expect(() => writeVerified(at("b"), Uint8Array.of(1))).toThrow("differs");
  expect(fs.readdirSync(temporary.path)).toEqual([]);
});

it("the parent of each new directory is synced, and so is that of an existing one", () => {
  ensureDirectory(at("a/b"));
  ensureDirectory(at("a/b"));

  expect(calls.filter((call) => call.startsWith("sync"))).toEqual(["sync /a", "sync /", "sync /a"]);
});

it("a snapshot is synced every 4 MiB and before its rename, and leaves no file open", async () => {
  const files = new Files(snapshotFilesIn(temporary.path));
  const file = await files.create(1, "fetched");
  for (let i = 0; i < 4; i++) await settled((done) => file.append(new Uint8Array(2 << 20), done));
  expect(calls.splice(0)).toEqual(["datasync /1.part", "datasync /1.part"]);
  await finish(file);
  expect(calls.splice(0)).toEqual(["sync /1.part", "close /1.part", "rename /1.part", "sync /", "close /"]);

  await files.read(1, 0, 1);
  const abandoned = await files.create(2, "fetched");
  await settled((done) => abandoned.abandon("keep", done));

  expect(calls).toEqual(["close /1.snap", "close /2.part"]);
});

it("an existing directory may have a parent that is inaccessible, but not one that is failing", () => {
  const ensureWith = (code: string) => () => {
    vi.mocked(fs.openSync).mockImplementationOnce(() => {
      throw Object.assign(new Error(code), { code });
    });
    ensureDirectory(temporary.path);
  };

  expect(ensureWith("EACCES")).not.toThrow();
  expect(ensureWith("EIO")).toThrow("EIO");
});
