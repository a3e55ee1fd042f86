/** An acquire waits here for its place in the call queue (`call-queue.ts`), before it creates its claim. */
import type { ElapsedClock } from "../transport/elapsed-clock.ts";
import { UnavailableError } from "../values/errors.ts";
import { CallQueue, type QueuedCall } from "./call-queue.ts";

/** What a client's places share. */
interface Shared {
  readonly queue: CallQueue<Place>;
  readonly clock: ElapsedClock;
  readonly timeoutMs: number;
  /** When an acquire last got a response. */
  servedAtMs: number;
}

interface TimeLimits {
  readonly waitMs: number | undefined;
  readonly deadlineMs?: number | undefined;
}

export class Places {
  readonly #shared: Shared;

  constructor(clock: ElapsedClock, timeoutMs: number) {
    this.#shared = { queue: new CallQueue(), clock, timeoutMs, servedAtMs: Number.NEGATIVE_INFINITY };
  }

  /** Without a deadline, a call with a limited wait may stay in the queue for that long, plus the client's timeout. */
  create(sinceMs: number, { waitMs = Infinity, deadlineMs = Infinity }: TimeLimits): Place {
    const endMs = sinceMs + Math.min(waitMs + this.#shared.timeoutMs, deadlineMs);
    return new Place(this.#shared, sinceMs, Number.isFinite(endMs) ? endMs : undefined);
  }
}

/** One call's place. Each of its claims takes it again. */
export class Place implements QueuedCall {
  readonly sinceMs: number;
  readonly deadlineMs: number | undefined;
  /** The part of the last wait in which no acquire got a response. It counts toward the request's timeout. */
  stalledMs = 0;
  readonly #shared: Shared;
  #isTaken = false;
  #isRetry = false;
  #onTaken: (() => void) | undefined;

  constructor(shared: Shared, sinceMs: number, deadlineMs: number | undefined) {
    this.#shared = shared;
    this.sinceMs = sinceMs;
    this.deadlineMs = deadlineMs;
  }

  /**
   * Returns undefined if a place was free. Otherwise the promise resolves when it is taken, or rejects with
   * UnavailableError if it is too late by then.
   */
  take(): Promise<void> | undefined {
    const { queue, clock } = this.#shared;
    const [queuedAtMs, isRetry] = [clock.now(), this.#isRetry];
    this.#isRetry = true;
    this.stalledMs = 0;
    if (queue.maybeTake()) return void (this.#isTaken = true);
    queue.add(this, isRetry);
    return new Promise<void>((resolve) => (this.#onTaken = resolve)).then(() => this.#check(queuedAtMs));
  }

  #check(queuedAtMs: number): void {
    const { clock, servedAtMs, timeoutMs } = this.#shared;
    const nowMs = clock.now();
    this.stalledMs = nowMs - Math.max(queuedAtMs, servedAtMs);
    if (this.stalledMs < timeoutMs && nowMs < (this.deadlineMs ?? Infinity)) return;
    this.free(false);
    throw new UnavailableError(
      "the cluster is currently unavailable: earlier acquires of this client got no response in time",
    );
  }

  /** The time since an acquire last got a response, or Infinity if the call has a time limit of its own. */
  get idleMs(): number {
    const { clock, servedAtMs } = this.#shared;
    return this.deadlineMs === undefined ? clock.now() - servedAtMs : Infinity;
  }

  recordOverload(): void {
    this.#shared.queue.recordOverload();
  }

  /** Leaves the queue. A place that is taken stays so until `free`. */
  recordGiveUp(): void {
    if (this.#onTaken === undefined && !this.#isTaken) return;
    this.#onTaken = undefined;
    this.#shared.queue.recordGiveUp(this, this.#shared.clock.now());
  }

  /** Idempotent. */
  free(isServed: boolean): void {
    if (!this.#isTaken) return;
    const { queue, clock } = this.#shared;
    const nowMs = clock.now();
    if (isServed) {
      this.#shared.servedAtMs = nowMs;
      queue.recordResponse();
    }
    this.#isTaken = false;
    queue.free();
    for (let next = queue.next(nowMs); next !== undefined; next = queue.next(nowMs)) {
      next.#isTaken = true;
      next.#onTaken?.();
      next.#onTaken = undefined;
    }
  }
}
