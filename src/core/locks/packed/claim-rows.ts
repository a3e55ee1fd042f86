/**
 * Stores claims as rows. A row has two strings, a few numbers, and a shared record. Claims share a record if
 * they have the same session, request shape and terms. This packed form exists because a regular claim record
 * takes a dozen objects, and a million of those would slow down snapshot loading and garbage collection. The
 * subclasses are `HeldClaims` and `EndedClaims`.
 */
import { assert } from "../../../base/assert.ts";
import { numberAt } from "../../../base/numbers.ts";
import { areSameTerms, type ClaimTerms, type ResourceRequest } from "../commands.ts";
import type { Claim, ClaimEndReason, PlainClaim, Session } from "../records.ts";
import { KeyIndex } from "./key-index.ts";
import { type ClaimEndCause, isSameCause } from "./rejections.ts";
import { offsetInPage, RowList, type RowListEnds, Rows } from "./rows.ts";

/** Column indexes common to all rows. */
export const enqueuedRevision = 0;
const enqueuedAt = 1;
/** -1 for a claim that never waited. */
const waitDeadline = 2;
/** -1 for a claim that was never granted. */
export const fence = 3;
export const grantedAt = 4;
const grantedWallMs = 5;
export const grantedRevision = 6;
/**
 * Columns for a held claim: the lock's revision, and the highest fencing token granted in the other lock
 * mode. The highest token in the claim's own mode needs no column, because it is the claim's own token.
 */
export const lockRevision = 7;
export const otherMark = 8;
/** An ended claim reuses those two columns for the revision and time at which it ended. */
export const endRevision = 7;
const endedAt = 8;
/** Two columns for the row's links in its session's list. */
const sessionLinks = 9;
/** Index of the first column available to a subclass. */
export const columns = 11;

/** A claim's request and terms. The name in `requested` is ignored, because each row stores its own. */
interface RequestShape {
  readonly requested: ResourceRequest;
  readonly terms: ClaimTerms;
}

/** The record shared by several rows of one session. */
export interface SharedRecord extends RequestShape, ClaimEndCause {
  readonly session: Session;
  /** Undefined for a held claim. */
  readonly reason: ClaimEndReason | undefined;
}

/** Returns true if two requests are equal apart from their resource names. */
function isAlike(
  { requested: a, terms: one }: RequestShape,
  { requested: b, terms: other }: RequestShape,
): boolean {
  const isSameAsked =
    a.kind === "lock"
      ? b.kind === "lock" && a.mode === b.mode
      : b.kind === "semaphore" &&
        a.permits === b.permits &&
        a.capacity === b.capacity &&
        a.isNumbered === b.isNumbered;
  return isSameAsked && areSameTerms(one, other);
}

/**
 * A table of packed claims. If `R` includes `Claim`, the table also accepts claims that do not fit in a row,
 * and stores each of them whole in place of the row's shared record.
 */
export class ClaimRows<R extends SharedRecord | Claim = SharedRecord> {
  readonly rows: Rows<R>;
  readonly byId: KeyIndex;
  /** Links the rows of each session into a list. */
  readonly inSession: RowList;
  /** Returns the head and tail of a session's list in this table. */
  readonly listOf: (session: Session) => RowListEnds;

  constructor(columns: number, listOf: (session: Session) => RowListEnds) {
    this.rows = new Rows(columns);
    this.byId = new KeyIndex((position) => this.rows.firstString(position));
    this.inSession = new RowList(this.rows, sessionLinks);
    this.listOf = listOf;
  }

  get size(): number {
    return this.byId.size;
  }

  /**
   * Interns a shared record: returns the record of the session's newest row if it equals `wanted`, and
   * otherwise `wanted` itself.
   */
  shared(wanted: SharedRecord): SharedRecord {
    const { newest } = this.listOf(wanted.session);
    if (newest === 0) return wanted;
    const last: SharedRecord | Claim = this.rows.record(newest);
    const isSame =
      !isClaim(last) && last.reason === wanted.reason && isAlike(last, wanted) && isSameCause(last, wanted);
    return isSame ? last : wanted;
  }

