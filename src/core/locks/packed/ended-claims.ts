/**
 * Packed storage for remembered claims: up to 500,000 by default, all immutable. `endings.ts` enforces the
 * limit.
 */
import { assert } from "../../../base/assert.ts";
import { ordinalOf } from "../endings.ts";
import { claimTextLength, recordBytes } from "../limits/memory-usage.ts";
import { type Claim, createClaim, type Session } from "../records.ts";
import { ClaimRows, columns, fence, isClaim, type SharedRecord, weightOf } from "./claim-rows.ts";
import { BlockerCache } from "./rejections.ts";
import { emptyRowList, RowList, type RowListEnds } from "./rows.ts";

const allLinks = columns;
const numberedLinks = columns + 2;
/** The memory that the row is charged with. One row of those that share a record is charged with that too. */
const chargedBytes = columns + 4;

/**
 * The table of remembered claims. A claim that does not fit in a row, such as a multi-resource claim, is
 * stored as a whole record.
 */
export class EndedClaims extends ClaimRows<SharedRecord | Claim> {
  readonly #inAll: RowList;
  /** The global list of remembered claims, in the order in which they ended. */
  readonly all = emptyRowList();
  readonly #inNumbered: RowList;
  /** The numbered claims among `all`, in the same order. */
  readonly #numbered = emptyRowList();
  bytes = 0;
  numberedBytes = 0;
  readonly #blockers = new BlockerCache();

  constructor(listOf: (session: Session) => RowListEnds) {
    super(columns + 5, listOf);
    this.#inAll = new RowList(this.rows, allLinks);
    this.#inNumbered = new RowList(this.rows, numberedLinks);
  }

  get weight(): number {
    return this.all.weight;
  }

  get numberedSize(): number {
    return this.#numbered.size;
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
    const { newest } = this.listOf(session);
    const isShared = newest !== 0 && this.rows.record(newest) === shared;
    const position = this.push(claim, shared === claim ? "" : (request?.name ?? ""), shared, [
      revision,
      end.at,
    ]);
    if (position === 0) return false;
    this.rows.setNumber(position, allLinks, 0);
    this.rows.setNumber(position, numberedLinks, 0);
    this.rows.setNumber(position, chargedBytes, this.#rowBytes(position) + (isShared ? 0 : bytesOf(shared)));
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
    const record = this.rows.record(position);
    this.#inAll.add(this.all, position, weightOf(record));
    const isNumbered = ordinalOf(record.session.ref, this.rows.firstString(position)) !== undefined;
    if (isNumbered) this.#inNumbered.add(this.#numbered, position, 1);
    this.#count(position, this.rows.number(position, chargedBytes));
  }

  override remove(position: number): number {
    this.#discharge(position);
    this.#inAll.remove(this.all, position, weightOf(this.rows.record(position)));
    if (this.#isNumbered(position)) this.#inNumbered.remove(this.#numbered, position, 1);
    const movesNumbered = position !== this.size && this.#isNumbered(this.size);
    const last = super.remove(position);
    if (position !== last) this.#inAll.moved(this.all, position);
    if (movesNumbered) this.#inNumbered.moved(this.#numbered, position);
    return last;
  }

  /** Subtracts a row's memory. The charge for its record passes to the next row that shares the record. */
  #discharge(position: number): void {
    const { rows } = this;
    const bytes = rows.number(position, chargedBytes);
    this.#count(position, -bytes);
    const next = this.inSession.newerThan(position);
    if (next === 0 || rows.record(next) !== rows.record(position)) return;
    const passed = bytes - this.#rowBytes(position);
    rows.setNumber(next, chargedBytes, rows.number(next, chargedBytes) + passed);
    this.#count(next, passed);
  }

  #count(position: number, bytes: number): void {
    this.bytes += bytes;
    if (this.#isNumbered(position)) this.numberedBytes += bytes;
  }

  #rowBytes(position: number): number {
    const { rows } = this;
    return (
      recordBytes.rememberedRow + rows.firstString(position).length + 2 * rows.secondString(position).length
    );
  }

  #isNumbered(position: number): boolean {
    return this.#inNumbered.has(this.#numbered, position);
  }

  oldestNumbered(count: number, isKept: (fence: number) => boolean): readonly string[] {
    const ids: string[] = [];
    for (let at = this.#numbered.oldest; at !== 0 && ids.length < count; at = this.#inNumbered.newerThan(at))
      if (!isKept(this.rows.number(at, fence))) ids.push(this.rows.firstString(at));
    return ids;
  }

  oldestFreeForm(count: number, isKept: (fence: number) => boolean): readonly string[] {
    const ids: string[] = [];
    for (let at = this.all.oldest; at !== 0 && ids.length < count; at = this.#inAll.newerThan(at))
      if (!this.#isNumbered(at) && !isKept(this.rows.number(at, fence))) ids.push(this.rows.firstString(at));
    return ids;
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

function bytesOf(record: SharedRecord | Claim): number {
  const { rejection, denial } = (isClaim(record) ? record.end : record) ?? {};
  const { terms } = record;
  let bytes = recordBytes.rememberedRequest;
  let length = claimTextLength(terms) + (terms.beside?.length ?? 0);
  if (isClaim(record)) {
    bytes += recordBytes.rememberedWhole + record.requested.length * recordBytes.rememberedResource;
    for (const { name } of record.requested) length += name.length;
  }
  if (denial !== undefined) length += ("name" in denial ? denial.name : "").length;
  if (rejection === undefined) return bytes + 2 * length;
  // Rejections share equal blockers, but any of them may be the last to keep one alive.
  for (const { claimId, label, owner = "", name = "" } of rejection.blockedBy) {
    bytes += recordBytes.blocker + claimId.length;
    length += label.length + owner.length + name.length;
  }
  return bytes + recordBytes.rejection + 2 * (length + (rejection.name?.length ?? 0));
}
