/**
 * Stores a member's snapshot files in a subdirectory of its data directory, implementing `contract.ts`.
 *
 *    <index>.snap        complete and durable
 *    <index>.part        the bytes of a transfer so far
 *    own-<process>.tmp   being created; deleted when the next snapshot starts
 *
 * A file is renamed to its final name once its bytes are on disk, and then the directory is synced. Bytes are
 * synced incrementally, so that a log sync never has to wait for a whole snapshot file.
 */
import { type FileHandle, open, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { assert } from "../../base/assert.ts";
import { asError } from "../../base/error-message.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import type { FileChunk, FileDone, ReadDone, SnapshotFiles, UnfinishedFile } from "./contract.ts";
import { ensureDirectory, syncDirectoryAsync } from "./files.ts";

/** A file is synced each time this many bytes have been appended. */
const syncEveryBytes = 4 * 1024 * 1024;

/** Opens the snapshot directory at `path`, creating it if needed. Throws on an I/O error. */
export function openSnapshotFiles(path: string): SnapshotFiles {
  ensureDirectory(path);
  return new FolderFiles(path);
}

/**
 * Like `openSnapshotFiles`, but does not create the directory. A child process may outlive its node, and must
 * not recreate a deleted directory.
 */
export function snapshotFilesIn(path: string): SnapshotFiles {
  return new FolderFiles(path);
}

class FolderFiles implements SnapshotFiles {
  readonly #path: string;
  /** The promise chain that serializes directory changes. */
  #changes: Promise<unknown> = Promise.resolve();
  readonly #unfinished = new Set<Unfinished>();

  constructor(path: string) {
    this.#path = path;
  }

  list(done: (error: Error | undefined, indexes: readonly LogIndex[]) => void): void {
    settle(this.#indexes(), (error, indexes) => done(error, indexes ?? []));
  }

  async #indexes(): Promise<readonly LogIndex[]> {
    const names = await readdir(this.#path);
    const indexes = names.flatMap((name) => /^(\d{1,16})\.snap$/.exec(name)?.[1] ?? []);
    return indexes.map(Number).sort((a, b) => a - b);
  }

  keepOnly(from: LogIndex, to: LogIndex, done: FileDone): void {
    const change = async (): Promise<void> => {
      for (const index of await this.#indexes())
        if (index < from || index > to) await rm(this.#finalPath(index), { force: true });
    };
    settle(this.#serialize(change), done);
  }

  read(index: LogIndex, offset: number, bytesMax: number, done: ReadDone, memory?: Uint8Array): void {
    const bytes = memory?.length === bytesMax ? memory : new Uint8Array(Math.max(0, bytesMax));
    settle<FileChunk | undefined>(this.#read(index, offset, bytes), done);
  }

  async #read(index: LogIndex, offset: number, memory: Uint8Array): Promise<FileChunk | undefined> {
    let file: FileHandle;
    try {
      file = await open(this.#finalPath(index), "r");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
    try {
      // Run the stat and the read concurrently to cut latency, because this function is called for every
      // chunk of a file.
      const [{ size }, bytes] = await Promise.all([file.stat(), fill(memory, file, offset)]);
      return { bytes, total: size };
    } finally {
      await file.close();
    }
  }

  create(
    index: LogIndex,
    origin: "own" | "fetched",
    done: (error: Error | undefined, file: UnfinishedFile | undefined) => void,
  ): void {
    // Include the process ID in the name. An earlier process may still be running, and must not write to or
    // rename this file.
    const name = origin === "own" ? `own-${process.pid}.tmp` : `${index}.part`;
    const change = async (): Promise<UnfinishedFile> => {
      for (const other of await readdir(this.#path))
        if (other.endsWith(origin === "own" ? ".tmp" : ".part") && other !== name)
          await rm(join(this.#path, other), { force: true });
      const path = join(this.#path, name);
      const handle = await open(path, origin === "own" ? "w+" : "a+", 0o600);
      const { size } = await handle.stat();
      const file: Unfinished = new Unfinished(handle, size, {
        path,
        to: this.#finalPath(index),
        folder: this.#path,
        serialize: (change) => this.#serialize(change),
        ended: () => this.#unfinished.delete(file),
      });
      this.#unfinished.add(file);
      return file;
    };
    settle(this.#serialize(change), done);
  }

  async close(): Promise<void> {
    await this.#serialize(async () => undefined);
    await Promise.all([...this.#unfinished].map((file) => file.end()));
  }

  #finalPath(index: LogIndex): string {
    return join(this.#path, `${index}.snap`);
  }

  #serialize<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#changes.then(change);
    this.#changes = result.catch(() => undefined);
    return result;
  }
}

/** The paths of an unfinished file, and the directory operations that it needs. */
interface FileContext {
  readonly path: string;
  /** The file's final path, and the path of its directory. */
  readonly to: string;
  readonly folder: string;
  /** Runs `change` after all earlier directory changes, including those of other callers. */
  serialize(change: () => Promise<void>): Promise<void>;
  ended(): void;
}

class Unfinished implements UnfinishedFile {
  readonly #handle: FileHandle;
  readonly #context: FileContext;
  #bytes: number;
  #unsynced = 0;
  #isEnded = false;
  /** The operation in flight. */
  #work: Promise<unknown> = Promise.resolve();

  constructor(handle: FileHandle, bytes: number, context: FileContext) {
    this.#handle = handle;
    this.#bytes = bytes;
    this.#context = context;
  }

  get bytes(): number {
    return this.#bytes;
  }

  read(offset: number, bytesMax: number, done: ReadDone): void {
    const total = this.#bytes;
    const memory = new Uint8Array(Math.max(0, Math.min(bytesMax, total - offset)));
    const read = fill(memory, this.#handle, offset);
    settle(
      this.#track(read).then((bytes) => ({ bytes, total })),
      done,
    );
  }

  append(bytes: Uint8Array, done: FileDone): void {
    assert(!this.#isEnded, "nothing is appended to a closed file");
    settle(this.#track(this.#append(bytes)), done);
  }

  async #append(bytes: Uint8Array): Promise<void> {
    let written = 0;
    while (written < bytes.length) {
      const { bytesWritten } = await this.#handle.write(bytes, written, bytes.length - written, this.#bytes);
      written += bytesWritten;
      this.#bytes += bytesWritten;
    }
    this.#unsynced += bytes.length;
    if (this.#unsynced < syncEveryBytes) return;
    this.#unsynced = 0;
    await this.#handle.datasync();
  }

  finish(done: FileDone): void {
    settle(this.#track(this.#context.serialize(() => this.#finish())), done);
  }

  async #finish(): Promise<void> {
    const { path, to, folder } = this.#context;
    await this.#handle.sync();
    await this.end();
    await rename(path, to);
    await syncDirectoryAsync(folder);
  }

  abandon(how: "keep" | "remove", done: FileDone): void {
    const abandon = async (): Promise<void> => {
      await this.#work;
      await this.end();
      if (how === "remove") await rm(this.#context.path, { force: true });
    };
    settle(this.#context.serialize(abandon), done);
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#work = work.catch(() => undefined);
    return work;
  }

  /** Closes the file. Idempotent. */
  async end(): Promise<void> {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#context.ended();
    await this.#handle.close();
  }
}

/** Reads into `bytes`, starting at `offset` in the file. Returns the part that was filled. */
async function fill(bytes: Uint8Array, file: FileHandle, offset: number): Promise<Uint8Array> {
  let filled = 0;
  while (filled < bytes.length) {
    const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}

/**
 * Calls `done` outside the promise chain. An error thrown by `done` then crashes the process instead of
 * becoming a promise rejection.
 */
function settle<T>(work: Promise<T>, done: (error: Error | undefined, value: T | undefined) => void): void {
  work.then(
    (value) => setImmediate(() => done(undefined, value)),
    (error: unknown) => setImmediate(() => done(asError(error), undefined)),
  );
}
