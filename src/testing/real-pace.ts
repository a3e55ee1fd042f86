/**
 * Keeps virtual time from outrunning a test's real timers and I/O. Node.js does not say what a socket or timer is for,
 * and work may poll until virtual time ends its lock. The wait is therefore limited after each grant.
 */

/** Capture the real functions, because a test may install fake ones. */
const { setTimeout, clearTimeout } = globalThis;
const now = performance.now.bind(performance);

/** The resources that a test runner or a listening server always has. */
const idle = /^(PipeWrap|TTYWrap|MessagePort|TCPServerWrap|Immediate|FSEventWrap|SignalWrap)$/;

export class RealPace {
  readonly #limitMs: number;
  #leftMs: number;

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
    this.#leftMs = limitMs;
  }

  recordGrant(): void {
    this.#leftMs = this.#limitMs;
  }

  /** Returns true if real time should pass before virtual time advances by `ms`. */
  isNeeded(ms: number): boolean {
    return ms > 0 && this.#leftMs > 0 && process.getActiveResourcesInfo().some((kind) => !idle.test(kind));
  }

  /** Waits for `ms` of real time, or until `work` has resolved. */
  async wait(ms: number, work: Promise<void>): Promise<void> {
    const begunMs = now();
    let timer: ReturnType<typeof setTimeout> | undefined;
    await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
    clearTimeout(timer);
    this.#leftMs -= now() - begunMs;
  }
}
