/**
 * Helpers for abortable waiting. They use plain listeners instead of `AbortSignal.any`. A signal from that
 * method may be garbage-collected while code is still waiting on it.
 */
import { type ClientHost, machineHost } from "./host.ts";

/**
 * Creates a controller that is aborted automatically when `parent` is aborted. `release` unlinks the
 * controller from `parent` and is idempotent.
 */
export function deriveController(parent: AbortSignal | undefined): {
  readonly controller: AbortController;
  release(): void;
} {
  const controller = new AbortController();
  const abort = () => controller.abort(parent?.reason);
  if (parent?.aborted === true) abort();
  else parent?.addEventListener("abort", abort, { once: true });
  return { controller, release: () => parent?.removeEventListener("abort", abort) };
}

/** Sleeps for `ms` milliseconds. Rejects with the signal's reason if it is aborted. */
export function sleep(ms: number, signal?: AbortSignal, host: ClientHost = machineHost): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = () => {
      cancelTimer();
      reject(signal?.reason);
    };
    const cancelTimer = host.after(ms, () => {
      signal?.removeEventListener("abort", abort);
      resolve();
    });
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

/** Waits until `work` has settled, or for at most `ms`. Rejects only if the signal is aborted. */
export function within(
  ms: number,
  work: Promise<unknown>,
  host: ClientHost,
  signal?: AbortSignal,
): Promise<unknown> {
  let cancelTimer = (): void => undefined;
  const timeout = new Promise<void>((resolve) => (cancelTimer = host.after(ms, resolve)));
  return untilAborted(Promise.race([work.catch(() => undefined), timeout]), signal).finally(cancelTimer);
}

/**
 * A timer that `wake` can end early. It does not keep the process alive. Supports only one sleeping caller at
 * a time.
 */
export class WakeableSleep {
  #end = (): void => undefined;
  readonly wake = (): void => this.#end();

  sleep(ms: number, host: ClientHost): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimer = host.after(ms, resolve, true);
      this.#end = () => {
        cancelTimer();
        resolve();
      };
    });
  }
}

/**
 * Waits for `work`. If the signal is aborted first, rejects with the signal's reason. The work is not
 * cancelled: if it completes later, the caller must undo its effects.
 */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/**
 * Ends one caller's consecutive waits, like an AbortSignal. Every acquire needs one, and an AbortController
 * would cost a measurable share of its time.
 */
export class Interrupt {
  reason: Error | undefined;
  #reject: ((reason: Error) => void) | undefined;

  trigger(reason: Error): void {
    this.reason = reason;
    this.#reject?.(reason);
  }

  /** Like `untilAborted`. */
  race<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      if (this.reason !== undefined) reject(this.reason);
      work.then(resolve, reject);
    });
  }
}
