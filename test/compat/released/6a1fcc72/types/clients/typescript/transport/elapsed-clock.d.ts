import { type ClientHost } from "./host.ts";
export interface ElapsedClock {
    /** The host whose clocks are read. */
    readonly host: ClientHost;
    /** Returns the milliseconds since the clock was created. Never decreases. */
    now(): number;
    /**
     * Calls `wake` shortly after a time jump, such as a suspend. Timers do not count the skipped time, so a
     * deadline may have passed even though no timer is due. Returns an unsubscribe function.
     */
    watch(wake: (jumpedMs: number) => void): () => void;
    /** Returns the length of a jump that `now` has seen, but `watch` has not reported yet. */
    unreportedMs?(): number;
    /** Stops sampling. Idempotent. */
    stop(): void;
}
export declare function createElapsedClock(host?: ClientHost): ElapsedClock;
