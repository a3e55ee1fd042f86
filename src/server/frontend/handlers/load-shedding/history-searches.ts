/**
 * Runs a server's history searches one step at a time, serving callers round-robin. Each step is followed by
 * a pause of equal length, so searches use at most half of the node's time and one thread of its pool.
 */
import type { HistoryPage, HistorySearch } from "../../../history/contract.ts";
import { FairShare, ownerOf, RoundRobinQueue } from "../../listener/fair-share.ts";
import type { Exchange, HttpContext } from "../exchange.ts";

/** Each search holds up to a page of results in memory. */
const searchesMax = 32;

type Step = (done: () => void) => void;

class StepQueue {
  readonly slots = new FairShare(searchesMax);
  readonly #host: HttpContext["host"];
  readonly #waiting = new RoundRobinQueue<Step>();
  #isBusy = false;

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
    step?.(() => this.#host.after(Math.min(performance.now() - beganMs, pauseMsMax), () => this.#runNext()));
  }
}

/** A longer step was waiting for the disk or for other requests, not using the CPU. */
const pauseMsMax = 20;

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
