/**
 * Finds one page of history, newest first. There is no index. The manifest rules out most segments,
 * and within a segment a substring search picks the lines that are worth parsing.
 *
 * The two lanes overlap in time. Segments are therefore visited in the order of their last lines, and a record
 * belongs to the page only once no remaining segment can hold a newer one.
 */
import { verdictOf } from "../../base/job-outcomes.ts";
import type { ClaimRecord, Gap, HistoryPage, HistoryQuery, HistorySearch, Position } from "./contract.ts";
import { familyOf, mayHaveFamily } from "./families.ts";
import { damageGap, withGap } from "./gaps.ts";
import type { Lane } from "./manifest.ts";
import type { Omissions } from "./omissions.ts";
import { comparePositions, recordedName } from "./records.ts";
import type { LineSpan, Segment } from "./segments.ts";

/** The journal at the start of a search. */
export interface SearchSource {
  readonly revision: number;
  readonly segments: readonly Segment[];
  /** The omissions that are not in a segment yet. */
  readonly omissions: Omissions | undefined;
  gaps(): readonly Gap[];
  /** Yields the segment's lines, or the gap that it leaves if it is unreadable. */
  read(segment: Segment, done: (result: Buffer | Gap) => void): void;
}

/** A page ends early once its records take this many bytes. */
const pageBytesMax = 800_000;
/** A page ends early after this much work, in bytes parsed. Reading a byte is cheaper than parsing it. */
const workMax = 32 * 1_048_576;
const readWork = 1 / 3;
const newline = 10;

interface Match {
  readonly record: ClaimRecord;
  readonly bytes: number;
}

export class Search implements HistorySearch {
  readonly #query: HistoryQuery;
  readonly #source: SearchSource;
  /** Lines from here on belong to an earlier page, or were added after the search began. */
  readonly #before: Position;
  /** The segments still to scan. The newest is last. */
  readonly #remaining: { readonly segment: Segment; readonly last: Position }[];
  /** Newest first. */
  #matches: Match[] = [];
  /** The position of the last record that fits in the page, once one did not fit. */
  #floor: Position | undefined;
  readonly #omissions: { readonly position: Position; readonly count: number; readonly isMore: boolean }[] =
    [];
  #unreadable: readonly Gap[] = [];
  #work = 0;

