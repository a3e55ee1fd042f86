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

  create(sinceMs: number, { waitMs, deadlineMs = Infinity }: TimeLimits): Place {
    return new Place(this.#shared, sinceMs + deadlineMs, waitMs === 0);
  }
}

/** One call's place. Each of its claims takes it again. */
export class Place implements QueuedCall {
  readonly deadlineMs: number;
  isLate = false;
  queuedAtMs = 0;
  placedAtMs = 0;
  responsesBefore = 0;
  /** The part of the last wait in which no acquire got a response. It counts toward the request's timeout. */
  stalledMs = 0;
  readonly #shared: Shared;
  readonly #isTryLock: boolean;
  #isTaken = false;
  #onTaken: (() => void) | undefined;

  constructor(shared: Shared, deadlineMs: number, isTryLock: boolean) {
    this.#shared = shared;
    this.#isTryLock = isTryLock;
    this.deadlineMs = isTryLock ? Infinity : deadlineMs;
  }

  /**
   * Returns undefined if a place was free. Otherwise the promise resolves when it is taken, or rejects with
   * UnavailableError if it is too late by then.
   */
  take(): Promise<void> | undefined {
    const { queue, clock } = this.#shared;
    const nowMs = clock.now();
    this.stalledMs = 0;
    this.#isTaken = queue.maybeTake(this, nowMs);
    if (this.#isTaken) return undefined;
    queue.add(this, nowMs);
    return new Promise<void>((resolve) => (this.#onTaken = resolve)).then(() => this.#check());
  }

  #check(): void {
    const { clock, servedAtMs, timeoutMs } = this.#shared;
    this.stalledMs = clock.now() - Math.max(this.queuedAtMs, servedAtMs);
    if (this.stalledMs < timeoutMs && !this.isLate) return;
    this.free(false);
    throw new UnavailableError(
      "the cluster is currently unavailable: earlier acquires of this client got no response in time",
    );
  }

  /** The time since an acquire last got a response. Infinity for a try-lock, whose timeout is never extended. */
  get idleMs(): number {
    const { clock, servedAtMs } = this.#shared;
    return this.#isTryLock ? Infinity : clock.now() - servedAtMs;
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
      queue.recordResponse(nowMs - this.placedAtMs);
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
