/**
 * Decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and
 * its cases are in test/conformance/rules/call-queue.json.
 */
import { LinkedList, type ListNode } from "../../../base/linked-list.ts";

const [placesMin, placesInitial, placesMax] = [16, 128, 512];
/** This many responses add a place, whereas one sign of overload removes one. */
const responsesPerPlace = 8;
/** How long a caller that gave up suggests that others will too. */
const giveUpValidMs = 1_000;

/** An acquire that waits for a place, or has one. */
export interface QueuedCall {
  readonly sinceMs: number;
  /** Undefined if it is unknown. */
  readonly deadlineMs: number | undefined;
}

export class CallQueue<Entry extends QueuedCall> {
  /** Calls that have had a place before. */
  readonly #retries = new LinkedList<Entry>();
  readonly #waiting = new LinkedList<Entry>();
  /** Passed over, because they would probably miss their deadlines. */
  readonly #late = new LinkedList<Entry>();
  readonly #positions = new Map<Entry, readonly [LinkedList<Entry>, ListNode<Entry>]>();
  #taken = 0;
  #places = placesInitial;
  #gaveUpAtMs = Number.NEGATIVE_INFINITY;
  /** The age of the last call that was canceled before its deadline, at `#canceledAtMs`. */
  #canceledAgeMs = 0;
  #canceledAtMs = Number.NEGATIVE_INFINITY;

  get places(): number {
    return Math.floor(this.#places);
  }

  /** Takes a place without `add` and `next`, if no call would have to wait for that. */
  maybeTake(): boolean {
    const isFree = this.#positions.size === 0 && this.#taken < this.places;
    if (isFree) this.#taken++;
    return isFree;
  }

  /** A call that has had a place before goes ahead of those that have not. */
  add(call: Entry, isRetry: boolean): void {
    this.#enlist(call, isRetry ? this.#retries : this.#waiting);
  }

  /** Gives a free place to the oldest call that is not late, or else to the oldest. */
  next(nowMs: number): Entry | undefined {
    if (this.#positions.size === 0 || this.#taken >= this.places) return undefined;
    const call = this.#choose(nowMs);
    if (call !== undefined && this.#unlist(call)) this.#taken++;
    return call;
  }

  #choose(nowMs: number): Entry | undefined {
    const passedOver = this.#late.oldest;
    if (passedOver !== undefined && !this.#isLate(passedOver, nowMs)) return passedOver;
    for (;;) {
      const call = this.#retries.oldest ?? this.#waiting.oldest;
      if (call === undefined || !this.#isLate(call, nowMs)) return call ?? this.#late.oldest;
      this.#unlist(call);
      this.#enlist(call, this.#late);
    }
  }

  #enlist(call: Entry, list: LinkedList<Entry>): void {
    this.#positions.set(call, [list, list.add(call)]);
  }

  #unlist(call: Entry): boolean {
    const position = this.#positions.get(call);
    position?.[0].remove(position[1]);
    return this.#positions.delete(call);
  }

  /**
   * While callers give up, a call is late after half of the time to its deadline, or to the age at which they cancel.
   * A call that has clearly outlasted that age is no longer late.
   */
  #isLate({ sinceMs, deadlineMs = Infinity }: Entry, nowMs: number): boolean {
    const isNear = (ageMs: number): boolean => Math.abs(sinceMs + ageMs - nowMs) < ageMs / 2;
    if (nowMs - this.#gaveUpAtMs < giveUpValidMs && isNear(deadlineMs - sinceMs)) return true;
    return nowMs - this.#canceledAtMs < giveUpValidMs && isNear(this.#canceledAgeMs);
  }

  /** Removes a call that is waiting. One that is in flight keeps its place until `free`. */
  recordGiveUp(call: Entry, nowMs: number): void {
    this.#gaveUpAtMs = nowMs;
    if (nowMs < (call.deadlineMs ?? Infinity))
      [this.#canceledAgeMs, this.#canceledAtMs] = [nowMs - call.sinceMs, nowMs];
    if (!this.#unlist(call)) this.recordOverload();
  }

  recordOverload(): void {
    this.#places = Math.max(this.#places - 1, placesMin);
  }

  /** Follows an acquire's final response, or the report that a node has queued it. */
  recordResponse(): void {
    // Unused places would let a later burst flood the leader.
    if (this.#places >= placesInitial && this.#positions.size === 0) return;
    this.#places = Math.min(this.#places + 1 / responsesPerPlace, placesMax);
  }

  free(): void {
    this.#taken--;
  }
}
