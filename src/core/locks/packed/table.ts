/**
 * The table of claims and resources, designed to fit a million of them in little memory. Most are packed
 * (`claim-rows.ts`); the rest are mutable records.
 *
 *   unpacked ──▶ packed     a hold that has been idle for `idleEntries` (a few are checked between entries)
 *                           an ended claim, when it is remembered
 *   packed ──▶ unpacked     a hold, when a command accesses the claim or its lock, or its session ends
 *
 * Which holds are packed is not part of the replicated state, and can differ between members.
 */
import { assert } from "../../../base/assert.ts";
import { SlotMap } from "../../../base/slot-map.ts";
import { indexOwner, unindexOwner } from "../owners.ts";
import type {
  Claim,
  ClaimTable,
  Forgotten,
  LiveResource,
  Records,
  Session,
  SessionClaims,
} from "../records.ts";
import { endRevision, fence } from "./claim-rows.ts";
import { EndedClaims } from "./ended-claims.ts";
import { HeldClaims } from "./held-claims.ts";
import type { KeyIndex } from "./key-index.ts";
import { listsOf, PackedSessionClaims } from "./session-claims.ts";

export interface TableOptions {
  /**
   * A hold may be packed once it has remained unchanged for this many log entries. The default, 10,000,
   * outlasts a typical critical section.
   */
  readonly idleEntries?: number | undefined;
}

/**
 * Number of unpacked claims to consider for packing before each entry. The scan eventually reaches every
 * claim, because most entries add fewer claims than this.
 */
const scanBatch = 4;

export class PackedTable implements ClaimTable {
  readonly #unpackedClaims = new SlotMap<string, Claim>();
  readonly #unpackedResources = new SlotMap<string, LiveResource>();
  readonly held: HeldClaims;
  readonly ended: EndedClaims;
  readonly claims: Records<Claim>;
  readonly resources: Records<LiveResource>;
  readonly #idleEntries: number;
  /** Cursor over the IDs of the unpacked claims to check next. */
  #scanCursor = this.#unpackedClaims.keys();

