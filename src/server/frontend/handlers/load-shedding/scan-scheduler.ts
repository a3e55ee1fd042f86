/**
 * Runs full scans of locks or sessions one at a time. Each scan is followed by a pause of equal length, so
 * listing uses at most half of the leader's time regardless of the number of clients. Callers are served
 * round-robin.
 */

import type { View } from "../../../node/contract.ts";
import { ownerOf, RoundRobinQueue } from "../../listener/fair-share.ts";
import type { Exchange, HttpContext, HttpHost, ReadQuery } from "../exchange.ts";
import { tooManyPending } from "../render/problems.ts";

/** Scans shorter than this need no pause, so listing a small number of locks is never delayed. */
const shortMs = 0.5;

export class ScanScheduler {
  readonly #nowMs: () => number;
  readonly #after: HttpHost["after"];
  readonly #waiting = new RoundRobinQueue<() => void>();
  /** True during a scan and the pause that follows it. */
  #isBusy = false;

  /** `nowMs` must be monotonic. */
  constructor(nowMs: () => number, after: HttpHost["after"]) {
    this.#nowMs = nowMs;
    this.#after = after;
  }

  /** Runs the scan immediately, or queues it until the caller's turn. `scan` must not throw. */
  take(caller: string, scan: () => void): void {
    this.#waiting.add(caller, scan);
    if (!this.#isBusy) this.#runQueued();
  }

  #runQueued(): void {
    this.#isBusy = true;
    const beganMs = this.#nowMs();
    while (this.#waiting.size > 0) {
      this.#waiting.next()?.();
      const tookMs = this.#nowMs() - beganMs;
      if (tookMs > shortMs) {
        this.#after(tookMs, () => this.#runQueued());
        return;
      }
    }
    this.#isBusy = false;
  }
}

/** One scheduler per server. */
const schedulers = new WeakMap<HttpContext["connections"], ScanScheduler>();

/**
 * Schedules `scan` after a read that produced `view`. If the scan runs immediately, it receives `view`. If it
 * is queued, it receives the state at the time it runs, which is at least as recent.
 */
export function scheduleScan(exchange: Exchange, view: View, scan: (view: View) => void): void {
  const { connection, context, node, request } = exchange;
  const { connections, host, limits } = context;
  // Limit the queued scans per connection, because they delay other callers.
  if (connection.searches >= limits.requestsPerConnection) return exchange.problem(tooManyPending);
  connection.searches++;
  const scheduler = schedulers.get(connections) ?? new ScanScheduler(() => performance.now(), host.after);
  schedulers.set(connections, scheduler);
  const isStale = (request.query as ReadQuery).consistency === "stale";
  let hasWaited = false;
  scheduler.take(ownerOf(request.caller), () => {
    connection.searches--;
    exchange.guard(() => {
      if (exchange.isOver) return;
      if (!hasWaited) scan(view);
      // Read the state again, because the response must report the state's current staleness.
      else if (isStale) exchange.read(scan, () => true);
      else scan(node.leaderView() ?? node.staleView());
    });
  });
  hasWaited = true;
}
