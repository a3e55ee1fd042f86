/**
 * Queues requests under load. Each event loop iteration handles requests for only a few milliseconds. That
 * leaves time for peer messages, disk writes and timers. A leader that spent a full second on client requests
 * would lose leadership. Renewals have priority, so a burst of acquire requests cannot make a holder lose its
 * lock. Other requests are rejected once the oldest queued request has waited too long.
 */
import { LinkedList } from "../../../../base/linked-list.ts";

const turnMs = 10;
/** Clients time out and retry after a few seconds, so a later response would be wasted work. */
const waitMsMax = 1_000;

/** Exactly one of the two methods is called, immediately or later. Neither may throw. */
export interface IncomingRequest {
  handle(): void;
  /** Called if the node is overloaded. */
  reject(): void;
}

interface QueuedRequest {
  readonly handle: () => void;
  readonly sinceMs: number;
}

export class Inbox {
  readonly #renewals = new LinkedList<QueuedRequest>();
  readonly #others = new LinkedList<QueuedRequest>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  /**
   * True if `#next` is scheduled for the end of this event loop iteration. Invariant: true while any request
   * is queued.
   */
  #isTurnWatched = false;

  take(isRenewal: boolean, request: IncomingRequest): void {
    const isFirst = this.#renewals.size === 0 && (isRenewal || this.#others.size === 0);
    const nowMs = performance.now();
    if (isFirst && this.#hasTime(nowMs)) return request.handle();
    const { oldest } = this.#others;
    if (!isRenewal && oldest !== undefined && nowMs - oldest.sinceMs > waitMsMax) return request.reject();
    (isRenewal ? this.#renewals : this.#others).add({ handle: () => request.handle(), sinceMs: nowMs });
  }

  /**
   * Returns false if this event loop iteration has used up its time slice for requests. A slice can span
   * several iterations, because resetting it on every iteration would add overhead to all requests.
   */
  #hasTime(nowMs: number): boolean {
    if (nowMs - this.#sinceMs < turnMs) return true;
    if (this.#isTurnWatched) return false;
    this.#sinceMs = nowMs;
    this.#watchTurn();
    return true;
  }

  #watchTurn(): void {
    this.#isTurnWatched = true;
    setImmediate(() => this.#next());
  }

  #next(): void {
    this.#isTurnWatched = false;
    if (this.#renewals.size === 0 && this.#others.size === 0) return;
    this.#sinceMs = performance.now();
    this.#watchTurn();
    while (this.#renewals.size > 0 && this.#hasTime(performance.now())) handleOldest(this.#renewals);
    // Always handle at least one non-renewal request: it may be a release that unblocks a waiter.
    do handleOldest(this.#others);
    while (this.#others.size > 0 && this.#hasTime(performance.now()));
  }
}

/**
 * A queue that runs every request immediately. Used with virtual time, in which an event loop iteration can
 * never exceed its time slice.
 */
export const immediateInbox: Pick<Inbox, "take"> = { take: (_isRenewal, { handle }) => handle() };

function handleOldest(waiting: LinkedList<QueuedRequest>): void {
  const { oldest } = waiting;
  waiting.removeOldest();
  oldest?.handle();
}
