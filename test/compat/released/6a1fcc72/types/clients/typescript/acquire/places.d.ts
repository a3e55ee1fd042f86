/** An acquire waits here for its place in the call queue (`call-queue.ts`), before it creates its claim. */
import type { ElapsedClock } from "../transport/elapsed-clock.ts";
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
export declare class Places {
    #private;
    constructor(clock: ElapsedClock, timeoutMs: number);
    /** Without a deadline, a call with a limited wait may stay in the queue for that long, plus the client's timeout. */
    create(sinceMs: number, { waitMs, deadlineMs }: TimeLimits): Place;
}
/** One call's place. Each of its claims takes it again. */
export declare class Place implements QueuedCall {
    #private;
    readonly sinceMs: number;
    readonly deadlineMs: number | undefined;
    /** The part of the last wait in which no acquire got a response. It counts toward the request's timeout. */
    stalledMs: number;
    constructor(shared: Shared, sinceMs: number, deadlineMs: number | undefined);
    /**
     * Returns undefined if a place was free. Otherwise the promise resolves when it is taken, or rejects with
     * UnavailableError if it is too late by then.
     */
    take(): Promise<void> | undefined;
    /** The time since an acquire last got a response, or Infinity if the call has a time limit of its own. */
    get idleMs(): number;
    recordOverload(): void;
    /** Leaves the queue. A place that is taken stays so until `free`. */
    recordGiveUp(): void;
    /** Idempotent. */
    free(isServed: boolean): void;
}
export {};
