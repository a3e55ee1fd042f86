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
    watch(wake: () => void): () => void;
    /** Stops sampling. Idempotent. */
    stop(): void;
}
export declare function createElapsedClock(host?: ClientHost): ElapsedClock;
