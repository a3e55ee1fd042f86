/** The claims of one session: a map of unpacked records, and two lists of packed rows. */
import { type Claim, compareAge, type Session, type SessionClaims } from "../records.ts";
import { endRevision, enqueuedRevision, fence, grantedRevision } from "./claim-rows.ts";
import type { EndedClaims } from "./ended-claims.ts";
import type { HeldClaims, PackedHold } from "./held-claims.ts";
import { emptyRowList } from "./rows.ts";

/** Sorting this many claims takes a few milliseconds. */
const sortedMax = 20_000;

export class PackedSessionClaims implements SessionClaims {
  readonly #held: HeldClaims;
  readonly #ended: EndedClaims;
  /** Unpacked live claims, by ID. */
  readonly unpacked = new Map<string, Claim>();
  /** The session's rows in `HeldClaims`. */
  readonly heldRows = emptyRowList();
  /** The session's rows in `EndedClaims`. */
  readonly endedRows = emptyRowList();

  constructor(held: HeldClaims, ended: EndedClaims) {
    this.#held = held;
    this.#ended = ended;
  }

  get size(): number {
    return this.unpacked.size + this.heldRows.size;
  }

  busy(): readonly Claim[] {
    // Sort by age, because a claim that was packed and later unpacked comes after newer claims in the map.
    return [...this.unpacked.values()].sort(compareAge);
  }

  /**
   * Copies packed claims lazily. If a million copies were alive at once, garbage-collecting them would take
   * longer than creating them.
   */
  values(since = 0): Generator<Claim, void, undefined> {
    return this.#byAge(since, (position) => this.#held.copyAt(position));
  }

  *some(count: number): Generator<Claim, void, undefined> {
    let left = count;
    for (const claim of this.size <= sortedMax ? this.values() : this.#unsorted()) {
      if (left-- === 0) return;
      yield claim;
    }
  }

  *#unsorted(): Generator<Claim, void, undefined> {
    const held = this.#held;
    for (let position = this.heldRows.oldest; position !== 0; position = held.inSession.newerThan(position))
      yield held.copyAt(position);
    yield* this.unpacked.values();
  }

  /** Yields all live claims, oldest first. Each packed claim is yielded as a `PackedHold`. */
  records(): Generator<Claim | PackedHold, void, undefined> {
    return this.#byAge(0, (position) => this.#held.holdAt(position));
  }

  *#byAge<T>(since: number, read: (position: number) => T): Generator<Claim | T, void, undefined> {
    const { rows, inSession } = this.#held;
    // Same order as `compareAge`, without allocating an object for each of a million claims.
    const ageOf = (position: number): number => rows.number(position, enqueuedRevision);
    const fenceOf = (position: number): number => rows.number(position, fence);
    const isBefore = ({ enqueuedRevision: age, grant }: Claim, position: number): boolean =>
      (age - ageOf(position) || (grant?.fence ?? 0) - fenceOf(position)) < 0;
    const positions: number[] = [];
    for (let position = this.heldRows.oldest; position !== 0; position = inSession.newerThan(position))
      if (rows.number(position, grantedRevision) > since) positions.push(position);
    // This sort is fast, because most claims were packed in arrival order.
    positions.sort((a, b) => ageOf(a) - ageOf(b) || fenceOf(a) - fenceOf(b));
    // A poll usually finds few changes among many waiters, so filter first.
    const unpacked: Claim[] = [];
    for (const claim of this.unpacked.values()) if (claim.revision > since) unpacked.push(claim);
    unpacked.sort(compareAge);
    let yielded = 0;
    for (const position of positions) {
      for (let next = unpacked[yielded]; next && isBefore(next, position); next = unpacked[++yielded])
        yield next;
      yield read(position);
    }
    yield* unpacked.slice(yielded);
  }

  *ended(since = -1): Generator<Claim, void, undefined> {
    const { rows, inSession } = this.#ended;
    for (let position = this.endedRows.oldest; position !== 0; position = inSession.newerThan(position))
      if (rows.number(position, endRevision) > since) yield this.#ended.copyAt(position);
  }
}

/** Returns a session's claim lists. The cast is safe because `PackedTable` creates them for every session. */
export function listsOf({ claims }: Session): PackedSessionClaims {
  return claims as PackedSessionClaims;
}
