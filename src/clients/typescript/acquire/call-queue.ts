/**
 * Decides which acquires are in flight. It has no clock and does no I/O. docs/internals/overload.md describes it, and
 * its cases are in test/conformance/rules/call-queue.json.
 */
import { LinkedList, type ListNode } from "../../../base/linked-list.ts";

const [placesMin, placesInitial, placesMax] = [16, 128, 512];
/** The number of responses that add a place, whereas one sign of overload removes one. */
const responsesPerPlace = 8;
/** How long a caller that gave up suggests that others will too. */
const giveUpValidMs = 1_000;
/** While the newest calls go first, one in this many places goes to the oldest, so that it cannot starve. */
const oldestEvery = 8;
/** A caller that gives up is a sign of overload only if its time in flight was this many times its wait for a place. */
const flightPerWaitMin = 4;
/** The weight of one response time in the moving average. */
const responseWeight = 1 / 8;

/** An acquire that waits for a place, or has one. */
export interface QueuedCall {
  /** Infinity if it is unknown, and for a try-lock. */
  readonly deadlineMs: number;
  /** Set with its place if it would miss its deadline. It must then free the place, and fail unsent. */
  isLate: boolean;
  queuedAtMs: number;
  placedAtMs: number;
  /** The queue's count when it got its place. */
  responsesBefore: number;
}

export class CallQueue<Entry extends QueuedCall> {
  readonly #waiting = new LinkedList<Entry>();
  readonly #nodes = new Map<Entry, ListNode<Entry>>();
  #places = placesInitial;
  #taken = 0;
  #responses = 0;
  #turns = 0;
  #gaveUpAtMs = Number.NEGATIVE_INFINITY;
  #responseMs = 0;

  /** Takes a place without `add` and `next`, if no call would have to wait for that. */
  maybeTake(call: Entry, nowMs: number): boolean {
    const isFree = this.#nodes.size === 0 && this.#taken + 1 <= this.#places;
    if (!isFree) return false;
    call.queuedAtMs = nowMs;
    this.#take(call, nowMs);
    return true;
  }

  #take(call: Entry, nowMs: number): void {
    this.#taken++;
    call.placedAtMs = nowMs;
    call.responsesBefore = this.#responses;
  }

  add(call: Entry, nowMs: number): void {
    call.queuedAtMs = nowMs;
    this.#nodes.set(call, this.#waiting.add(call));
  }

  /** Gives a free place to the oldest call or, while callers give up, to the newest. */
  next(nowMs: number): Entry | undefined {
    const { oldest, newest } = this.#waiting;
    if (oldest === undefined || newest === undefined || this.#taken + 1 > this.#places) return undefined;
    const isGivingUp = nowMs - this.#gaveUpAtMs < giveUpValidMs;
    const call = isGivingUp && ++this.#turns % oldestEvery !== 0 ? newest : oldest;
    this.#remove(call);
    this.#take(call, nowMs);
    call.isLate = this.#nodes.size > 0 && call.deadlineMs - nowMs < this.#responseMs;
    if (call.isLate) this.#gaveUpAtMs = nowMs;
    return call;
  }

  /** Removes a call that is waiting. One that is in flight keeps its place until `free`. */
  recordGiveUp(call: Entry, nowMs: number): void {
    this.#gaveUpAtMs = nowMs;
    if (this.#nodes.has(call)) return this.#remove(call);
    // Fewer places would only lengthen the waits.
    const hasWaited = (call.placedAtMs - call.queuedAtMs) * flightPerWaitMin > nowMs - call.placedAtMs;
    // Without a response since it was sent, the cluster is silent, not slow.
    if (!hasWaited && this.#responses > call.responsesBefore) this.recordOverload();
  }

  recordOverload(): void {
    this.#places = Math.max(this.#places - 1, placesMin);
  }

  #remove(call: Entry): void {
    const node = this.#nodes.get(call);
    if (node !== undefined) this.#waiting.remove(node);
    this.#nodes.delete(call);
  }

  /** `tookMs` is how long an acquire had its place before a node decided or queued it. */
  recordResponse(tookMs: number): void {
    this.#responseMs += (tookMs - this.#responseMs) * responseWeight;
    this.#responses++;
    // Unused places would let a later burst flood the leader.
    if (this.#places < placesInitial || this.#nodes.size > 0)
      this.#places = Math.min(this.#places + 1 / responsesPerPlace, placesMax);
  }

  free(): void {
    this.#taken--;
  }
}
