/**
 * Gives each member a dedicated disk: an ext4 image on a loop device. The disk can fill up or lose power
 * without affecting the rest of the machine. This module probes whether the machine supports such disks and,
 * if not, reports why. It unmounts only the disks that it mounted.
 */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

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
export function probeDisks(): DiskCapabilities {
  const unsupported = (missing: string): DiskCapabilities => ({ mount: { missing }, cut: { missing } });
  if (process.platform !== "linux")
    return unsupported(`loop mounts are supported only on Linux, not on ${process.platform}`);
  if (process.getuid?.() !== 0) return unsupported("mounting requires root");
  const directory = mkdtempSync(join(tmpdir(), "holdfast-disk-"));
  let disk: Disk | undefined;
  try {
    disk = Disk.mount(join(directory, "probe"), 16 * 1024 * 1024);
    disk.cutPower();
    disk.restorePower();
    return { mount: { missing: undefined }, cut: { missing: undefined } };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return disk === undefined
      ? unsupported(reason)
      : { mount: { missing: undefined }, cut: { missing: reason } };
  } finally {
    disk?.unmount();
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
  static mount(path: string, size = bytes): Disk {
    const disk = new Disk(path, `${path}.img`);
    mkdirSync(path);
    closeSync(openSync(disk.#image, "w"));
    truncateSync(disk.#image, size);
    // Reserve no blocks for root, so that a full disk is full for every user.
    run("mkfs.ext4", ["-q", "-F", "-m", "0", disk.#image]);
    disk.#mount();
    return disk;
  }

  #mount(): void {
    run("mount", ["-o", "loop", this.#image, this.path]);
    this.#isMounted = true;
  }

  /** Fills the disk completely. */
  fill(): void {
    const file = openSync(join(this.path, "ballast"), "w");
    try {
      // Reduce the write size step by step to a single byte, so that the last free block is filled too.
      for (let size = 1024 * 1024; size >= 1; ) {
        try {
          writeSync(file, Buffer.alloc(size, 0x5a));
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
          size = Math.floor(size / 4);
        }
      }
    } finally {
      closeSync(file);
    }
  }

  free(): void {
    rmSync(join(this.path, "ballast"), { force: true });
  }

  /** Simulates a power cut: no further writes reach the disk, and unsynced data is lost. */
  cutPower(): void {
    if (cutters.some((cut) => cut(this.path))) return;
    throw new Error("cannot shut down the file system: xfs_io, perl and python3 all failed");
  }

  /** Remounts the disk. Every process that used it must have exited. */
  restorePower(): void {
    this.#unmountNow();
    this.#mount();
  }

  unmount(): void {
    if (this.#isMounted) this.#unmountNow();
    rmSync(this.#image, { force: true });
  }

  /**
   * Retries, because a killed node's snapshot process may still be using the disk. That process is expected
   * to exit on its own shortly.
   */
  #unmountNow(): void {
    for (const until = performance.now() + orphanExitMsMax; this.#isMounted; ) {
      try {
        run("umount", [this.path]);
        this.#isMounted = false;
      } catch (error) {
        if (performance.now() > until) throw error;
        run("sleep", ["0.1"]);
      }
    }
  }
}

/** How long the child processes of a killed node may keep running on a busy machine. */
const orphanExitMsMax = 10_000;

/** Unmounts a disk that a crashed run left mounted. Throws if the disk is in use. */
export function unmountStale(path: string): void {
  run("umount", [path]);
}

/**
 * FS_IOC_SHUTDOWN with "no log flush" (2). Like a power cut, this request discards unwritten journal data.
 */
const shutdownRequest = 0x8004587d;
const cutters: readonly ((path: string) => boolean)[] = [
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

function succeeds(command: string, args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: "ignore" }).status === 0;
}

function run(command: string, args: readonly string[]): void {
  const { status, error, stderr } = spawnSync(command, args, { encoding: "utf8" });
  if (error !== undefined) throw new Error(`${command}: ${error.message}`);
  if (status !== 0) throw new Error(`${command} exited with ${status}: ${stderr.trim()}`);
}
