/**
 * An in-memory implementation of a member's snapshot files, which provides only the guarantees in
 * `src/server/storage/contract.ts`. As in a real directory, a crash can lose or tear unsynced data, undo
 * renames and restore deleted files.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { LogIndex } from "../../../src/core/raft/types.ts";
import type {
  FileChunk,
  FileDone,
  ReadDone,
  SnapshotFiles,
  UnfinishedFile,
} from "../../../src/server/storage/contract.ts";

export interface MemoryFolderOptions {
  /** Runs `step` after the disk's latency. */
  readonly later: (step: () => void) => void;
  /** Called before each write. Returns an error to make the write fail. */
  readonly fault?: () => Error | undefined;
}

interface Part {
  bytes: Uint8Array;
  /** The number of bytes that survive a crash. */
  synced: number;
}

/** The directory's contents, which persist across restarts. `open` returns one process's view of them. */
export class MemoryFolder {
  readonly #complete = new Map<LogIndex, Uint8Array>();
  /** Unfinished files by name. */
  readonly #parts = new Map<string, Part>();
  /** Renames that have not been synced. */
  readonly #renamed = new Map<LogIndex, string>();
  /** Deletions that have not been synced. */
  readonly #removed = new Map<LogIndex, Uint8Array>();

  /** The indexes of the complete files, in ascending order. */
  get indexes(): readonly LogIndex[] {
    return [...this.#complete.keys()].sort((a, b) => a - b);
  }

  whole(index: LogIndex): Uint8Array | undefined {
    return this.#complete.get(index);
  }

  /** Returns true if both the file and its directory entry would survive any crash. */
  isDurable(index: LogIndex): boolean {
    return this.#complete.has(index) && !this.#renamed.has(index);
  }

  /** The total size of unfinished transfers. */
  get fetchedBytes(): number {
    let sum = 0;
    for (const [name, { bytes }] of this.#parts) if (name.endsWith(".part")) sum += bytes.length;
    return sum;
  }

  /** Simulates a crash. Returns true if it affected any unsynced state. */
  crash(random: Prng): boolean {
    let isTouched = false;
    for (const [index, name] of this.#renamed) {
      isTouched = true;
      if (random.chance(0.5)) continue;
      const bytes = this.#complete.get(index);
      this.#complete.delete(index);
      if (bytes !== undefined) this.#parts.set(name, { bytes, synced: bytes.length });
    }
    for (const [index, bytes] of this.#removed) {
      if (this.#complete.has(index) || random.chance(0.5)) continue;
      isTouched = true;
      this.#complete.set(index, bytes);
    }
    for (const part of this.#parts.values()) {
      if (part.synced === part.bytes.length) continue;
      isTouched = true;
      const at = random.between(part.synced, part.bytes.length);
      const left = random.pick(["lost", "kept", "torn", "zeroed"] as const);
      if (left === "lost") part.bytes = part.bytes.slice(0, part.synced);
      else if (left === "torn") part.bytes = part.bytes.slice(0, at);
      else if (left === "zeroed") part.bytes = part.bytes.slice().fill(0, at);
      part.synced = part.bytes.length;
    }
    this.#renamed.clear();
    this.#removed.clear();
    return isTouched;
  }

  wipe(): void {
    for (const map of [this.#complete, this.#parts, this.#renamed, this.#removed]) map.clear();
  }

  /** Flips one bit in a complete or unfinished file. Returns false if there are no files. */
  rot(random: Prng): boolean {
    const files = [...this.#complete.values(), ...[...this.#parts.values()].map(({ bytes }) => bytes)];
    const file = files.length === 0 ? undefined : random.pick(files);
    if (file === undefined || file.length === 0) return false;
    const bit = random.between(0, 8 * file.length - 1);
    file[bit >> 3] = (file[bit >> 3] as number) ^ (1 << (bit & 7));
    return true;
  }

  open({ later, fault = () => undefined }: MemoryFolderOptions): SnapshotFiles {
    const whole = this.#complete;
    const parts = this.#parts;
    /** Disk operations run sequentially. */
    const queue: ((next: () => void) => void)[] = [];
    const run = (): void => {
      const [step] = queue;
      later(() =>
        step?.(() => {
          queue.shift();
          if (queue.length > 0) run();
        }),
      );
    };
    const enqueue = (step: () => void): void => {
      const isIdle = queue.length === 0;
      queue.push((next) => {
        next();
        step();
      });
      if (isIdle) run();
    };
    const written = (done: FileDone, change: () => void): void =>
      enqueue(() => {
        const error = fault();
        if (error === undefined) change();
        done(error);
      });

    const unfinished = (index: LogIndex, name: string, part: Part): UnfinishedFile => ({
      get bytes() {
        return part.bytes.length;
      },
      read: (offset, bytesMax, done) => enqueue(() => done(undefined, pieceOf(part.bytes, offset, bytesMax))),
      append: (bytes, done) =>
        written(done, () => {
          const joined = new Uint8Array(part.bytes.length + bytes.length);
          joined.set(part.bytes);
          joined.set(bytes, part.bytes.length);
          part.bytes = joined;
        }),
      finish: (done) =>
        enqueue(() => {
          const error = fault();
          if (error !== undefined) return done(error);
          part.synced = part.bytes.length;
          enqueue(() => {
            parts.delete(name);
            whole.set(index, part.bytes);
            this.#renamed.set(index, name);
            enqueue(() => {
              this.#renamed.delete(index);
              this.#removed.clear();
              done(undefined);
            });
          });
        }),
      abandon: (how, done) =>
        enqueue(() => {
          if (how === "remove") parts.delete(name);
          done(undefined);
        }),
    });

    return {
      list: (done) => enqueue(() => done(undefined, this.indexes)),
      keepOnly: (from, to, done) =>
        enqueue(() => {
          for (const [index, bytes] of whole) {
            if (index >= from && index <= to) continue;
            whole.delete(index);
            this.#removed.set(index, bytes);
          }
          done(undefined);
        }),
      read: (index, offset, bytesMax, done: ReadDone) =>
        enqueue(() => {
          const bytes = whole.get(index);
          done(undefined, bytes === undefined ? undefined : pieceOf(bytes, offset, bytesMax));
        }),
      create: (index, origin, done) =>
        enqueue(() => {
          const name = origin === "own" ? "own.tmp" : `${index}.part`;
          for (const other of parts.keys())
            if (origin === "fetched" && other.endsWith(".part") && other !== name) parts.delete(other);
          const held = origin === "own" ? undefined : parts.get(name);
          const part = held ?? { bytes: new Uint8Array(0), synced: 0 };
          parts.set(name, part);
          done(undefined, unfinished(index, name, part));
        }),
      close: async () => undefined,
    };
  }
}

function pieceOf(bytes: Uint8Array, offset: number, bytesMax: number): FileChunk {
  return { bytes: bytes.slice(offset, offset + bytesMax), total: bytes.length };
}
