/**
 * Queues requests under load. Each event loop iteration handles requests for only a few milliseconds. That
 * leaves time for peer messages, disk writes and timers. A leader that spent a full second on client requests
 * would lose leadership. Renewals and health checks go first. Callers and classes take turns, but a caller's
 * releases get most turns of its ordinary requests. A caller's new ordinary requests are rejected once its oldest one has waited too long.
 */
import type { RequestClass } from "../../../../api/routes.ts";
import { present } from "../../../../base/assert.ts";
import { LinkedList } from "../../../../base/linked-list.ts";
import { byteShares, type FairShare } from "../../listener/fair-share.ts";
import type { Intake } from "../../listener/intake.ts";

const sliceMs = 10;
/** With this much added, a slice is as long as an accept slice. */
const postponedMsMax = 40;
/** Clients time out and retry after a few seconds, so a later response would be wasted work. */
const waitMsMax = 1_000;
/** A release frees what the next acquire may need. The bound keeps a flood of releases from starving the acquires. */
const turnsYieldedMax = 7;
/** Approximate memory used by a queued request, apart from its text. */
const overheadBytes = 512;

/** Exactly one of `handle` and `reject` is called. `reject` is called immediately. No method may throw. */
export interface IncomingRequest {
  /** Returns the caller's realm (`realmOfCaller`). Called only if the request has to wait. */
  realm(): string;
  /** The size of the request's text, if it has been read. */
  readonly bytes?: number;
  /** The estimated time for work that `handle` only starts, such as reading a body. */
  readonly deferredMs?: number;
  /**
   * Requests that share this list are handled in the order of their arrival, apart from renewals. A release
   * thus never overtakes the acquire that it cancels: it passes its turn to the oldest request in the list.
   */
  readonly order?: RequestOrder;
  handle(): void;
  /** Called if the node is overloaded. */
  reject(): void;
}

export type RequestOrder = LinkedList<IncomingRequest>;

/** The simulator supplies its own implementation. */
export interface EventLoop {
  /** Monotonic time. */
  nowMs(): number;
  /** Runs `run` at the end of the current event loop iteration. */
  afterTurn(run: () => void): void;
}

export const realLoop: EventLoop = {
  nowMs: () => performance.now(),
  afterTurn: (run) => void setImmediate(run),
};

/** One caller's queued requests of one class. Invariant: not empty. */
interface Backlog {
  /** The turns in a row that it has passed to its caller's releases. */
  turnsYielded: number;
  readonly requestClass: RequestClass;
  readonly realm: string;
  readonly requests: LinkedList<{ readonly request: IncomingRequest; readonly sinceMs: number }>;
}

export class RequestQueue {
  readonly #loop: EventLoop;
  readonly #intake: Pick<Intake, "isAccepting">;
  readonly #hasApplyBacklog: () => boolean;
  readonly #bytes: Readonly<Record<RequestClass, FairShare>>;
  readonly #backlogs = new Map<string, Backlog>();
  /** The values of `#backlogs`, in the order in which they are served. */
  readonly #urgent = new LinkedList<Backlog>();
  readonly #others = new LinkedList<Backlog>();
  #sliceSinceMs = Number.NEGATIVE_INFINITY;
  /**
   * The slices that waiting requests have yielded to an accept slice, which are added to their next one. An
   * overload makes clients open connections, so requests would otherwise lose most of their time when they need it.
   */
  #postponedMs = 0;
  /**
   * True if `#next` is scheduled for the end of this event loop iteration. Invariant: true while any request
   * is queued.
   */
  #isScheduled = false;

  constructor(
    bytesMax: number,
    loop = realLoop,
    intake = { isAccepting: false },
    hasApplyBacklog = () => false,
  ) {
    this.#intake = intake;
    this.#hasApplyBacklog = hasApplyBacklog;
    this.#bytes = byteShares(bytesMax);
    this.#loop = loop;
  }

