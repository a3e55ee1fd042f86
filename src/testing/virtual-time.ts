/**
 * A clock that advances only under test control. Events that are already due run automatically, so a plain
 * `await` works; later events wait for `advance`. Events due at the same time run in scheduling order.
 */

interface Event {
  readonly atMs: number;
  readonly run: () => void;
}

/** Capture the real function, because a test may install fake timers. */
const { setImmediate } = globalThis;

/**
 * If no event is scheduled for this many real event loop iterations, all clients are assumed to be blocked
 * until virtual time advances.
 */
const quietTurns = 4;

export class VirtualTime {
  #nowMs = 0;
  /** Sorted by time, then by scheduling order. */
  readonly #events: Event[] = [];
  #isPumping = false;
  #isAdvancing = false;
  #advancing: Promise<void> = Promise.resolve();
  /**
   * True if an event has woken a client since `#settle` last finished, so the client may still have work to
   * do.
   */
  #isClientAwake = false;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Schedules `run`, and returns a function that cancels it. */
  after(ms: number, run: () => void): () => void {
    const event = { atMs: this.#nowMs + Math.max(0, ms), run };
    let at = this.#events.length;
    while (at > 0 && (this.#events[at - 1] as Event).atMs > event.atMs) at--;
    this.#events.splice(at, 0, event);
    if (event.atMs === this.#nowMs) this.#pump();
    return () => {
      const index = this.#events.indexOf(event);
      if (index >= 0) this.#events.splice(index, 1);
    };
  }

  /** Must be called by any event that wakes a client. */
  noteAwake(): void {
    this.#isClientAwake = true;
  }

  #pump(): void {
    if (this.#isPumping || this.#isAdvancing) return;
    this.#isPumping = true;
    setImmediate(() => {
      this.#isPumping = false;
      if (!this.#isAdvancing) this.#runDue();
    });
  }

  /** Runs the events that are due. Returns false if there were none. */
  #runDue(): boolean {
    let isAny = false;
    for (let next = this.#events[0]; next !== undefined && next.atMs <= this.#nowMs; next = this.#events[0]) {
      this.#events.shift();
      isAny = true;
      next.run();
    }
    return isAny;
  }

  /**
   * Waits until the clients and the cluster are all idle, so that further progress requires advancing virtual
   * time.
   */
  async #settle(): Promise<void> {
    for (let quiet = 0; quiet < quietTurns; quiet++) {
      await new Promise((resolve) => setImmediate(resolve));
      if (this.#runDue()) quiet = -1;
    }
    this.#isClientAwake = false;
  }

  /** Advances the time. Concurrent calls run sequentially. */
  advance(ms: number): Promise<void> {
    this.#advancing = this.#advancing.then(() => this.#advance(ms));
    return this.#advancing;
  }

  async #advance(ms: number): Promise<void> {
    this.#isAdvancing = true;
    try {
      await this.#settle();
      const untilMs = this.#nowMs + ms;
      for (let next = this.#events[0]; next !== undefined && next.atMs <= untilMs; next = this.#events[0]) {
        this.#nowMs = next.atMs;
        this.#runDue();
        if (this.#isClientAwake) await this.#settle();
      }
      this.#nowMs = untilMs;
    } finally {
      this.#isAdvancing = false;
    }
  }
}
