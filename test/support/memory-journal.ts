/** A journal's folder in memory. A write advances only when told to, so a crash can interrupt it anywhere. */
import type {
  HistoryPage,
  HistoryQuery,
  HistorySearch,
  HistorySummary,
  JournalFiles,
  JournalWrite,
  NameFilter,
} from "../../src/server/history/contract.ts";
import { Journal } from "../../src/server/history/journal.ts";
import {
  decodeManifest,
  emptyManifest,
  type Manifest,
  type StoredSegment,
  segmentName,
} from "../../src/server/history/manifest.ts";
import { completePage, completeSummary, type Merging } from "../../src/server/history/merge.ts";

export class MemoryFolder implements JournalFiles {
  readonly segments = new Map<string, Buffer>();
  readonly errors: string[] = [];
  manifest: string | undefined;
  /**
   * The new segments of the write that stored `manifest`, if that write then failed, as when the folder cannot be
   * synced. The journal removes them to free space.
   */
  abandoned: readonly StoredSegment[] = [];
  #created: readonly string[] = [];
  #steps: (() => void)[] = [];
  #done: ((error: Error | undefined) => void) | undefined;

  get stored(): Manifest {
    const decoded = decodeManifest(this.manifest ?? "");
    return decoded.kind === "manifest" ? decoded.manifest : emptyManifest("test");
  }

  /** Starts a journal as a restarted node would. Abandons the previous journal's write. */
  open(bytesMax: number): Journal {
    this.#steps = [];
    this.#done = undefined;
    return new Journal({
      files: this,
      manifest: this.stored,
      names: [...this.segments.keys()],
      bytesMax,
      onError: (text) => this.errors.push(text),
    });
  }

  write({ remove, append, manifest }: JournalWrite, done: (error: Error | undefined) => void): void {
    if (this.#done !== undefined) throw new Error("two writes are in flight");
    this.#done = done;
    this.#created = append.filter(({ offset }) => offset === 0).map(({ name }) => name);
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
        this.abandoned = [];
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
    if (this.#steps.length === 1)
      this.abandoned = this.stored.segments.filter((one) => this.#created.includes(segmentName(one)));
    this.#end(new Error("no space left on device"));
  }

  #end(error: Error | undefined): void {
    const done = this.#done;
    this.#steps = [];
    this.#done = undefined;
    done?.(error);
  }
}

export function under(prefix: string): NameFilter {
  const isWanted = (name: string): boolean => name.startsWith(prefix);
  return {
    prefix,
    isWanted,
    wantsAll: isWanted,
    mayWant: (start) => isWanted(start) || prefix.startsWith(start),
  };
}

export function named(name: string): NameFilter {
  return {
    prefix: name,
    isExact: true,
    isWanted: (other) => other === name,
    wantsAll: () => false,
    mayWant: (start) => name.startsWith(start),
  };
}

export const everything: HistoryQuery = { ...under(""), sinceWallMs: 0, untilWallMs: Infinity, limit: 1_000 };

/** Runs a search of a journal whose folder is in memory. */
export function resultOf<Result>(search: HistorySearch<Result>): Result {
  const results: Result[] = [];
  while (results.length === 0) search.step((result) => result && results.push(result));
  return results[0] as Result;
}

/** Members are named by their index in `others`. */
function merged<Result>(
  merging: Merging<Result>,
  query: HistoryQuery,
  others: readonly ((query: HistoryQuery) => HistorySearch<Result>)[],
): Result {
  let next = merging.next(undefined);
  while (next.done !== true) {
    const { member, ranges } = next.value;
    const search = others[Number(member)]?.(
      ranges === undefined ? query : { ...query, ranges, present: undefined },
    );
    next = merging.next(search && resultOf(search));
  }
  return next.value;
}

/** Returns all pages, with their gaps filled from `others`. */
export function pagesOf(
  journal: Journal,
  given: Partial<HistoryQuery> = {},
  others: readonly Journal[] = [],
): readonly HistoryPage[] {
  const pages: HistoryPage[] = [];
  do {
    const before = pages.at(-1)?.next;
    const query = { ...everything, ...given, ...(before && { before, present: undefined }) };
    const merging = completePage(resultOf(journal.search(query)), Object.keys(others), query);
    pages.push(
      merged(
        merging,
        query,
        others.map((other) => other.search.bind(other)),
      ),
    );
  } while (pages.at(-1)?.next !== undefined);
  return pages;
}

/** Returns all pages as one. */
export function readAll(...search: Parameters<typeof pagesOf>): Omit<HistoryPage, "next"> {
  const pages = pagesOf(...search);
  return {
    ...(pages[0] as HistoryPage),
    records: pages.flatMap(({ records }) => records),
    gaps: pages.flatMap(({ gaps }) => gaps),
    omitted: pages.reduce((sum, { omitted }) => sum + omitted, 0),
    mayOmitMore: pages.some(({ mayOmitMore }) => mayOmitMore),
  };
}

export function summaryOf(
  journal: Journal,
  given: Partial<HistoryQuery> = {},
  others: readonly Journal[] = [],
): HistorySummary {
  const query = { ...everything, ...given };
  const merging = completeSummary(resultOf(journal.summarize(query)), Object.keys(others));
  return merged(
    merging,
    query,
    others.map((other) => other.summarize.bind(other)),
  );
}
