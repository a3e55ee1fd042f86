/** The time source of the proxy link. The simulator supplies virtual time. */

export interface ProxyClock {
  /** Monotonic time. */
  nowMs(): number;
  /** Starts a timer that does not keep the process alive. Returns a function that cancels it. */
  after(ms: number, run: () => void): () => void;
  /** Runs `run` at the end of the current event loop iteration. */
  afterTurn(run: () => void): void;
  /** Runs `run` as soon as the current callback has returned. */
  afterTask(run: () => void): void;
}

export const realClock: ProxyClock = {
  nowMs: () => performance.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms).unref();
    return () => clearTimeout(timer);
  },
  afterTurn: (run) => void setImmediate(run),
  afterTask: (run) => process.nextTick(run),
};
