/** A journal's folder in memory. A write advances only when told to, so a crash can interrupt it anywhere. */
import type {
  HistoryPage,
  HistoryQuery,
  JournalFiles,
  JournalWrite,
} from "../../src/server/history/contract.ts";
import { Journal } from "../../src/server/history/journal.ts";
import { decodeManifest, emptyManifest } from "../../src/server/history/manifest.ts";

export class MemoryFolder implements JournalFiles {
  readonly segments = new Map<string, Buffer>();
  readonly errors: string[] = [];
  manifest: string | undefined;
  /** True if the write that stored `manifest` then failed, as when the folder cannot be synced. */
  isManifestOfFailedWrite = false;
  #steps: (() => void)[] = [];
  #done: ((error: Error | undefined) => void) | undefined;

  /** Starts a journal as a restarted node would. Abandons the previous journal's write. */
  open(bytesMax: number): Journal {
    this.#steps = [];
    this.#done = undefined;
    const decoded = this.manifest === undefined ? undefined : decodeManifest(this.manifest);
    return new Journal({
      files: this,
      manifest: decoded?.kind === "manifest" ? decoded.manifest : emptyManifest("test"),
      names: [...this.segments.keys()],
      bytesMax,
      onError: (text) => this.errors.push(text),
    });
  }

  write({ remove, append, manifest }: JournalWrite, done: (error: Error | undefined) => void): void {
    if (this.#done !== undefined) throw new Error("two writes are in flight");
    this.#done = done;
    this.#steps = [
      ...remove.map((name) => () => void this.segments.delete(name)),
      ...append.flatMap(({ name, offset, bytes }) =>
        [bytes.length >> 1, bytes.length].map((length) => () => {
          const before = this.segments.get(name)?.subarray(0, offset) ?? Buffer.alloc(0);
          this.segments.set(name, Buffer.concat([before, bytes.subarray(0, length)]));
        }),
      ),
      () => {
        this.manifest = manifest;
        this.isManifestOfFailedWrite = false;
      },
      () => this.#end(undefined),
    ];
  }

  read(name: string, bytesMax: number, done: (result: Buffer | Error) => void): void {
    done(this.segments.get(name)?.subarray(0, bytesMax) ?? new Error("no such file"));
  }

  /** Performs the next step of the write in flight, if any. */
  step(): void {
    this.#steps.shift()?.();
  }

  /** Completes the write in flight, and those that its completion starts. */
  settle(): void {
    while (this.#steps.length > 0) this.step();
  }

  failWrite(): void {
    if (this.#steps.length === 1) this.isManifestOfFailedWrite = true;
    this.#end(new Error("no space left on device"));
  }

  #end(error: Error | undefined): void {
    const done = this.#done;
    this.#steps = [];
    this.#done = undefined;
    done?.(error);
  }
}

export const everything: HistoryQuery = {
  prefix: "",
  isWanted: () => true,
  mayWant: () => true,
  sinceWallMs: 0,
  untilWallMs: Infinity,
  limit: 1_000,
};

/** Returns all pages of a journal whose folder is in memory. */
export function pagesOf(journal: Journal, query: Partial<HistoryQuery> = {}): readonly HistoryPage[] {
  const pages: HistoryPage[] = [];
  do {
    const search = journal.search({ ...everything, ...query, before: pages.at(-1)?.next });
    for (const count = pages.length; pages.length === count; )
      search.step((page) => page && pages.push(page));
  } while (pages.at(-1)?.next !== undefined);
  return pages;
}

/** Returns all pages as one. */
export function readAll(journal: Journal, query: Partial<HistoryQuery> = {}): Omit<HistoryPage, "next"> {
  const pages = pagesOf(journal, query);
  return {
    records: pages.flatMap(({ records }) => records),
    gaps: pages.flatMap(({ gaps }) => gaps),
    omitted: pages.reduce((sum, { omitted }) => sum + omitted, 0),
    mayOmitMore: pages.some(({ mayOmitMore }) => mayOmitMore),
  };
}