  constructor(query: HistoryQuery, source: SearchSource) {
    const end: Position = [source.revision + 1, 0];
    this.#query = query;
    this.#source = source;
    this.#before = query.before !== undefined && isBefore(query.before, end) ? query.before : end;
    const family = familyOf(query.prefix);
    const isOneFamily = query.isExact === true || family !== query.prefix;
    this.#remaining = source.segments
      .filter(({ stored }) => !isOneFamily || mayHaveFamily(stored.families, family))
      .filter(({ stored }) => this.#isInRange({ ...stored, position: stored.first }))
      .map((segment) => ({ segment, last: segment.stored.last }))
      .sort((a, b) => comparePositions(a.last, b.last));
    if (source.omissions !== undefined) this.#addOmissions(source.omissions);
  }

  step(done: (page: HistoryPage | undefined) => void): void {
    const next = this.#remaining.pop();
    if (next === undefined) return done(this.#maybePage());
    this.#source.read(next.segment, (result) => {
      try {
        if ("reason" in result) this.#unreadable = withGap(this.#unreadable, result);
        else this.#scan(result, next.segment.stored.lane, next.last);
      } catch {
        // A malformed line passed the checksum. That costs the segment, and must not stop the node.
        this.#unreadable = withGap(this.#unreadable, damageGap(next.segment.stored));
      }
      done(this.#maybePage());
    });
  }

  #isInRange({ position, fromWallMs, toWallMs }: LineSpan): boolean {
    const { sinceWallMs, untilWallMs } = this.#query;
    return isBefore(position, this.#before) && toWallMs >= sinceWallMs && fromWallMs <= untilWallMs;
  }

  /** Ignores the lines after `last`, which were appended since the search began. */
  #scan(lines: Buffer, lane: Lane, last: Position): void {
    this.#work += lines.length * readWork;
    const omissions = lane === "short" ? linesWith(lines, 'omitted":') : [];
    const candidates = new Set([...linesWith(lines, needleOf(this.#query)), ...omissions]);
    for (const text of candidates) {
      this.#work += text.length;
      const line = JSON.parse(text) as ClaimRecord | Omissions;
      if (isBefore(last, line.position)) continue;
      if ("omitted" in line) this.#addOmissions(line);
      else if (this.#isMatch(line)) this.#matches.push({ record: line, bytes: text.length });
    }
    this.#trim();
  }

  #isMatch(record: ClaimRecord): boolean {
    const { isWanted, token, fence, isFailedOnly } = this.#query;
    const { position, requestedWallMs: fromWallMs, endedWallMs: toWallMs } = record;
    return (
      this.#isInRange({ position, fromWallMs, toWallMs }) &&
      (token === undefined || record.token === token) &&
      (fence === undefined || record.hold?.fence === fence) &&
      (isFailedOnly !== true || (record.hold !== undefined && verdictOf(record) !== "clean")) &&
      record.resources.some((resource) => isWanted(recordedName(resource)))
    );
  }

  #addOmissions(line: Omissions): void {
    if (!this.#isInRange(line)) return;
    const { isWanted, mayWant } = this.#query;
    const count = line.omitted.reduce((sum, [name, ofName]) => sum + (isWanted(name) ? ofName : 0), 0);
    this.#omissions.push({ position: line.position, count, isMore: line.families.some(mayWant) });
  }

  /** Keeps the newest matches that fit in a page. */
  #trim(): void {
    const { limit, isLatestOnly = false, isWanted } = this.#query;
    const kept: Match[] = [];
    const seen = new Set<string>();
    let bytes = 0;
    for (const match of this.#matches.sort((a, b) =>
      comparePositions(b.record.position, a.record.position),
    )) {
      if (this.#floor !== undefined && isBefore(match.record.position, this.#floor)) break;
      const names = isLatestOnly ? match.record.resources.map(recordedName).filter(isWanted) : [];
      if (isLatestOnly && names.every((name) => seen.has(name))) continue;
      if (kept.length === limit || bytes >= pageBytesMax) {
        this.#floor = kept.at(-1)?.record.position;
        break;
      }
      for (const name of names) seen.add(name);
      kept.push(match);
      bytes += match.bytes;
    }
    this.#matches = kept;
  }

  #maybePage(): HistoryPage | undefined {
    const last = this.#remaining.at(-1)?.last;
    if (last === undefined || (this.#floor !== undefined && isBefore(last, this.#floor)))
      return this.#pageFrom(this.#floor);
    const scanned: Position = [last[0], last[1] + 1];
    return this.#work >= workMax && isBefore(scanned, this.#before) ? this.#pageFrom(scanned) : undefined;
  }

  /** Returns the page that covers the positions from `floor` on. */
  #pageFrom(floor: Position | undefined): HistoryPage {
    const isCovered = ({ position }: { readonly position: Position }): boolean =>
      floor === undefined || !isBefore(position, floor);
    const omissions = this.#omissions.filter(isCovered);
    // A gap after `untilWallMs` matters too: a claim that ended in it may have begun at any earlier time.
    const gaps = this.#unreadable
      .reduce(withGap, this.#source.gaps())
      .filter(({ toWallMs }) => toWallMs >= this.#query.sinceWallMs)
      .filter((gap) => gap.afterRevision < this.#before[0] && gap.throughRevision >= (floor?.[0] ?? 0));
    return {
      records: this.#matches.map(({ record }) => record).filter(isCovered),
      omitted: omissions.reduce((sum, { count }) => sum + count, 0),
      mayOmitMore: omissions.some(({ isMore }) => isMore),
      gaps,
      next: floor,
    };
  }
}

function isBefore(a: Position, b: Position): boolean {
  return comparePositions(a, b) < 0;
}

/** Returns a string that the line of every matching record contains. */
function needleOf({ fence, prefix, token }: HistoryQuery): string {
  if (fence !== undefined) return `"fence":${fence},`;
  if (prefix === "" && token !== undefined) return `"token":${JSON.stringify(token)}`;
  // The opening quote slows the search down, because quotes are so frequent. A short prefix needs it to be
  // selective.
  return JSON.stringify(prefix).slice(prefix.length < 5 ? 0 : 1, -1);
}

function* linesWith(lines: Buffer, needle: string): Generator<string> {
  for (let at = lines.indexOf(needle); at >= 0; ) {
    const end = lines.indexOf(newline, at);
    yield lines.toString("utf8", lines.lastIndexOf(newline, at) + 1, end);
    at = lines.indexOf(needle, end);
  }
}
