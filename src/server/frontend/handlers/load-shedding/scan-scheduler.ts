/**
 * Runs scans of all locks or sessions in short time slices. Each slice is followed by a pause of equal
 * length, so listing never blocks the event loop for long, and uses at most half of the leader's time
 * regardless of the number of clients. Callers are served round-robin, and each caller's scans in order.
 */

import type { Scan } from "../../../../base/scan.ts";
import type { View } from "../../../node/contract.ts";
import { ownerOf, RoundRobinQueue } from "../../listener/fair-share.ts";
import type { Exchange, HttpContext, HttpHost } from "../exchange.ts";
import { tooManyPending } from "../render/problems.ts";

/** Scans shorter than this need no pause, so listing a small number of locks is never delayed. */
const shortMs = 0.5;
const sliceMs = 4;

/** Runs one step of a scan, and returns true if more steps remain. Must not throw. */
type Step = () => boolean;

export class ScanScheduler {
  readonly #nowMs: () => number;
  readonly #after: HttpHost["after"];
  readonly #waiting = new RoundRobinQueue<Step>();
  /** True during a slice and the pause that follows it. */
  #isBusy = false;

  /** `nowMs` must be monotonic. */
  constructor(nowMs: () => number, after: HttpHost["after"]) {
    this.#nowMs = nowMs;
    this.#after = after;
  }

  /** Starts the scan immediately, or queues it until the caller's turn. */
  submit(caller: string, step: Step): void {
    this.#waiting.add(caller, step);
    if (!this.#isBusy) this.#runSlice();
  }

  #runSlice(): void {
    this.#isBusy = true;
    const beganMs = this.#nowMs();
    for (let next = this.#waiting.rotate(); next !== undefined; next = this.#waiting.rotate()) {
      const hasMore = next.item();
      if (!hasMore) this.#waiting.remove(next.caller, next.item);
      const tookMs = this.#nowMs() - beganMs;
      if (tookMs > (hasMore ? sliceMs : shortMs)) return void this.#after(tookMs, () => this.#runSlice());
    }
    this.#isBusy = false;
  }
}

/** One scheduler per server. */
const schedulers = new WeakMap<HttpContext["connections"], ScanScheduler>();

/**
 * Scans the state after a read that produced `view`, and then calls `finish` with the result. If that takes a
 * single, immediate step, `finish` receives `view`. Otherwise it receives the state at the time it runs, which
 * is at least as recent.
 */
export function scheduleScan<Result>(
  exchange: Exchange,
  view: View,
  start: (view: View) => Scan<Result>,
  finish: (result: Result, view: View) => void,
): void {
  const { connection, context, request } = exchange;
  const { connections, host, limits } = context;
  // Limit the queued scans per connection, because they delay other callers.
  if (connection.searches >= limits.requestsPerConnection) return exchange.problem(tooManyPending);
  connection.searches++;
  const scheduler = schedulers.get(connections) ?? new ScanScheduler(() => performance.now(), host.after);
  schedulers.set(connections, scheduler);
  let unchanged: View | undefined = view;
  let running: { readonly scan: Scan<Result | undefined>; readonly state: View["state"] } | undefined;
  const latestView = (): View => unchanged ?? exchange.latestView();
  const step = (): boolean => {
    // Start over if a snapshot has replaced the state.
    if (running?.state !== exchange.node.staleView().state) {
      running?.scan.return(undefined);
      const first = latestView();
      running = { scan: start(first), state: first.state };
    }
    const next = running.scan.next();
    if (next.done === true) finish(next.value as Result, latestView());
    return next.done !== true;
  };
  scheduler.submit(ownerOf(request.caller), () => {
    let hasMore = false;
    exchange.guard(() => {
      hasMore = !exchange.isOver && step();
    });
    if (hasMore) return true;
    running?.scan.return(undefined);
    connection.searches--;
    return false;
  });
  unchanged = undefined;
}
