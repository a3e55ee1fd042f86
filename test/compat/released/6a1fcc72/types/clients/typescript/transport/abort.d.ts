/**
 * Helpers for abortable waiting. They use plain listeners instead of `AbortSignal.any`. A signal from that
 * method may be garbage-collected while code is still waiting on it.
 */
import { type ClientHost } from "./host.ts";
/**
 * Creates a controller that is aborted automatically when `parent` is aborted. `release` unlinks the
 * controller from `parent` and is idempotent.
 */
export declare function deriveController(parent: AbortSignal | undefined): {
    readonly controller: AbortController;
    release(): void;
};
/** Sleeps for `ms` milliseconds. Rejects with the signal's reason if it is aborted. */
export declare function sleep(ms: number, signal?: AbortSignal, host?: ClientHost): Promise<void>;
/** Waits until `work` has settled, or for at most `ms`. Rejects only if the signal is aborted. */
export declare function within(ms: number, work: Promise<unknown>, host: ClientHost, signal?: AbortSignal): Promise<unknown>;
/**
 * A timer that `wake` can end early. It does not keep the process alive. Supports only one sleeping caller at
 * a time.
 */
export declare class WakeableSleep {
    #private;
    readonly wake: () => void;
    sleep(ms: number, host: ClientHost): Promise<void>;
}
/**
 * Waits for `work`. If the signal is aborted first, rejects with the signal's reason. The work is not
 * cancelled: if it completes later, the caller must undo its effects.
 */
export declare function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T>;
/**
 * Ends one caller's consecutive waits, like an AbortSignal. Every acquire needs one, and an AbortController
 * would cost a measurable share of its time.
 */
export declare class Interrupt {
    #private;
    reason: Error | undefined;
    trigger(reason: Error): void;
    /** Like `untilAborted`. */
    race<T>(work: Promise<T>): Promise<T>;
}
