/**
 * Finds the changes that match a watch request and are readable by its caller. Each scan does a bounded
 * amount of work and resumes where the previous scan stopped. The bound is needed because a claim can have
 * many names and a node retains many changes.
 */
import { type Caller, createRoleFilter } from "../../../../api/access.ts";
import type { ChangesQuery } from "../../../../api/schemas.ts";
import { trimName } from "../../../../base/trim-name.ts";
import type { Change, Changes } from "../../../node/change-feed.ts";
import type { ChangeJsonCache } from "./change-json.ts";

/** Once a response reaches this length, no further revisions are added to it. */
const responseCharactersMax = 200_000;
/** Once a scan has checked this many names, it stops after the current revision. */
const scanNamesMax = 20_000;

export interface ChangeScanResult {
  readonly serialized: SerializedChanges;
  /** Total length of the serialized changes. */
  readonly characters: number;
  /** Number of names checked. */
  readonly names: number;
  /** The next scan starts after this revision. */
  readonly revision: number;
  /** True if some changes have not been scanned yet. */
  readonly hasMore: boolean;
  readonly isForgotten: boolean;
}

/**
 * The serialized changes of one response. Revocations and notes go in separate lists, so that a client
 * cannot mistake them for new holds.
 */
export class SerializedChanges {
  readonly changes: string[] = [];
  readonly revoked: string[] = [];
  readonly notes: string[] = [];

  add({ leftMs, noted }: Change, json: string): void {
    if (noted !== undefined) this.notes.push(json);
    else (leftMs === undefined ? this.changes : this.revoked).push(json);
  }

  get count(): number {
    return this.changes.length + this.revoked.length + this.notes.length;
  }
}

/** Matches the changes that a caller requested and may read. */
export class ChangeFilter {
  readonly #prefix: string;
  readonly #names: ReadonlySet<string> | undefined;
  readonly mayKnow: (name: string) => boolean;
  readonly wantsValues: boolean;

  constructor(caller: Caller, { name, prefix = "", values }: ChangesQuery) {
    this.wantsValues = values === "true";
    this.#prefix = prefix;
    this.#names = name === undefined ? undefined : new Set([name, trimName(name)]);
    this.mayKnow = createRoleFilter(caller, "read");
  }

  has({ requested, isOverwrite }: Change): boolean {
    if (isOverwrite && !this.wantsValues) return false;
    for (const { name } of requested) if (this.#isRequested(name) && this.mayKnow(name)) return true;
    return false;
  }

  #isRequested(name: string): boolean {
    return this.#names === undefined ? name.startsWith(this.#prefix) : this.#names.has(name);
  }
}

/** The range to scan: from the starting revision (exclusive) to the node's last applied revision. */
export interface ScanRange {
  readonly since: number;
  readonly now: number;
}

export function changesAfter(
  changes: Changes,
  { since, now }: ScanRange,
  filter: ChangeFilter,
  cache: ChangeJsonCache,
): ChangeScanResult {
  const { list, completeAfter } = changes;
  const serialized = new SerializedChanges();
  let characters = 0;
  let names = 0;
  let to = changes.indexAfter(since);
  for (; to < list.length; to++) {
    const change = list[to] as Change;
    const isLong = characters >= responseCharactersMax || names >= scanNamesMax;
    if (isLong && change.revision !== list[to - 1]?.revision) break;
    names += change.requested.length;
    if (!filter.has(change)) continue;
    const json = cache.serialize(change, filter);
    serialized.add(change, json);
    characters += json.length;
  }
  const hasMore = to < list.length;
  const revision = hasMore ? (list[to - 1] as Change).revision : Math.max(since, now);
  return { serialized, characters, names, revision, hasMore, isForgotten: since < completeAfter };
}

/** Scans backwards for the latest changes. */
export class LatestChangesScan {
  readonly #count: number;
  readonly #now: number;
  /**
   * Matching changes, newest first. They are serialized only when the search finishes, to save memory when
   * many searches are in progress.
   */
  readonly #found: Change[] = [];
  /** Total serialized length of `#found`. */
  #characters = 0;
  /** All changes from this revision onward have been scanned. */
  #seenFrom = Number.POSITIVE_INFINITY;

  constructor(count: number, now: number) {
    this.#count = count;
    this.#now = now;
  }

  /** Continues the scan. The result contains no changes until the final call. */
  resume(changes: Changes, filter: ChangeFilter, cache: ChangeJsonCache): ChangeScanResult {
    const { list } = changes;
    const before = this.#characters;
    let names = 0;
    let from = changes.indexAfter(this.#seenFrom - 1);
    let hasMore = false;
    while (from > 0 && this.#found.length < this.#count && this.#characters < responseCharactersMax) {
      const change = list[from - 1] as Change;
      hasMore = names >= scanNamesMax && change.revision !== list[from]?.revision;
      if (hasMore) break;
      names += change.requested.length;
      if (filter.has(change)) {
        this.#found.push(change);
        this.#characters += cache.serialize(change, filter).length;
      }
      from--;
    }
    this.#seenFrom = list[from]?.revision ?? this.#seenFrom;
    return {
      serialized: hasMore ? new SerializedChanges() : this.#serialize(filter, cache),
      characters: this.#characters - before,
      names,
      revision: this.#now,
      hasMore,
      isForgotten: false,
    };
  }

  /**
   * Serializes the matches, oldest first. Filters them again, because the caller's permissions may have
   * changed.
   */
  #serialize(filter: ChangeFilter, cache: ChangeJsonCache): SerializedChanges {
    const serialized = new SerializedChanges();
    for (const change of this.#found.toReversed())
      if (filter.has(change)) serialized.add(change, cache.serialize(change, filter));
    return serialized;
  }
}
