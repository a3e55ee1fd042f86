/**
 * Runs a server's history searches one step at a time, serving callers round-robin. Other requests run while
 * a step reads its file, and during a pause after every 20 ms. Searches thus use one thread of the pool and
 * about two thirds of the node's time at most.
 */
import type { HistoryPage, HistorySearch } from "../../../history/contract.ts";
import { FairShare, ownerOf, RoundRobinQueue } from "../../listener/fair-share.ts";
import type { Exchange, HttpContext } from "../exchange.ts";

/** Each search holds up to a page of results in memory. */
const searchesMax = 32;
const pauseMs = 10;

type Step = (done: () => void) => void;

class StepQueue {
  readonly slots = new FairShare(searchesMax);
  readonly #host: HttpContext["host"];
  readonly #waiting = new RoundRobinQueue<Step>();
  #isBusy = false;
  /** The duration of the steps since the last pause. */
  #spentMs = 0;

  constructor(host: HttpContext["host"]) {
    this.#host = host;
  }

  add(caller: string, step: Step): void {
    this.#waiting.add(caller, step);
    if (!this.#isBusy) this.#runNext();
  }

  remove(caller: string, step: Step): void {
    this.#waiting.remove(caller, step);
  }

  #runNext(): void {
    const step = this.#waiting.next();
    this.#isBusy = step !== undefined;
    const beganMs = performance.now();
    step?.(() => {
      this.#spentMs += performance.now() - beganMs;
      if (this.#spentMs < 2 * pauseMs) return this.#runNext();
      this.#spentMs = 0;
      this.#host.after(pauseMs, () => this.#runNext());
    });
  }
}

/** One queue per server. */
const queues = new WeakMap<HttpContext["connections"], StepQueue>();

/** Calls `respond` with the page, unless the request ends first. */
export function runHistorySearch(
  exchange: Exchange,
  search: HistorySearch,
  respond: (page: HistoryPage) => void,
): void {
  const { connections, host } = exchange.context;
  const queue = queues.get(connections) ?? new StepQueue(host);
  queues.set(connections, queue);
  const caller = ownerOf(exchange.request.caller);
  if (!queue.slots.take(caller))
    return exchange.reject("overloaded", "Too many concurrent history requests. Retry, or try another node.");
  const step: Step = (done) =>
    search.step((page) => {
      if (page !== undefined) exchange.guard(() => respond(page));
      else if (!exchange.isOver) queue.add(caller, step);
      done();
    });
  exchange.onEnd(() => {
    queue.slots.release(caller);
    queue.remove(caller, step);
  });
  queue.add(caller, step);
}
