/**
 * Gives each member a dedicated disk: an ext4 image on a loop device. The disk can fill up or lose power
 * without affecting the rest of the machine. This module probes whether the machine supports such disks and,
 * if not, reports why. It unmounts only the disks that it mounted.
 *
 * Disk operations take up to seconds, and must not block: this process also carries all network traffic, so a pause
 * would partition the whole cluster.
 */
import { execFile } from "node:child_process";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, rmSync, truncateSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pause } from "../../support/wait.ts";

export interface DiskCapability {
  /** The reason that the capability is unavailable, or undefined if it is available. */
  readonly missing: string | undefined;
}

export interface DiskCapabilities {
  /** The ability to mount a dedicated file system, which full-disk faults require. */
  readonly mount: DiskCapability;
  /** The ability to shut down a file system abruptly, which power cuts require. */
  readonly cut: DiskCapability;
}

const bytes = 256 * 1024 * 1024;

/** Probes both capabilities on a small disk. */
export async function probeDisks(): Promise<DiskCapabilities> {
  const unsupported = (missing: string): DiskCapabilities => ({ mount: { missing }, cut: { missing } });
  if (process.platform !== "linux")
    return unsupported(`loop mounts are supported only on Linux, not on ${process.platform}`);
  if (process.getuid?.() !== 0) return unsupported("mounting requires root");
  const directory = mkdtempSync(join(tmpdir(), "holdfast-disk-"));
  let disk: Disk | undefined;
  try {
    disk = await Disk.mount(join(directory, "probe"), 16 * 1024 * 1024);
    await disk.cutPower();
    await disk.restorePower();
    return { mount: { missing: undefined }, cut: { missing: undefined } };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return disk === undefined
      ? unsupported(reason)
      : { mount: { missing: undefined }, cut: { missing: reason } };
  } finally {
    await disk?.unmount();
    rmSync(directory, { recursive: true, force: true });
  }
}

export class Disk {
  readonly path: string;
  readonly #image: string;
  #isMounted = false;

  private constructor(path: string, image: string) {
    this.path = path;
    this.#image = image;
  }

  /** Throws an error that gives the reason if this machine cannot mount a disk. */
  static async mount(path: string, size = bytes): Promise<Disk> {
    const disk = new Disk(path, `${path}.img`);
    mkdirSync(path);
    closeSync(openSync(disk.#image, "w"));
    truncateSync(disk.#image, size);
    // Reserve no blocks for root, so that a full disk is full for every user.
    await run("mkfs.ext4", ["-q", "-F", "-m", "0", disk.#image]);
    await disk.#mount();
    return disk;
  }

  async #mount(): Promise<void> {
    await run("mount", ["-o", "loop", this.#image, this.path]);
    this.#isMounted = true;
  }

  /** Fills the disk completely. */
  async fill(): Promise<void> {
    const path = join(this.path, "ballast");
    // This fails, but keeps the blocks that it got. Writing them all would take the nodes' CPU time.
    await succeeds("fallocate", ["-l", String(bytes), path]);
    const file = await open(path, "a");
    try {
      // Reduce the write size step by step to a single byte, so that the last free block is filled too.
      for (let size = 1024 * 1024; size >= 1; ) {
        try {
          await file.write(Buffer.alloc(size, 0x5a));
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
          size = Math.floor(size / 4);
        }
      }
    } finally {
      await file.close();
    }
  }

  async free(): Promise<void> {
    await rm(join(this.path, "ballast"), { force: true });
  }

  /** Simulates a power cut: no further writes reach the disk, and unsynced data is lost. */
  async cutPower(): Promise<void> {
    for (const cut of cutters) if (await cut(this.path)) return;
    throw new Error("cannot shut down the file system: xfs_io, perl and python3 all failed");
  }

  /** Remounts the disk. Every process that used it must have exited. */
  async restorePower(): Promise<void> {
    await this.#unmountNow();
    await this.#mount();
  }

  async unmount(): Promise<void> {
    if (this.#isMounted) await this.#unmountNow();
    rmSync(this.#image, { force: true });
  }

  /**
   * Retries, because a killed node's snapshot process may still be using the disk. That process is expected
   * to exit on its own shortly.
   */
  async #unmountNow(): Promise<void> {
    for (const until = performance.now() + orphanExitMsMax; this.#isMounted; ) {
      try {
        await run("umount", [this.path]);
        this.#isMounted = false;
      } catch (error) {
        if (performance.now() > until) throw error;
        await pause(100);
      }
    }
  }
}

/** How long the child processes of a killed node may keep running on a busy machine. */
const orphanExitMsMax = 10_000;

/** Unmounts a disk that a crashed run left mounted. Throws if the disk is in use. */
export async function unmountStale(path: string): Promise<void> {
  await run("umount", [path]);
}

/**
 * FS_IOC_SHUTDOWN with "no log flush" (2). Like a power cut, this request discards unwritten journal data.
 */
const shutdownRequest = 0x8004587d;
const cutters: readonly ((path: string) => Promise<boolean>)[] = [
  (path) => succeeds("xfs_io", ["-x", "-c", "shutdown", path]),
  (path) =>
    succeeds("perl", [
      "-e",
      'sysopen(F, $ARGV[0], 0) or exit 1; $how = pack("L", 2); ioctl(F, $ARGV[1], $how) or exit 1;',
      anyFileIn(path),
      String(shutdownRequest),
    ]),
  (path) =>
    succeeds("python3", [
      "-c",
      "import fcntl,os,struct,sys; fcntl.ioctl(os.open(sys.argv[1],0),int(sys.argv[2]),struct.pack('I',2))",
      anyFileIn(path),
      String(shutdownRequest),
    ]),
];

/** Returns a file on the disk, because Perl cannot open directories. */
function anyFileIn(path: string): string {
  const file = join(path, "handle");
  if (!existsSync(file)) closeSync(openSync(file, "w"));
  return file;
}

function succeeds(command: string, args: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => execFile(command, args, (error) => resolve(error === null)));
}

function run(command: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) =>
    execFile(command, args, (error, _, stderr) =>
      error === null
        ? resolve()
        : reject(new Error(`${command} failed with ${error.code}: ${stderr.trim()}`)),
    ),
  );
}
