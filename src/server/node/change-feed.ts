/**
 * A bounded feed of recent claim changes (waiting, held, ended), in the order in which this node applied
 * them. The feed is not part of the replicated state or of snapshots. After a restart, it is rebuilt from the
 * log.
 */

import { partitionPoint } from "../../base/order.ts";
import type { ResourceRequest } from "../../core/locks/commands.ts";
import {
  type Claim,
  type ClaimChange,
  type ClaimEndReason,
  isKey,
  stringValueOf,
} from "../../core/locks/records.ts";

/** An immutable copy of the relevant fields, because the claim itself keeps changing. */
export interface Change {
  readonly revision: number;
  readonly wallMs: number;
  readonly state: Claim["state"];
  readonly claimId: string;
  readonly sessionRef: string;
  readonly label: string;
  readonly realm: string | undefined;
  readonly owner: string | undefined;
  readonly requested: readonly ResourceRequest[];
  /** For a claim on a single semaphore, the number of permits after this change. */
  readonly permits: number | undefined;
  readonly fence: number | undefined;
  /**
   * For a grant, how long the claim waited. For an ended claim, how long it was held or, if it was never
   * granted, how long it waited.
   */
  readonly lastedMs: number;
  readonly reason: ClaimEndReason | undefined;
  /** The reason that the operator gave for ending the claim. */
  readonly note: string | undefined;
  /** Set if an operator is revoking the hold: the holder's remaining time. */
  readonly leftMs: number | undefined;
  /** The new note text, if the holder wrote a note on the lock named in `requested`. */
  readonly noted: string | undefined;
  /** The new value, if a Redis key was set to a string. */
  readonly value: string | undefined;
  /** True if only `value` has changed. Such a change is reported only to watchers that ask for values. */
  readonly isOverwrite: boolean;
}

export interface ChangesBounds {
  readonly count: number;
  readonly bytes: number;
}

const defaultBounds: ChangesBounds = { count: 25_000, bytes: 9_000_000 };
/** Memory used by one change, excluding its strings. */
const recordBytes = 160;
/**
 * The fraction of the list that is evicted at a time. Eviction is batched because it shifts the remaining
 * changes.
 */
const evictionShare = 1 / 50;
/**
 * If one entry's changes exceed this fraction of the feed's capacity, the feed is cleared instead, because
 * all changes from an entry must fit in one response.
 */
const entryShare = 1 / 2;

export class Changes {
  readonly #bounds: ChangesBounds;
  /** Sorted by revision. */
  #list: Change[] = [];
  #bytes = 0;
  #completeAfter: number;
  #callbacks: (() => void)[] = [];
  /** Called for each subscription. */
  onAwaited: (() => void) | undefined;

  /** `revision` is the revision of the state before the first entry is applied. */
  constructor(revision: number, bounds = defaultBounds) {
    this.#completeAfter = revision;
    this.#bounds = bounds;
  }

  /** Every change after this revision is in the list. */
  get completeAfter(): number {
    return this.#completeAfter;
  }

  /** The changes, oldest first. Valid until the next entry is applied. */
  get list(): readonly Change[] {
    return this.#list;
  }

  /** Returns the index in `list` of the first change after `revision`. */
  indexAfter(revision: number): number {
    return partitionPoint(this.#list, (change) => change.revision <= revision);
  }

  /**
   * Calls `run` once, after the next entry that produces a change. `run` executes inside the node's turn and
   * must not throw.
   */
  onNext(run: () => void): void {
    this.#callbacks.push(run);
    this.onAwaited?.();
  }

  get isAwaited(): boolean {
    return this.#callbacks.length > 0;
  }

  /** Records the changes of an applied entry. `changes` only needs to stay valid during this call. */
  note(revision: number, wallMs: number, changes: readonly ClaimChange[]): void {
    if (changes.length === 0) return;
    const before = { count: this.#list.length, bytes: this.#bytes };
    for (const claimChange of changes) {
      if (isMomentary(claimChange, revision)) continue;
      const change = copyOf(claimChange, revision, wallMs);
      this.#list.push(change);
      this.#bytes += bytesOf(change);
    }
    const { count, bytes } = this.#bounds;
    const isTooLarge =
      this.#list.length - before.count > count * entryShare ||
      this.#bytes - before.bytes > bytes * entryShare;
    if (isTooLarge) return this.forgetAll(revision);
    if (this.#list.length === before.count) return;
    while (this.#list.length > count || this.#bytes > bytes) this.#evictOldest();
    this.#notify();
  }

  /**
   * Clears the feed when the state has jumped to `revision` and the intermediate changes are not available.
   */
  forgetAll(revision: number): void {
    this.#list = [];
    this.#bytes = 0;
    this.#completeAfter = revision;
    this.#notify();
  }

  /** Evicts whole revisions, so that readers get either all changes of a revision or none. */
  #evictOldest(): void {
    let count = Math.ceil(this.#list.length * evictionShare);
    const { revision } = this.#list[count - 1] as Change;
    while (this.#list[count]?.revision === revision) count++;
    for (const change of this.#list.splice(0, count)) this.#bytes -= bytesOf(change);
    this.#completeAfter = revision;
  }

  #notify(): void {
    if (this.#callbacks.length === 0) return;
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    for (const run of callbacks) run();
  }
}

/**
 * Returns true for changes that are not worth reporting:
 * - the momentary queueing of a claim that was granted or rejected immediately
 * - the end of a rejected claim
 * - a Redis client's renewal of an existing hold
 */
function isMomentary({ claim, state, isOverwrite }: ClaimChange, revision: number): boolean {
  if (state === "waiting") return claim.state !== "waiting";
  if (state === "ended") return claim.end?.reason === "refused";
  return isKey(claim) && claim.grant?.revision !== revision && isOverwrite !== true;
}

function copyOf(change: ClaimChange, revision: number, wallMs: number): Change {
  const { claim, state, leftMs, noted, isOverwrite = false } = change;
  const { id, session, requested, terms, grant, enqueuedAt, resources } = claim;
  const end = state === "ended" ? claim.end : undefined;
  const first = resources[0];
  const since = end === undefined || grant === undefined ? enqueuedAt : grant.at;
  return {
    revision,
    wallMs,
    state,
    claimId: id,
    sessionRef: session.ref,
    label: session.label,
    realm: session.realm,
    owner: terms.owner,
    requested: noted === undefined ? requested : requested.filter(({ name }) => name === noted.name),
    permits: resources.length === 1 && first?.mode === "permits" ? first.kept : undefined,
    fence: grant?.fence,
    lastedMs: (end?.at ?? grant?.at ?? enqueuedAt) - since,
    reason: end?.reason,
    note: noteOf(claim, leftMs === undefined ? end?.reason : "revoked"),
    leftMs,
    noted: noted?.text,
    value: state === "held" && leftMs === undefined ? stringValueOf(claim) : undefined,
    isOverwrite,
  };
}

function noteOf({ revocation, session }: Claim, reason: ClaimEndReason | undefined): string | undefined {
  if (reason === "revoked") return revocation?.note;
  return reason === "session-killed" ? session.end?.note : undefined;
}

/** Estimates the memory used by a change, at two bytes per character. */
function bytesOf({ claimId, label, owner, requested, note, noted, value }: Change): number {
  let characters = claimId.length + label.length + (owner?.length ?? 0) + (note?.length ?? 0);
  characters += (noted?.length ?? 0) + (value?.length ?? 0);
  for (const { name } of requested) characters += name.length + 32;
  return recordBytes + 2 * characters;
}
