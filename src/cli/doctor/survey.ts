/**
 * Reads as much of a store as possible for the report, continuing past errors that would be fatal at startup.
 * Purely informational: the verdict comes from a trial start (`store-child.ts`). Opening the database writes
 * to it, so always pass a copy.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { decodeEntry } from "../../core/codec/entry.ts";
import { emptyBoundary } from "../../core/raft/chain.ts";
import type { Entry, LogBoundary, LogIndex } from "../../core/raft/types.ts";
import { formatStorageError } from "../../server/storage/failure.ts";
import { checkLevelLogs, type TornFiles } from "../../server/storage/level-log.ts";
import { decodeHead, decodeKey, decodeStart, type LogStart } from "../../server/storage/records.ts";
import { openDatabase, readComplaints, type StoreDatabase } from "../../server/storage/store-check.ts";
import { discontinuityOf } from "../../server/storage/store-reader.ts";
import type { AnchorSlotReport, EntryPosition, StoreReport } from "./report.ts";

export interface StoreSurvey {
  readonly summary: StoreReport;
  /** The positions of the entries at the requested indexes. */
  readonly positions: readonly LogBoundary[];
}

/**
 * One decoded store record. An entry's data is a buffer view that is valid only until the next record is
 * read.
 */
export type SeenRecord =
  | { readonly kind: "head"; readonly head: AnchorSlotReport }
  | { readonly kind: "start"; readonly start: LogStart }
  | { readonly kind: "entry"; readonly entry: Entry; readonly bytes: number }
  /** An entry that was not requested or has been compacted, and is therefore not decoded. */
  | { readonly kind: "ignored" }
  | {
      readonly kind: "unreadable";
      readonly index: LogIndex | undefined;
      readonly bytes: number;
      readonly why: string;
    };

const faultsMax = 5;

/** Surveys the store at `path`, which must be a copy. Never rejects because of the store's contents. */
export async function surveyStore(path: string, indexes: readonly LogIndex[]): Promise<StoreSurvey> {
  const faults: string[] = [];
  const positions: LogBoundary[] = [];
  const seen: { head?: AnchorSlotReport; start?: LogStart; first?: LogBoundary; last?: LogBoundary } = {};
  const counts = { entries: 0, logBytes: 0, unreadable: 0 };
  /** The previous entry, or the start of the log. */
  let before: Parameters<typeof discontinuityOf>[0] = emptyBoundary;
  let torn: TornFiles = [];
  let complaints: readonly string[] = [];
  const fileBytes = bytesBelow(path);
  const take = (record: SeenRecord): void => {
    if (record.kind === "head") seen.head = record.head;
    else if (record.kind === "start") {
      seen.start = record.start;
      before = record.start.boundary;
    } else if (record.kind === "unreadable") {
      if (++counts.unreadable <= faultsMax) faults.push(record.why);
      if (record.index !== undefined) before = { index: record.index };
    } else if (record.kind === "entry") {
      const misfit = discontinuityOf(before, record.entry);
      if (misfit !== undefined && faults.length < 2 * faultsMax) faults.push(misfit);
      before = record.entry;
      const position = entryPositionOf(record.entry);
      seen.last = position;
      seen.first ??= position;
      counts.entries++;
      counts.logBytes += record.bytes;
      if (indexes.includes(position.index)) positions.push(position);
    }
  };
  const collectErrors = (step: () => Promise<void>): Promise<void> =>
    step().catch((error: unknown) => void faults.push(formatStorageError(error)));

  await collectErrors(async () => void (torn = checkLevelLogs(path)));
  await collectErrors(async () => {
    const db = await openDatabase(path, false);
    try {
      for await (const record of recordsOf(db)) take(record);
    } finally {
      await db.close();
    }
    complaints = readComplaints(path, torn);
  });
  const { entries, logBytes, unreadable } = counts;
  if (unreadable > faultsMax) faults.push(`${unreadable - faultsMax} more records are unreadable`);
  const { head, start, first, last } = seen;
  const boundary = entryPositionOf(start?.boundary ?? emptyBoundary);
  if (indexes.includes(boundary.index)) positions.push(boundary);
  const summary: StoreReport = {
    ...head,
    boundary,
    snapshot: start?.last && entryPositionOf(start.last),
    first,
    last,
    entries,
    logBytes,
    fileBytes,
    torn: [...torn],
    complaints: [...complaints],
    faults,
  };
  return { summary, positions };
}

export type IndexRange = { readonly from: LogIndex; readonly to: LogIndex };

/**
 * Yields the records in key order, decoding only the entries in `from … to`. Throws the database's error on
 * corruption.
 */
export async function* recordsOf(
  db: StoreDatabase,
  range: IndexRange = { from: 0, to: Number.MAX_SAFE_INTEGER },
): AsyncGenerator<SeenRecord> {
  let { from } = range;
  for await (const [key, value] of db.iterator({ fillCache: false })) {
    const record = recordOf(key, value, { from, to: range.to });
    // The start record sorts before all entries.
    if (record.kind === "start") from = Math.max(from, record.start.boundary.index + 1);
    yield record;
  }
}

function recordOf(key: Uint8Array, value: Uint8Array, range: IndexRange): SeenRecord {
  const bytes = key.length + value.length;
  let index: LogIndex | undefined;
  try {
    const decoded = decodeKey(key);
    if (decoded.kind === "founding") return { kind: "ignored" };
    if (decoded.kind === "start") return { kind: "start", start: decodeStart(value) };
    if (decoded.kind === "head") {
      const { step, hardState } = decodeHead(value);
      const { currentTerm: term, votedFor: vote } = hardState;
      return { kind: "head", head: { step, term, vote } };
    }
    if (decoded.index < range.from || decoded.index > range.to) return { kind: "ignored" };
    index = decoded.index;
    const entry = decodeEntry(value);
    if (entry.index === index) return { kind: "entry", entry, bytes };
    return { kind: "unreadable", index, bytes, why: `entry ${entry.index} is stored at index ${index}` };
  } catch (error) {
    const why = `${index === undefined ? "" : `entry ${index}: `}${formatStorageError(error)}`;
    return { kind: "unreadable", index, bytes, why };
  }
}

export function entryPositionOf({ index, term, time, chain }: LogBoundary): EntryPosition {
  return { index, term, time, chain };
}

function bytesBelow(path: string): number {
  const names = statSync(path).isDirectory() ? readdirSync(path) : [];
  return names.reduce((sum, name) => sum + statSync(join(path, name)).size, 0);
}