  submit(requestClass: RequestClass, request: IncomingRequest): void {
    const mayOthersRun = this.#others.size === 0 && !this.#intake.isAccepting;
    const isFirst = this.#urgent.size === 0 && (isUrgent(requestClass) || mayOthersRun);
    const nowMs = this.#loop.nowMs();
    if (isFirst && this.#hasTime(nowMs)) return this.#handle(request);
    const realm = request.realm();
    const backlog = this.#backlogs.get(keyOf(requestClass, realm));
    const waitedMs = nowMs - (backlog?.requests.oldest?.sinceMs ?? nowMs);
    const isLate = requestClass === "ordinary" && waitedMs > waitMsMax;
    if (isLate || !this.#bytes[requestClass].take(realm, bytesOf(request))) return request.reject();
    (backlog ?? this.#addBacklog(requestClass, realm)).requests.add({ request, sinceMs: nowMs });
    if (!isUrgent(requestClass)) request.order?.add(request);
    this.#schedule();
  }

  #addBacklog(requestClass: RequestClass, realm: string): Backlog {
    const backlog: Backlog = { requestClass, realm, requests: new LinkedList(), turnsYielded: 0 };
    this.#backlogs.set(keyOf(requestClass, realm), backlog);
    (isUrgent(requestClass) ? this.#urgent : this.#others).add(backlog);
    return backlog;
  }

  /**
   * Returns false if this event loop iteration has used up its time slice for requests. A slice can span
   * several iterations, because resetting it on every iteration would add overhead to all requests.
   */
  #hasTime(nowMs = this.#loop.nowMs()): boolean {
    if (nowMs - this.#sliceSinceMs < sliceMs) return true;
    if (this.#isScheduled) return false;
    this.#sliceSinceMs = nowMs;
    this.#schedule();
    return true;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#loop.afterTurn(() => this.#next());
  }

  #next(): void {
    this.#isScheduled = false;
    if (this.#backlogs.size === 0) return;
    this.#sliceSinceMs = this.#loop.nowMs();
    this.#schedule();
    while (this.#urgent.size > 0 && this.#hasTime()) this.#handleNextOf(this.#urgent);
    if (this.#others.size === 0) return;
    if (this.#intake.isAccepting) {
      this.#postponedMs = Math.min(this.#postponedMs + sliceMs, postponedMsMax);
      return;
    }
    // Always handle at least one other request: it may be a release that unblocks a waiter.
    this.#handleNextOf(this.#others);
    // The rest wait here, where renewals can overtake them, and not in the log.
    if (this.#hasApplyBacklog()) return;
    this.#sliceSinceMs += this.#postponedMs;
    this.#postponedMs = 0;
    while (this.#others.size > 0 && this.#hasTime()) this.#handleNextOf(this.#others);
  }

  #handleNextOf(rotation: LinkedList<Backlog>): void {
    const next = takeOldest(rotation);
    const { requestClass, realm, requests } = this.#userOfTurn(next);
    const { request } = takeOldest(requests);
    if (next.requests.size > 0) rotation.add(next);
    else this.#backlogs.delete(keyOf(requestClass, realm));
    this.#bytes[requestClass].release(realm, bytesOf(request));
    const { order } = request;
    this.#handle(order === undefined || isUrgent(requestClass) ? request : takeOldest(order));
  }

  /** A backlog's last release keeps its own turn, so that no empty backlog stays in the rotation. */
  #userOfTurn(backlog: Backlog): Backlog {
    const mayYield = backlog.requestClass === "ordinary" && backlog.turnsYielded < turnsYieldedMax;
    const releases = mayYield ? this.#backlogs.get(keyOf("release", backlog.realm)) : undefined;
    const yields = releases !== undefined && releases.requests.size > 1;
    backlog.turnsYielded = yields ? backlog.turnsYielded + 1 : 0;
    return yields ? releases : backlog;
  }

  #handle(request: IncomingRequest): void {
    this.#sliceSinceMs -= request.deferredMs ?? 0;
    request.handle();
  }
}

function isUrgent(requestClass: RequestClass): boolean {
  return requestClass === "renewal" || requestClass === "probe";
}

function keyOf(requestClass: RequestClass, realm: string): string {
  return `${requestClass} ${realm}`;
}

function bytesOf({ bytes = 0 }: IncomingRequest): number {
  return overheadBytes + bytes;
}

function takeOldest<T>(list: LinkedList<T>): T {
  const oldest = present(list.oldest, "the oldest item of a list that is not empty");
  list.removeOldest();
  return oldest;
}

/**
 * A queue that runs every request immediately. Used with virtual time, in which an event loop iteration can
 * never exceed its time slice.
 */
export const immediateQueue: Pick<RequestQueue, "submit"> = {
  submit: (_requestClass, request) => request.handle(),
};
