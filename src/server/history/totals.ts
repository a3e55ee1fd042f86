/** The totals of one name or set of names. Everything is exact except the distribution of the waits. */
import { verdictOf } from "../../base/job-outcomes.ts";
import type { ClaimRecord, EncodedTotals, LiveRecord, NameSet } from "./contract.ts";

/** The order is stored, so append new fields at the end. */
const storedFields = [
  "claims",
  "holds",
  "heldMs",
  "waitedMs",
  "longestWaitMs",
  "timeouts",
  "losses",
  "failures",
  "refusals",
  "omitted",
  "live",
  "firstRequestedMs",
  "lastRequestedMs",
  "firstEndedMs",
  "lastEndedMs",
] as const;

export class Totals {
  /** The claims that waited or held. */
  claims = 0;
  holds = 0;
  heldMs = 0;
  /** Excludes standbys, whose wait is not contention. */
  waitedMs = 0;
  longestWaitMs = 0;
  timeouts = 0;
  losses = 0;
  failures = 0;
  /** Failed try-locks. */
  refusals = 0;
  /** The claims that have no record. */
  omitted = 0;
  live = 0;
  /** Bounds on the wall times of the finished claims. */
  firstRequestedMs = Number.MAX_SAFE_INTEGER;
  lastRequestedMs = 0;
  firstEndedMs = Number.MAX_SAFE_INTEGER;
  lastEndedMs = 0;
  /** The number of claims by the length of their wait. */
  readonly #waits = new Map<number, number>();
  readonly #exactWaitsMax: number;

  /** Beyond `exactWaitsMax` distinct waits, new ones are rounded to four significant bits. */
  constructor(exactWaitsMax = Infinity) {
    this.#exactWaitsMax = exactWaitsMax;
  }

  static decode([, values, waits]: EncodedTotals): Totals {
    const totals = new Totals();
    for (const [i, field] of storedFields.entries()) totals[field] = values[i] ?? 0;
    for (const [ms, count] of waits) totals.#waits.set(ms, count);
    return totals;
  }

  encode(names: NameSet): EncodedTotals {
    return [names, storedFields.map((field) => this[field]), [...this.#waits]];
  }

  addFinished(record: ClaimRecord): void {
    const { requestedWallMs, endedWallMs, reason } = record;
    this.firstRequestedMs = Math.min(this.firstRequestedMs, requestedWallMs);
    this.lastRequestedMs = Math.max(this.lastRequestedMs, requestedWallMs);
    this.firstEndedMs = Math.min(this.firstEndedMs, endedWallMs);
    this.lastEndedMs = Math.max(this.lastEndedMs, endedWallMs);
    if (reason === "refused") this.refusals++;
    else this.#addClaim(record);
    const verdict = record.hold && verdictOf(record);
    if (verdict === "lost") this.losses++;
    if (verdict === "failed") this.failures++;
    if (reason === "wait-timeout") this.timeouts++;
  }

  addLive(record: LiveRecord): void {
    this.live++;
    this.#addClaim(record);
  }

  #addClaim({ hold, waitedMs, isStandby }: LiveRecord): void {
    this.claims++;
    if (hold !== undefined) this.holds++;
    this.heldMs += hold?.ms ?? 0;
    if (isStandby !== true) this.waitedMs += waitedMs;
    this.longestWaitMs = Math.max(this.longestWaitMs, waitedMs);
    this.#addWaits(waitedMs, 1);
  }

  merge(other: Totals): void {
    this.claims += other.claims;
    this.holds += other.holds;
    this.heldMs += other.heldMs;
    this.waitedMs += other.waitedMs;
    this.timeouts += other.timeouts;
    this.losses += other.losses;
    this.failures += other.failures;
    this.refusals += other.refusals;
    this.omitted += other.omitted;
    this.live += other.live;
    this.longestWaitMs = Math.max(this.longestWaitMs, other.longestWaitMs);
    this.firstRequestedMs = Math.min(this.firstRequestedMs, other.firstRequestedMs);
    this.lastRequestedMs = Math.max(this.lastRequestedMs, other.lastRequestedMs);
    this.firstEndedMs = Math.min(this.firstEndedMs, other.firstEndedMs);
    this.lastEndedMs = Math.max(this.lastEndedMs, other.lastEndedMs);
    for (const [ms, count] of other.#waits) this.#addWaits(ms, count);
  }

  #addWaits(ms: number, count: number): void {
    const key = this.#waits.size < this.#exactWaitsMax || this.#waits.has(ms) ? ms : rounded(ms);
    this.#waits.set(key, (this.#waits.get(key) ?? 0) + count);
  }

  get medianWaitMs(): number {
    const sorted = [...this.#waits].sort(([a], [b]) => a - b);
    const waitAt = (rank: number): number => {
      let seen = 0;
      return sorted.find(([, count]) => (seen += count) > rank)?.[0] ?? 0;
    };
    const middle = (this.claims - 1) / 2;
    const median = Math.round((waitAt(Math.floor(middle)) + waitAt(Math.ceil(middle))) / 2);
    return Math.min(median, this.longestWaitMs);
  }
}

function rounded(ms: number): number {
  const unit = 2 ** Math.max(0, Math.floor(Math.log2(ms)) - 3);
  return Math.round(ms / unit) * unit;
}

/** Orders the most contended first. */
export function compareContention(a: Totals, b: Totals): number {
  return b.waitedMs - a.waitedMs || b.refusals - a.refusals || b.claims - a.claims;
}