  /**
   * Appends a claim to its session's list and returns its position. Returns 0 and changes nothing if the ID
   * already exists.
   */
  push(claim: Claim, name: string, record: R, kindColumns: readonly [number, number]): number {
    const position = this.byId.add(claim.id);
    if (position === 0) return 0;
    const { grant } = claim;
    const { numbers } = this.rows.push(claim.id, name, record);
    const at = this.rows.columns * offsetInPage(position);
    numbers[at + enqueuedRevision] = claim.enqueuedRevision;
    numbers[at + enqueuedAt] = claim.enqueuedAt;
    numbers[at + waitDeadline] = claim.waitDeadline ?? -1;
    numbers[at + fence] = grant?.fence ?? -1;
    numbers[at + grantedAt] = grant?.at ?? 0;
    numbers[at + grantedWallMs] = grant?.wallMs ?? 0;
    numbers[at + grantedRevision] = grant?.revision ?? 0;
    numbers[at + lockRevision] = kindColumns[0];
    numbers[at + otherMark] = kindColumns[1];
    this.inSession.add(this.listOf(claim.session), position, weightOf(record));
    return position;
  }

  /**
   * Removes the row at `position` and moves the last row into the gap. Returns the last row's previous
   * position.
   */
  remove(position: number): number {
    const record = this.rows.record(position);
    this.inSession.remove(this.listOf(record.session), position, weightOf(record));
    const last = this.byId.remove(position);
    this.rows.remove(position);
    if (position !== last) this.inSession.moved(this.listOf(this.rows.record(position).session), position);
    return last;
  }

  fieldsAt(position: number, { requested, terms, reason, rejection, denial }: SharedRecord): PlainClaim {
    const { strings, numbers } = this.rows.page(position);
    const row = offsetInPage(position);
    const at = this.rows.columns * row;
    const waited = numberAt(numbers, at + waitDeadline);
    const granted = numberAt(numbers, at + fence);
    const revision = numberAt(numbers, at + (reason === undefined ? grantedRevision : endRevision));
    return {
      id: strings[2 * row] as string,
      requested: [withName(requested, strings[2 * row + 1] as string)],
      terms,
      queueOrder: undefined,
      enqueuedRevision: numberAt(numbers, at + enqueuedRevision),
      enqueuedAt: numberAt(numbers, at + enqueuedAt),
      waitDeadline: waited === -1 ? undefined : waited,
      state: reason === undefined ? "held" : "ended",
      revision,
      grant:
        granted === -1
          ? undefined
          : {
              fence: granted,
              at: numberAt(numbers, at + grantedAt),
              wallMs: numberAt(numbers, at + grantedWallMs),
              revision: numberAt(numbers, at + grantedRevision),
            },
      revocation: undefined,
      end: reason && { reason, at: numberAt(numbers, at + endedAt), revision, rejection, denial },
    };
  }

  /**
   * Copies the fencing tokens of all granted claims into `fences`, starting at index `from`. Returns the next
   * free index.
   */
  copyFences(fences: Float64Array, from: number): number {
    let next = from;
    for (let position = 1; position <= this.size; position++) {
      const granted = this.rows.number(position, fence);
      if (granted !== -1) fences[next++] = granted;
    }
    return next;
  }

  /**
   * Throws InvariantError unless every claim appears exactly once, in its own session's list. That session
   * must be in `sessions`. Takes linear time.
   */
  check(sessions: Iterable<Session>): void {
    let listed = 0;
    for (const session of sessions) {
      const { oldest, size } = this.listOf(session);
      let count = 0;
      for (let position = oldest; position !== 0; position = this.inSession.newerThan(position)) {
        const isOwn = this.rows.record(position).session === session && count++ < size;
        assert(isOwn, "a session must list only its own claims, each once", { session: session.id });
      }
      assert(count === size, "wrong count of a session's packed claims", { session: session.id });
      listed += count;
    }
    assert(listed === this.size, "every packed claim must belong to a known session");
  }
}

/**
 * Returns how much the claim counts toward the retention limits: 1 per requested resource, and at least 1.
 */
export function weightOf(record: SharedRecord | Claim): number {
  return isClaim(record) ? Math.max(1, record.requested.length) : 1;
}

export function isClaim(record: SharedRecord | Claim): record is Claim {
  return "id" in record;
}

function withName(requested: ResourceRequest, name: string): ResourceRequest {
  if (requested.kind === "lock") return { kind: requested.kind, name, mode: requested.mode };
  const { kind, permits, capacity, isNumbered } = requested;
  return { kind, name, permits, capacity, ...(isNumbered && { isNumbered }) };
}
