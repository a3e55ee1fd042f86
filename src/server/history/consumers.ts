/**
 * Chooses the stream for a record. Quiet names share one stream, and job runs another. A name, group or
 * directory that has used up its daily allowance there gets its own, so that rotation can take space from it
 * alone (`segments.ts`).
 */
import type { NameSet } from "./contract.ts";
import type { Stream } from "./manifest.ts";
import { anyName, directoriesOf, groupOf, stemOf } from "./name-sets.ts";

/** Each stream costs an fsync per write. Further consumers share one. */
const ownStreamsMax = 8;
const trackedMax = 8_192;
/** A directory may hold several busy groups before its other names lose their place in the shared stream. */
const directoryAllowances = 16;

/** The consumers of one shared stream on one day. */
export class Consumers {
  readonly #shared: Stream;
  readonly #allowanceBytes: number;
  readonly #bytes = new Map<NameSet, number>();
  readonly #streams = new Map<NameSet, Stream>();

  constructor(kind: "claims" | "jobs", bytesMax: number) {
    this.#shared = kind === "jobs" ? { lane: "main", isJobs: true } : { lane: "main" };
    this.#allowanceBytes = Math.max(2_048, bytesMax / 4_096) * (kind === "jobs" ? 4 : 1);
  }

  /** Returns the same object for the same stream. */
  streamOf(consumer: NameSet): Stream {
    const known = this.#streams.get(consumer);
    if (known !== undefined) return known;
    const spent = accountsOf(consumer).find((account, level) => this.#isSpent(account, level));
    if (spent === undefined) return this.#shared;
    const names = this.#streams.has(spent) || this.#streams.size < ownStreamsMax ? spent : anyName;
    const stream = this.#streams.get(names) ?? { ...this.#shared, lane: "short", names };
    this.#streams.set(names, stream);
    return stream;
  }

  /** A directory is charged only for what its busy parts did not take to their own streams. */
  charge(consumer: NameSet, bytes: number): void {
    if (this.#streams.has(consumer)) return;
    for (const [level, account] of accountsOf(consumer).entries()) {
      if (this.#isSpent(account, level)) break;
      this.#bytes.set(account, (this.#bytes.get(account) ?? 0) + bytes);
    }
    if (this.#bytes.size < trackedMax) return;
    const smallestFirst = [...this.#bytes].sort(([, a], [, b]) => a - b);
    for (const [account] of smallestFirst.slice(0, trackedMax / 2)) this.#bytes.delete(account);
  }

  #isSpent(account: NameSet, level: number): boolean {
    return (this.#bytes.get(account) ?? 0) >= this.#allowanceBytes * Math.max(1, level * directoryAllowances);
  }
}

/** Returns the consumer, its directory, and its top-level directory if that is another. */
function accountsOf(consumer: NameSet): readonly NameSet[] {
  const [top = "", ...deeper] = directoriesOf(stemOf(consumer));
  return [consumer, ...deeper.slice(-1).map((directory): NameSet => `^${directory}`), `^${top}`];
}

/** Returns a set that contains all names of a claim. */
export function consumerOf(resources: readonly { readonly name: string }[]): NameSet {
  const first = resources[0]?.name ?? "";
  const group = groupOf(first);
  if (resources.every(({ name }) => name === first || groupOf(name) === group)) return group;
  const common = directoriesOf(first).findLast((one) => resources.every(({ name }) => name.startsWith(one)));
  return `+${common ?? ""}`;
}
