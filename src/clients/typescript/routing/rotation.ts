/**
 * Decides where keepalives go. They rotate over a few nodes, so that the connections that a failover needs are
 * already open. Pure. See test/conformance/rules/keepalives.json.
 */

/**
 * The result of an address's latest try, best first.
 * - `renewed`: the address is in the rotation.
 * - `responded`: it returned a retryable error or a redirect, so its connection is probably still open.
 * - `unused`: it was never tried, or was taken out of the rotation.
 * - `failed`: the connection failed, the response is overdue, or the node rejected the keepalive.
 */
const states = ["renewed", "responded", "unused", "failed"] as const;
export type AddressState = (typeof states)[number];

interface Entry {
  state: AddressState;
  /** Higher for an address that was chosen more recently. */
  turn: number;
  /** The ID of the node that last responded at this address. */
  node?: string | undefined;
}

/** One keepalive's tries so far, with an address for each. */
export interface Tries {
  readonly started: readonly string[];
  readonly pending: readonly string[];
}

const nodesMax = 3;
/** After a failure, the rotation does not grow for this long, because other clients may need a handshake more. */
const calmMs = 10_000;

export class Rotation {
  /** The number of nodes that the cluster asks for. */
  size = 1;
  readonly #entries = new Map<string, Entry>();
  #turn = 0;
  #growAtMs = Number.NEGATIVE_INFINITY;

  /** Returns the address for a keepalive's next try. `candidates` must not be empty, and their order breaks ties. */
  pick(candidates: readonly string[], { started, pending }: Tries): string {
    const withFewerThan = (copies: number): readonly string[] =>
      candidates.filter((address) => pending.filter((each) => each === address).length < copies);
    // A second copy at an address needs another connection, and a third would leave none for the others.
    const hasIdle = withFewerThan(1).some((address) => this.#entryOf(address).state !== "failed");
    const allowed = withFewerThan(hasIdle ? 1 : 2);
    const choices = allowed.length > 0 ? allowed : candidates;
    const earliest = Math.min(...choices.map((address) => started.lastIndexOf(address)));
    return this.#takeBest(choices.filter((address) => started.lastIndexOf(address) === earliest)) ?? "";
  }

  /** Returns an address for an extra keepalive that adds it to the rotation, if it is time for one. */
  grow(candidates: readonly string[], nowMs: number): string | undefined {
    if (nowMs < this.#growAtMs) return undefined;
    const members = candidates.filter((address) => this.#entryOf(address).state === "renewed");
    if (members.length >= this.size) return undefined;
    const others = candidates.filter((address) => !members.includes(address) && !this.#isAlias(address));
    return this.#takeBest(others);
  }

  recordFailure(address: string, state: "responded" | "failed", nowMs: number): void {
    this.#entryOf(address).state = state;
    this.#growAtMs = nowMs + calmMs;
  }

  /** Returns the addresses that are no longer needed. Their idle keepalive connections must be closed. */
  recordRenewal(address: string, node: string | undefined, keepAliveNodes = 1): readonly string[] {
    this.size = Math.min(Math.max(1, keepAliveNodes), nodesMax);
    const entry = this.#entryOf(address);
    entry.node = node;
    // A load balancer's address stays in the rotation, whichever node it chooses later.
    const isAlias = entry.state !== "renewed" && this.#isAlias(address);
    entry.state = isAlias ? "unused" : "renewed";
    const open = [...this.#entries].filter(([, { state }]) => state === "renewed" || state === "responded");
    const surplus = open.sort(([, a], [, b]) => rankOf(a) - rankOf(b) || b.turn - a.turn).slice(this.size);
    for (const [, each] of surplus) each.state = "unused";
    return [...(isAlias ? [address] : []), ...surplus.map(([each]) => each)];
  }

  hasRenewedAt(address: string): boolean {
    return this.#entries.get(address)?.node !== undefined;
  }

  /** Forgets all other addresses, and returns them. */
  retain(addresses: readonly string[]): readonly string[] {
    const others = [...this.#entries.keys()].filter((address) => !addresses.includes(address));
    for (const address of others) this.#entries.delete(address);
    return others;
  }

  /** Returns true if the address leads to a node that is already in the rotation. */
  #isAlias(address: string): boolean {
    const { node } = this.#entryOf(address);
    return (
      Boolean(node) &&
      [...this.#entries.values()].some((each) => each.state === "renewed" && each.node === node)
    );
  }

  #takeBest(addresses: readonly string[]): string | undefined {
    const compare = (a: Entry, b: Entry): number => rankOf(a) - rankOf(b) || a.turn - b.turn;
    const [best] = addresses.toSorted((a, b) => compare(this.#entryOf(a), this.#entryOf(b)));
    if (best !== undefined) this.#entryOf(best).turn = ++this.#turn;
    return best;
  }

  #entryOf(address: string): Entry {
    const entry = this.#entries.get(address) ?? { state: "unused", turn: 0 };
    this.#entries.set(address, entry);
    return entry;
  }
}

function rankOf({ state }: Entry): number {
  return states.indexOf(state);
}
