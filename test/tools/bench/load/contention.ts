/**
 * Tracks the grants of one contended lock or semaphore. All clients run in one process and share its clock.
 * Throws if there are too many holders or a fencing token does not increase. Benchmark results for a broken
 * lock would be meaningless. This module does no I/O.
 */
import type { ContendedResult } from "../spec.ts";
import { distribution } from "../stats.ts";

interface Client {
  isWaiting: boolean;
  /** When the client last requested the lock. */
  requestedMs: number;
  grants: number;
  fence: number;
}

export class Contention {
  readonly #permits: number | undefined;
  readonly #clients: readonly Client[];
  /** Latencies measured within the window. */
  readonly #waits: number[] = [];
  readonly #pairs: number[] = [];
  readonly #handOffs: number[] = [];
  #holders = 0;
  #holdersMax = 0;
  #fence = 0;
  #releasedMs: number | undefined;

  /** See `ContendedSpec.permits`. */
  constructor(clients: number, permits?: number) {
    this.#permits = permits;
    this.#clients = Array.from({ length: clients }, () => ({
      isWaiting: false,
      requestedMs: 0,
      grants: 0,
      fence: 0,
    }));
  }

  recordRequest(index: number, nowMs: number): void {
    const client = this.#client(index);
    client.isWaiting = true;
    client.requestedMs = nowMs;
  }

  /** `isCounted` is true while the window is open. */
  recordGrant(index: number, fence: number, { nowMs, isCounted }: Moment): void {
    const client = this.#client(index);
    client.isWaiting = false;
    const allowed = this.#permits ?? 1;
    this.#holders++;
    this.#holdersMax = Math.max(this.#holdersMax, this.#holders);
    if (this.#holders > allowed)
      throw new Error(
        `after the grant to client ${index} there are ${this.#holders} holders, but the limit is ${allowed}`,
      );
    // Semaphore grants to different clients may arrive out of order, but grants to the same client may not.
    const before = this.#permits === undefined ? this.#fence : client.fence;
    if (fence <= before) throw new Error(`client ${index} was granted fence ${fence} after ${before}`);
    client.fence = fence;
    this.#fence = fence;
    if (!isCounted) return;
    client.grants++;
    this.#waits.push(nowMs - client.requestedMs);
    if (this.#releasedMs !== undefined) this.#handOffs.push(nowMs - this.#releasedMs);
  }

  /** Records that the holder called `release`. From this point on, the next client may receive a grant. */
  recordReleaseStart(nowMs: number): void {
    this.#holders--;
    this.#releasedMs = nowMs;
  }

  /** Records the response to a release. */
  recordReleaseEnd(index: number, { nowMs, isCounted }: Moment): void {
    if (isCounted) this.#pairs.push(nowMs - this.#client(index).requestedMs);
  }

  /** Must be called when the window closes. Throws if no hand-off completed within the window. */
  result(nowMs: number): Omit<ContendedResult, "elapsedMs" | "cpuMicros"> {
    if ([this.#waits, this.#pairs, this.#handOffs].some(({ length }) => length === 0))
      throw new Error("no hand-off completed within the window");
    const grants = this.#clients.map((client) => client.grants);
    const open = this.#clients.flatMap(({ isWaiting, requestedMs }) =>
      isWaiting ? [nowMs - requestedMs] : [],
    );
    const acquireMs = distribution(this.#waits);
    return {
      pairs: this.#pairs.length,
      acquireMs,
      pairMs: distribution(this.#pairs),
      ...(this.#permits === undefined ? { handOffMs: distribution(this.#handOffs) } : {}),
      longestWaitMs: Math.max(acquireMs.max, ...open),
      grantsMin: Math.min(...grants),
      grantsMax: Math.max(...grants),
      holdersMax: this.#holdersMax,
    };
  }

  #client(index: number): Client {
    const client = this.#clients[index];
    if (client === undefined) throw new RangeError(`client ${index} does not exist`);
    return client;
  }
}

export interface Moment {
  readonly nowMs: number;
  /** True while the measurement window is open. */
  readonly isCounted: boolean;
}
