/**
 * W2 and W3: every client acquires the same lock, or a permit of the same semaphore, and releases it
 * immediately. Any violation of mutual exclusion fails the run.
 */
import type { ContendedSpec, LoadEvent } from "../spec.ts";
import { Contention } from "./contention.ts";
import type { Library, LibraryClient } from "./library.ts";
import { type MeasurementWindow, measure } from "./window.ts";

const ttlMs = 60_000;

/** Rejects on the first violation of mutual exclusion, or if a library call fails. */
export async function runContended(
  spec: ContendedSpec,
  { createHoldfast }: Library,
  emit: (event: LoadEvent) => void,
): Promise<void> {
  const { clients: count, permits, connections } = spec;
  const window: MeasurementWindow = { isMeasuring: false, isOver: false };
  const contention = new Contention(count, permits);
  const create = () => createHoldfast({ endpoints: [`http://${spec.endpoint}`], ttlMs });
  const clients = Array.from({ length: connections === "each" ? count : 1 }, create);
  const callers = Array.from({ length: count }, (_, i) => clients[i % clients.length] as LibraryClient);
  const loops = Promise.all(
    callers.map((client, index) => contend({ client, index, spec, window, contention })),
  );
  const measured = measure(spec, window, emit).then((each) => ({
    ...contention.result(performance.now()),
    ...each,
  }));
  // Report a client failure immediately, not at the end of the window.
  await Promise.race([loops, measured]);
  const result = await measured;
  await loops;
  await Promise.all(clients.map((client) => client.close()));
  emit({ kind: "contended", result });
}

interface Contender {
  readonly client: LibraryClient;
  readonly index: number;
  readonly spec: ContendedSpec;
  readonly window: MeasurementWindow;
  readonly contention: Contention;
}

async function contend({ client, index, spec, window, contention }: Contender): Promise<void> {
  const { prefix, permits } = spec;
  const name = `${prefix}/wanted`;
  const moment = () => ({ nowMs: performance.now(), isCounted: window.isMeasuring });
  while (!window.isOver) {
    contention.recordRequest(index, performance.now());
    const lock = await (permits === undefined
      ? client.lock(name)
      : client.semaphore(name).acquire({ capacity: permits }));
    contention.recordGrant(index, lock.fence, moment());
    // Yield to the event loop while holding the lock. Otherwise a second concurrent holder could never be
    // observed.
    await new Promise((resolve) => setImmediate(resolve));
    contention.recordReleaseStart(performance.now());
    await lock.release();
    contention.recordReleaseEnd(index, moment());
  }
}
