/**
 * The event loop of one simulated process. Requests and entries take virtual time, and inputs that arrive
 * meanwhile wait in order. Bursts of other clients' requests keep the real request queue busy, so that a request
 * can be handled long after it arrived, and a read long after it was confirmed.
 */
import type { RequestClass } from "../../../src/api/routes.ts";
import { LinkedList } from "../../../src/base/linked-list.ts";
import type { Prng } from "../../../src/base/prng.ts";
import {
  type IncomingRequest,
  RequestQueue,
} from "../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { realmOfCaller } from "../../../src/server/frontend/listener/fair-share.ts";
import type { Scheduler } from "./scheduler.ts";

export interface CpuLoad {
  /** The mean time to handle a request, or to build the response to a read. */
  readonly requestMs: number;
  /** The longest burst of other clients' requests. 0 means that there are no bursts. */
  readonly burstMs: number;
}

export const instantCpu: CpuLoad = { requestMs: 0, burstMs: 0 };

export interface CpuOptions {
  readonly scheduler: Scheduler;
  readonly random: Prng;
  readonly load: CpuLoad;
  /** Runs `run` in the process after `ms`, unless the process has ended by then. */
  readonly after: (ms: number, run: () => void) => void;
  readonly queuedBytesMax: number;
  readonly count: (event: string) => void;
}

/** The work of one request in a burst. */
const burstRequestMs = 4;

/** Returns how long a burst can delay one input: the queue's time slice, and the request that exceeds it. */
export function burstDelayMsMax({ burstMs }: CpuLoad): number {
  return burstMs === 0 ? 0 : 10 + burstRequestMs;
}

export class SimCpu {
  readonly #o: CpuOptions;
  readonly #inputs = new LinkedList<() => void>();
  readonly #queue: RequestQueue;
  #busyUntil = 0;
  #burstUntil = 0;

  constructor(options: CpuOptions) {
    this.#o = options;
    const loop = { nowMs: () => this.nowMs(), afterTurn: (run: () => void) => options.after(0, run) };
    this.#queue = new RequestQueue(options.queuedBytesMax, loop);
    if (options.load.burstMs > 0) this.#scheduleBursts();
  }

  /** The time as the process sees it, which includes the work that it has done in this event. */
  nowMs(): number {
    return Math.max(this.#o.scheduler.now, this.#busyUntil);
  }

  /** Runs `input` now, or after the work and the inputs that came before it. */
  run(input: () => void): void {
    if (this.#inputs.size === 0 && this.#busyUntil <= this.#o.scheduler.now) return input();
    this.#inputs.add(input);
    if (this.#inputs.size === 1) this.#scheduleNext();
  }

  #scheduleNext(): void {
    this.#o.scheduler.at(this.#busyUntil, () => {
      const input = this.#inputs.oldest;
      // The input stays in the list while it runs, so that any input that it causes queues behind the others.
      input?.();
      this.#inputs.removeOldest();
      if (this.#inputs.size > 0) this.#scheduleNext();
    });
  }

  /** Applying an entry costs less than handling its request, but one in a hundred is expensive. */
  spendOnEntry(): void {
    const { load, random } = this.#o;
    this.#spend(load.requestMs * (random.chance(0.01) ? 20 : 0.1));
  }

  #spend(ms: number): void {
    this.#busyUntil = this.nowMs() + ms;
  }

  /** Passes the request to the real request queue, and spends time when it is handled. */
  submit(requestClass: RequestClass, request: IncomingRequest): void {
    const { random, load, count } = this.#o;
    let isQueued = false;
    const handle = (): void => {
      if (isQueued) count("request waited for the CPU");
      this.#spend(2 * load.requestMs * random.next());
      request.handle();
    };
    this.#queue.submit(requestClass, { ...request, handle });
    isQueued = true;
  }

  #scheduleBursts(): void {
    const { random, load, after } = this.#o;
    after(10 * load.burstMs * random.next(), () => {
      this.#burst();
      this.#scheduleBursts();
    });
  }

  /** Adds one burst, if this CPU has bursts at all. */
  startBurstWithin(ms: number): void {
    const { random, load, after } = this.#o;
    if (load.burstMs > 0) after(ms * random.next(), () => this.#burst());
  }

  /** A few clients each send one request after another, so the queue keeps its length until the burst ends. */
  #burst(): void {
    const { random, load } = this.#o;
    if (this.nowMs() < this.#burstUntil) return;
    const untilMs = this.nowMs() + load.burstMs * random.next();
    this.#burstUntil = untilMs;
    const request: IncomingRequest = {
      realm: () => realmOfCaller({}),
      handle: () => {
        this.#spend(burstRequestMs);
        if (this.nowMs() < untilMs) this.#queue.submit("ordinary", request);
      },
      reject: () => undefined,
    };
    for (let clients = random.between(2, 12); clients > 0; clients--) this.#queue.submit("ordinary", request);
  }
}
