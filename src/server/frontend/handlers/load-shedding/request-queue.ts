/**
 * Queues requests under load. Each event loop iteration handles requests for only a few milliseconds. That
 * leaves time for peer messages, disk writes and timers. A leader that spent a full second on client requests
 * would lose leadership. Renewals have priority, so a burst of acquire requests cannot make a holder lose its
 * lock. Other requests are served round-robin by caller, and a caller's new requests are rejected once its
 * oldest one has waited too long.
 */
import { LinkedList } from "../../../../base/linked-list.ts";

const sliceMs = 10;
/** Accepting a connection and serving its first request takes up to a millisecond. */
const acceptSliceMs = 50;
/** Clients time out and retry after a few seconds, so a later response would be wasted work. */
const waitMsMax = 1_000;

/** Exactly one of `handle` and `reject` is called, immediately or later. No method may throw. */
export interface IncomingRequest {
  /** Returns the caller's fairness key (`ownerOf`). Called only if the request has to wait. */
  owner(): string;
  /** The estimated time for work that `handle` only starts, such as reading a body. */
  readonly deferredMs?: number;
  handle(): void;
  /** Called if the node is overloaded. */
  reject(): void;
}

/** One caller's queued requests. Invariant: not empty. */
interface Backlog {
  readonly owner: string;
  readonly requests: LinkedList<{ readonly request: IncomingRequest; readonly sinceMs: number }>;
}

export class RequestQueue {
  readonly #renewals = new LinkedList<IncomingRequest>();
  readonly #backlogs = new Map<string, Backlog>();
  /** The values of `#backlogs`, in the order in which they are served. */
  readonly #rotation = new LinkedList<Backlog>();
  #sliceSinceMs = Number.NEGATIVE_INFINITY;
  /** The start of the time slice that is reserved for accepting connections, while there is one. */
  #acceptingSinceMs: number | undefined;
  #hasAccepted = false;
  /**
   * True if `#next` is scheduled for the end of this event loop iteration. Invariant: true while any request
   * is queued, and while connections are being accepted.
   */
  #isScheduled = false;

  submit(isRenewal: boolean, request: IncomingRequest): void {
    const mayOthersRun = this.#rotation.size === 0 && this.#acceptingSinceMs === undefined;
    const isFirst = this.#renewals.size === 0 && (isRenewal || mayOthersRun);
    const nowMs = performance.now();
    if (isFirst && this.#hasTime(nowMs)) return this.#handle(request);
    if (isRenewal) return void this.#renewals.add(request);
    const { requests } = this.#backlogOf(request.owner());
    if (nowMs - (requests.oldest?.sinceMs ?? nowMs) > waitMsMax) return request.reject();
    requests.add({ request, sinceMs: nowMs });
  }

  /**
   * Must be called for each new connection. Node.js accepts one connection per event loop iteration, so with
   * a full time slice in each, a hundred new clients would wait for a second. While connections arrive, every
   * other slice therefore runs no requests except renewals, which makes its iterations short.
   */
  recordAccepted(): void {
    this.#hasAccepted = true;
    this.#acceptingSinceMs ??= performance.now();
    this.#schedule();
  }

  #backlogOf(owner: string): Backlog {
    let backlog = this.#backlogs.get(owner);
    if (backlog === undefined) {
      backlog = { owner, requests: new LinkedList() };
      this.#backlogs.set(owner, backlog);
      this.#rotation.add(backlog);
    }
    return backlog;
  }

  /**
   * Returns false if this event loop iteration has used up its time slice for requests. A slice can span
   * several iterations, because resetting it on every iteration would add overhead to all requests.
   */
  #hasTime(nowMs: number): boolean {
    if (nowMs - this.#sliceSinceMs < sliceMs) return true;
    if (this.#isScheduled) return false;
    this.#sliceSinceMs = nowMs;
    this.#schedule();
    return true;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#next());
  }

  #next(): void {
    const nowMs = performance.now();
    const isAccepting = this.#hasAccepted && nowMs - (this.#acceptingSinceMs ?? nowMs) < acceptSliceMs;
    if (!isAccepting) this.#acceptingSinceMs = undefined;
    this.#hasAccepted = false;
    this.#isScheduled = false;
    if (!isAccepting && this.#renewals.size === 0 && this.#rotation.size === 0) return;
    this.#sliceSinceMs = nowMs;
    this.#schedule();
    while (this.#renewals.size > 0 && this.#hasTime(performance.now())) this.#handleRenewal();
    if (isAccepting) return;
    // Always handle at least one non-renewal request: it may be a release that unblocks a waiter.
    do this.#handleNextCaller();
    while (this.#rotation.size > 0 && this.#hasTime(performance.now()));
  }

  #handleRenewal(): void {
    const { oldest } = this.#renewals;
    this.#renewals.removeOldest();
    if (oldest !== undefined) this.#handle(oldest);
  }

  #handleNextCaller(): void {
    const backlog = this.#rotation.oldest;
    if (backlog === undefined) return;
    this.#rotation.removeOldest();
    const { oldest } = backlog.requests;
    backlog.requests.removeOldest();
    if (backlog.requests.size > 0) this.#rotation.add(backlog);
    else this.#backlogs.delete(backlog.owner);
    if (oldest !== undefined) this.#handle(oldest.request);
  }

  #handle(request: IncomingRequest): void {
    this.#sliceSinceMs -= request.deferredMs ?? 0;
    request.handle();
  }
}

/**
 * A queue that runs every request immediately. Used with virtual time, in which an event loop iteration can
 * never exceed its time slice.
 */
export const immediateQueue: Pick<RequestQueue, "submit"> = {
  submit: (_isRenewal, request) => request.handle(),
};
