/** Decides whether another cluster has replaced the client's. Pure. See test/conformance/rules/clusters.json. */

/** How many times in a row an endpoint must report another cluster. A load balancer may have stray backends. */
const confirmations = 16;

/** Collects the cluster IDs that the configured endpoints report. */
export class Survey {
  readonly #currentId: string | undefined;
  readonly #counts = new Map<string, number>();
  readonly #seen = new Set<string>();

  constructor(currentId: string | undefined) {
    this.#currentId = currentId;
  }

  /** Returns true if the endpoint must be queried again. */
  record(origin: string, clusterId: string): boolean {
    const count = (this.#counts.get(origin) ?? 0) + 1;
    this.#counts.set(origin, count);
    this.#seen.add(clusterId);
    return !this.isRefuted && count < confirmations;
  }

  /** True if no further response can lead to an adoption. */
  get isRefuted(): boolean {
    return this.#currentId === undefined || this.#seen.has(this.#currentId) || this.#seen.size > 1;
  }

  /** The cluster to adopt, once all queries have ended. */
  get successor(): string | undefined {
    const isConfirmed = Math.max(...this.#counts.values()) >= confirmations;
    return isConfirmed && !this.isRefuted ? [...this.#seen][0] : undefined;
  }
}
