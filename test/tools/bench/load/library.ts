/**
 * Runs W1a through the client library, with one lock per caller. If the callers share a client, calls
 * made in the same event loop iteration are batched into one request.
 */
import type { PairsSpec } from "../spec.ts";
import type { Run } from "./pairs.ts";

/**
 * The subset of the client library that the benchmark uses. The benchmark loads the built package, as an
 * application would.
 */
export interface Library<Lock = LibraryLock> {
  createHoldfast(options: LibraryOptions): LibraryClient<Lock>;
}

export interface LibraryOptions {
  readonly endpoints: readonly string[];
  readonly ttlMs: number;
  readonly maxStallMs?: number;
  readonly ca?: string;
}

export interface LibraryClient<Lock = LibraryLock> {
  lock(name: string, options?: { readonly signal: AbortSignal }): Promise<Lock>;
  semaphore(name: string): { acquire(options: { readonly capacity: number }): Promise<LibraryLock> };
  close(): Promise<void>;
}

export interface LibraryLock {
  readonly fence: number;
  /** `healthy` as long as the lock's session is renewed in time. */
  readonly state: string;
  release(): Promise<void>;
}

/** Only Holdfast's own library reports on the lease. */
export interface LeasedLock extends LibraryLock {
  readonly signal: AbortSignal;
  remainingMs(): number;
}

interface Caller {
  open(): Promise<void>;
  loop(): Promise<void>;
  close(): Promise<void>;
}

const ttlMs = 60_000;

export async function libraryCallers(run: Run, spec: PairsSpec): Promise<readonly Caller[]> {
  const { createHoldfast } = (await import(spec.library)) as Library;
  const create = (): LibraryClient => createHoldfast({ endpoints: [`http://${spec.endpoint}`], ttlMs });
  const shared = spec.via === "library" ? create() : undefined;
  const clients = Array.from({ length: spec.clients }, () => shared ?? create());
  return clients.map((holdfast, index) => ({
    open: async () => undefined,
    async loop() {
      const name = `${spec.prefix}/${index}`;
      let fence = 0;
      while (!run.isOver) {
        const isCounted = run.isMeasuring;
        const begun = performance.now();
        const lock = await holdfast.lock(name);
        const acquired = performance.now();
        if (lock.fence <= fence) throw new Error(`fence ${lock.fence} of ${name} after ${fence}`);
        fence = lock.fence;
        await lock.release();
        if (!isCounted || !run.isMeasuring) continue;
        run.acquires.push(acquired - begun);
        run.pairs.push(performance.now() - begun);
      }
    },
    // Closing a shared client is idempotent.
    close: () => holdfast.close(),
  }));
}
