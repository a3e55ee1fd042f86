import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Disk, probeDisks } from "./disks.ts";

const { cut } = await probeDisks();

async function blocksEventLoop(operation: () => Promise<void>) {
  let isBlocked = true;
  setImmediate(() => (isBlocked = false));
  await operation();
  return isBlocked;
}

describe.skipIf(cut.missing !== undefined)("a member's disk", () => {
  let directory: string;
  let disk: Disk;
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "holdfast-disk-"));
    disk = await Disk.mount(join(directory, "disk"));
  });
  afterEach(async () => {
    await disk.unmount();
    rmSync(directory, { recursive: true });
  });
  const write = () => writeFileSync(join(disk.path, "log"), "entry", { flush: true });

  it("fills up without pausing the network", async () => {
    expect(await blocksEventLoop(() => disk.fill())).toBe(false);
    expect(write).toThrow("ENOSPC");
    await disk.free();
    expect(write).not.toThrow();
  });

  it("loses power and is remounted without pausing the network", async () => {
    write();
    expect(await blocksEventLoop(() => disk.cutPower())).toBe(false);
    expect(write).toThrow("EIO");
    expect(await blocksEventLoop(() => disk.restorePower())).toBe(false);
    expect(readFileSync(join(disk.path, "log"), "utf8")).toBe("entry");
  });
});
