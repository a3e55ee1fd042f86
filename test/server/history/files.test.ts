/** Tests the journal on disk. A power loss cannot be staged, so the first test observes the folder at each real sync. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { dropUncommitted, journalFilesIn } from "../../../src/server/history/files.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

it("syncs the segments and the manifest before the rename that commits them, and the folder after it", async () => {
  const data = temporaryDirectory();
  onTestFinished(() => data.remove());
  const handle = await open(import.meta.filename);
  const prototype = Object.getPrototypeOf(handle) as FileHandle;
  await handle.close();
  const synced: string[] = [];
  for (const method of ["datasync", "sync"] as const) {
    const real = prototype[method];
    const spy = vi.spyOn(prototype, method).mockImplementation(async function (this: FileHandle) {
      const stats = await this.stat();
      await real.call(this);
      synced.push(
        `${stats.isFile() ? `${stats.size} bytes` : "folder"}: ${readdirSync(data.path).sort().join(" ")}`,
      );
    });
    onTestFinished(() => spy.mockRestore());
  }
  const write = {
    remove: [],
    append: [{ name: "segment", offset: 0, bytes: Buffer.from("{}\n") }],
    manifest: "12345",
  };

  const error = await new Promise((resolve) => journalFilesIn(data.path).write(write, resolve));

  expect([error, synced]).toEqual([
    undefined,
    ["3 bytes: segment", "5 bytes: manifest.new segment", "folder: manifest segment"],
  ]);
});

it("commits nothing if a segment does not have the expected length", async () => {
  const data = temporaryDirectory();
  onTestFinished(() => data.remove());
  writeFileSync(join(data.path, "segment"), "{");
  const write = {
    remove: [],
    append: [{ name: "segment", offset: 3, bytes: Buffer.from("{}\n") }],
    manifest: "1",
  };

  const error = await new Promise((resolve) => journalFilesIn(data.path).write(write, resolve));

  expect(String(error)).toContain("has 1 bytes instead of 3");
  expect([readdirSync(data.path), readFileSync(join(data.path, "segment"), "utf8")]).toEqual([
    ["segment"],
    "{",
  ]);
});

it("does not fail recovery because of a segment that is missing or cannot be truncated", async () => {
  const data = temporaryDirectory();
  onTestFinished(() => data.remove());

  for (const name of ["missing", "."])
    await expect(dropUncommitted(data.path, name, 0)).resolves.toBeUndefined();
});