  constructor({ idleEntries = 10_000 }: TableOptions) {
    this.#idleEntries = idleEntries;
    this.held = new HeldClaims((session) => listsOf(session).heldRows);
    this.ended = new EndedClaims((session) => listsOf(session).endedRows);
    const { held, ended } = this;
    this.claims = new RecordsView<Claim>(this.#unpackedClaims, [
      { index: held.byId, copyAt: (position) => held.copyAt(position) },
      { index: ended.byId, copyAt: (position) => ended.copyAt(position) },
    ]);
    this.resources = new RecordsView<LiveResource>(this.#unpackedResources, [
      { index: held.byName, copyAt: (position) => lockOf(held.copyAt(position)) },
    ]);
  }

  claim(id: string): Claim | undefined {
    const unpacked = this.#unpackedClaims.get(id);
    if (unpacked !== undefined) return unpacked;
    const held = this.held.byId.positionOf(id);
    if (held !== 0) return this.#unpack(held);
    const ended = this.ended.byId.positionOf(id);
    return ended === 0 ? undefined : this.ended.copyAt(ended);
  }

  resource(name: string): LiveResource | undefined {
    const unpacked = this.#unpackedResources.get(name);
    if (unpacked !== undefined) return unpacked;
    const position = this.held.byName.positionOf(name);
    return position === 0 ? undefined : lockOf(this.#unpack(position));
  }

  add(record: Claim | LiveResource): boolean {
    if ("kind" in record) {
      const { name } = record;
      if (this.held.byName.positionOf(name) !== 0 || this.#unpackedResources.has(name)) return false;
      this.#unpackedResources.set(name, record);
      return true;
    }
    const { id } = record;
    const isPacked = this.held.byId.positionOf(id) !== 0 || this.ended.byId.positionOf(id) !== 0;
    if (isPacked || this.#unpackedClaims.has(id)) return false;
    this.#unpackedClaims.set(id, record);
    if (record.state !== "ended") listsOf(record.session).unpacked.set(record.id, record);
    return true;
  }

  drop(record: Claim | LiveResource): void {
    if ("kind" in record) this.#unpackedResources.delete(record.name);
    else this.#unpackedClaims.delete(record.id);
  }

  createSessionClaims(): SessionClaims {
    return new PackedSessionClaims(this.held, this.ended);
  }

  claimsOf(session: Session): readonly Claim[] {
    const { heldRows } = listsOf(session);
    while (heldRows.oldest !== 0) this.#unpack(heldRows.oldest);
    return session.claims.busy();
  }

  end({ id, session }: Claim): void {
    listsOf(session).unpacked.delete(id);
  }

  remember(claim: Claim): void {
    this.drop(claim);
    this.ended.add(claim);
  }

  forgetOldest(max: number, session?: Session): Forgotten | undefined {
    const { oldest, weight } = session === undefined ? this.ended.all : listsOf(session).endedRows;
    return weight <= max ? undefined : this.#forgetAt(oldest);
  }

  forget(id: string): Forgotten {
    const position = this.ended.byId.positionOf(id);
    assert(position !== 0, "only a remembered claim can be forgotten", { id });
    return this.#forgetAt(position);
  }

  #forgetAt(position: number): Forgotten {
    const { rows } = this.ended;
    const forgotten = {
      id: rows.firstString(position),
      session: rows.record(position).session,
      revision: rows.number(position, endRevision),
    };
    this.ended.remove(position);
    return forgotten;
  }

  rememberedFence(id: string, session: Session): number | undefined {
    const { byId, rows } = this.ended;
    const position = byId.positionOf(id);
    if (position === 0 || rows.record(position).session !== session) return undefined;
    return Math.max(0, rows.number(position, fence));
  }

  tidy(revision: number): void {
    const unpacked = this.#unpackedClaims;
    for (let i = 0; i < scanBatch && unpacked.size > 0; i++) {
      let next = this.#scanCursor.next();
      if (next.done === true) {
        this.#scanCursor = unpacked.keys();
        next = this.#scanCursor.next();
      }
      const claim = unpacked.get(next.value as string) as Claim;
      if (revision - claim.revision >= this.#idleEntries) this.pack(claim);
    }
  }

  /** Packs a hold. Returns false and changes nothing if the claim must remain unpacked. */
  pack(claim: Claim): boolean {
    if (!this.held.add(claim)) return false;
    unindexOwner(claim);
    this.end(claim);
    this.drop(claim);
    this.drop(lockOf(claim));
    return true;
  }

  #unpack(position: number): Claim {
    const claim = this.held.take(position);
    const lock = lockOf(claim);
    this.#unpackedClaims.set(claim.id, claim);
    this.#unpackedResources.set(lock.name, lock);
    listsOf(claim.session).unpacked.set(claim.id, claim);
    indexOwner(claim);
    return claim;
  }
}

/** A table of packed records of a single type. */
interface Packed<V> {
  readonly index: KeyIndex;
  copyAt(position: number): V;
}

class RecordsView<V extends object> implements Records<V> {
  readonly #unpacked: SlotMap<string, V>;
  readonly #packed: readonly Packed<V>[];

  constructor(unpacked: SlotMap<string, V>, packed: readonly Packed<V>[]) {
    this.#unpacked = unpacked;
    this.#packed = packed;
  }

  get size(): number {
    return this.#packed.reduce((sum, { index }) => sum + index.size, this.#unpacked.size);
  }

  get(key: string): V | undefined {
    const unpacked = this.#unpacked.get(key);
    if (unpacked !== undefined) return unpacked;
    for (const { index, copyAt } of this.#packed) {
      const position = index.positionOf(key);
      if (position !== 0) return copyAt(position);
    }
    return undefined;
  }

  busy(): Iterable<V> {
    return this.#unpacked.values();
  }

  *values(isWanted: (key: string) => boolean = () => true): Generator<V, void, undefined> {
    for (const key of this.#unpacked.keys()) if (isWanted(key)) yield this.#unpacked.get(key) as V;
    for (const { index, copyAt } of this.#packed)
      for (let position = 1; position <= index.size; position++)
        if (isWanted(index.keyAt(position))) yield copyAt(position);
  }
}

/** Returns the lock held by a single-lock claim. */
function lockOf({ resources }: Claim): LiveResource {
  return (resources[0] as Claim["resources"][number]).resource;
}
