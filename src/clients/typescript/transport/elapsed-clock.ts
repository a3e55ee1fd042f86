/**
 * The clock that measures leases. It samples the monotonic and wall clocks whenever it is read, and also
 * twice per second (Guarantees §1 rule 9 requires samples at most a second apart). `elapsed.ts` computes the
 * elapsed time from the samples.
 */
import { advanceElapsed, beginElapsed } from "./elapsed.ts";
import { type ClientHost, machineHost } from "./host.ts";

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

const sampleEveryMs = 500;
/** Timer delays shorter than this do not count as a jump. */
const jumpMsMin = 250;

export function createElapsedClock(host: ClientHost = machineHost): ElapsedClock {
  let elapsed = beginElapsed(host.readClocks());
  let sampledMs = 0;
  const watching = new Set<(jumpedMs: number) => void>();
  const now = (): number => {
    elapsed = advanceElapsed(elapsed, host.readClocks());
    return elapsed.elapsedMs;
  };
  const stop = sampleRegularly(host, () => {
    const passedMs = now() - sampledMs;
    sampledMs += passedMs;
    if (passedMs > sampleEveryMs + jumpMsMin) for (const wake of watching) wake(passedMs - sampleEveryMs);
  });
  return {
    host,
    now,
    watch(wake) {
      watching.add(wake);
      return () => void watching.delete(wake);
    },
    unreportedMs: () => elapsed.elapsedMs - sampledMs - sampleEveryMs,
    stop,
  };
}

/**
 * The sampling callbacks for each host. They share one timer, because a process may have a thousand clients,
 * each with its own clock.
 */
const samplers = new WeakMap<ClientHost, Set<() => void>>();

/** Calls `sample` immediately and then periodically, until the returned function is called. */
function sampleRegularly(host: ClientHost, sample: () => void): () => void {
  // All `ClientHost` objects backed by the real machine can share a timer, because they differ only in their
  // credentials.
  const owner = host.after === machineHost.after ? machineHost : host;
  const known = samplers.get(owner);
  const samples = known ?? new Set();
  sample();
  samples.add(sample);
  if (known === undefined) {
    samplers.set(owner, samples);
    const again = (): void => {
      for (const each of samples) each();
      if (samples.size === 0) samplers.delete(owner);
      else owner.after(sampleEveryMs, again, true);
    };
    owner.after(sampleEveryMs, again, true);
  }
  return () => void samples.delete(sample);
}
