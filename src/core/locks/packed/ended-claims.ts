/**
 * Packed storage for remembered claims: up to 500,000 by default, all immutable. `endings.ts` enforces the
 * limit.
 */
import { assert } from "../../../base/assert.ts";
import { type Claim, createClaim, type Session } from "../records.ts";
import { ClaimRows, columns, fence, isClaim, type SharedRecord, weightOf } from "./claim-rows.ts";
import { BlockerCache } from "./rejections.ts";
import { emptyRowList, RowList, type RowListEnds } from "./rows.ts";

const allLinks = columns;

/**
 * The table of remembered claims. A claim that does not fit in a row, such as a multi-resource claim, is
 * stored as a whole record.
 */
export class EndedClaims extends ClaimRows<SharedRecord | Claim> {
  readonly #inAll: RowList;
  /** The global list of remembered claims, in the order in which they ended. */
  readonly all = emptyRowList();
  readonly #blockers = new BlockerCache();

  constructor(listOf: (session: Session) => RowListEnds) {
    super(columns + 2, listOf);
    this.#inAll = new RowList(this.rows, allLinks);
  }

  /** Appends a claim to its session's list and to the global list. */
  add(claim: Claim): void {
    assert(this.addToSession(claim), "a claim must be remembered only once", { claim: claim.id });
    this.#addToAll(this.size);
  }

  /**
   * Appends a claim to its session's list only; the caller must then call `addToAll`. Returns false if the ID
   * already exists.
   */
  addToSession(claim: Claim): boolean {
    const { session, end, revision, terms } = claim;
    const [request] = claim.requested;
    assert(end !== undefined, "only an ended claim can be remembered", { claim: claim.id });
    const { reason, denial } = end;
    const rejection = end.rejection && this.#blockers.share(end.rejection, 1_000 + this.size / 4);
    const isPlain = claim.requested.length === 1 && end.revision === revision;
    const shared =
      isPlain && request
        ? this.shared({ session, requested: request, terms, reason, rejection: rejection, denial })
        : claim;
    if (shared === claim && rejection !== undefined) claim.end = { ...end, rejection: rejection };
    const position = this.push(claim, shared === claim ? "" : (request?.name ?? ""), shared, [
      revision,
      end.at,
    ]);
    if (position === 0) return false;
    this.rows.setNumber(position, allLinks, 0);
    return true;
  }

  /** Appends a remembered claim to the global list. Returns false if the ID is unknown or already listed. */
  addToAll(id: string): boolean {
    const position = this.byId.positionOf(id);
    if (position === 0 || this.#inAll.has(this.all, position)) return false;
    this.#addToAll(position);
    return true;
  }

  #addToAll(position: number): void {
    this.#inAll.add(this.all, position, weightOf(this.rows.record(position)));
  }

  override remove(position: number): number {
    this.#inAll.remove(this.all, position, weightOf(this.rows.record(position)));
    const last = super.remove(position);
    if (position !== last) this.#inAll.moved(this.all, position);
    return last;
  }

  copyAt(position: number): Claim {
    const shared = this.rows.record(position);
    return isClaim(shared) ? shared : createClaim(shared.session, this.fieldsAt(position, shared), []);
  }

  /**
   * Finds a claim by its fencing token, in linear time. Scans the newest rows first, because callers usually
   * want a recent hold.
   */
  withFence(wanted: number): Claim | undefined {
    for (let position = this.size; position > 0; position--)
      if (this.rows.number(position, fence) === wanted) return this.copyAt(position);
    return undefined;
  }

  /** Yields all claim IDs in the order in which the claims ended. */
  *ids(): Generator<string, void, undefined> {
    for (let position = this.all.oldest; position !== 0; position = this.#inAll.newerThan(position))
      yield this.rows.firstString(position);
  }
}
