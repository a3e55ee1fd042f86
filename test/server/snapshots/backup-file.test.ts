/** Tests writing backup files. Concurrent downloads to one path must not corrupt each other. */
import { readdirSync, readFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { SnapshotEncoder } from "../../../src/core/codec/snapshot.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import {
  bufferBackup,
  loadBackup,
  readBackup,
  receiveBackup,
} from "../../../src/server/snapshots/backup-file.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";

const recorded = readFileSync(
  fileURLToPath(new URL("../../compat/fixtures/recorded-1/all.backup", import.meta.url)),
);

let temporary: TemporaryDirectory;

beforeEach(() => {
  temporary = temporaryDirectory();
});

afterEach(() => temporary.remove());

async function* slowly(bytes: Uint8Array, partBytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += partBytes) {
    await new Promise((resolve) => setTimeout(resolve, 1));
    yield bytes.subarray(at, at + partBytes);
  }
}

test("two concurrent backups to the same path leave one complete file", async () => {
  const path = join(temporary.path, "latest.backup");

  const [one, two] = await Promise.all([
    receiveBackup(slowly(recorded, 1_000), path),
    receiveBackup(slowly(recorded, 300), path),
  ]);

  expect(two.sha256).toBe(one.sha256);
  expect((await readBackup(path)).sha256).toBe(one.sha256);
  expect(readdirSync(temporary.path)).toEqual(["latest.backup"]);
});

test("a backup that is truncated or targets a directory leaves no file behind", async () => {
  const half = receiveBackup(slowly(recorded.subarray(0, 5_000), 1_000), join(temporary.path, "half.backup"));
  await expect(half).rejects.toMatchObject({ kind: "damaged" });
  await expect(receiveBackup(slowly(recorded, 9_000), temporary.path)).rejects.toMatchObject({
    kind: "file",
  });

  expect(readdirSync(temporary.path)).toEqual([]);
});

test.each([
  ["cannot sync directories", "directory", "EINVAL", ["a"]],
  ["reports a full disk late", "file", "ENOSPC", []],
  ["silently loses data", "file", undefined, []],
])("a backup to storage that %s succeeds only if it is intact", async (_, kind, code, names) => {
  const handle = await open(temporary.path);
  await handle.close();
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, "sync");
  onTestFinished(() => sync.mockRestore());
  sync.mockImplementation(async function (this: FileHandle) {
    if ((await this.stat()).isFile() !== (kind === "file")) return;
    if (code !== undefined) throw Object.assign(new Error(code), { code });
    await this.truncate(100);
  });

  const result = await receiveBackup([recorded], join(temporary.path, "a")).catch((error) => error);

  expect(result).toMatchObject(names.length === 0 ? { kind: "file" } : { bytes: recorded.length });
  expect(readdirSync(temporary.path)).toEqual(names);
});

test("a valid backup is rejected if it is not the expected one", async () => {
  const path = join(temporary.path, "latest.backup");
  const { sha256 } = await receiveBackup(slowly(recorded, 9_000), path);

  await expect(readBackup(path, sha256)).resolves.toMatchObject({ sha256 });
  await expect(readBackup(path, "0".repeat(64))).rejects.toMatchObject({ kind: "damaged" });
});

test("a path that does not exist is reported as a file error, not as damage", async () => {
  const path = join(temporary.path, "missing", "latest.backup");

  await expect(readBackup(path)).rejects.toMatchObject({ kind: "file" });
  await expect(receiveBackup(slowly(recorded, 9_000), path)).rejects.toMatchObject({ kind: "file" });
});

test("a backup from a newer release is not reported as damaged", async () => {
  const configuration = { index: 0, configuration: createConfiguration(["n1@1"]) };
  const header = { clusterId: "c", last: { index: 1, term: 1, time: 0, chain: 1 }, configuration };
  const bytes = new SnapshotEncoder().begin(header, newestVersion + 1);

  await expect(loadBackup(slowly(bytes, 9_000), "stdin")).rejects.toMatchObject({ kind: "newer" });
  await expect(bufferBackup(slowly(bytes, 9_000))).rejects.toMatchObject({ kind: "newer" });
});
