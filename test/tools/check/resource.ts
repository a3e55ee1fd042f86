/**
 * The resource that the locks protect: one read-modify-write counter per name. With fencing, the resource
 * keeps the two high-water marks described in Guarantees §6 and rejects older tokens. Without fencing, it
 * accepts every access, like most real resources. The resource sees only fencing tokens, not sessions or
 * leases.
 */
import type { Mode, Use } from "./history.ts";

interface Counter {
  value: number;
  exclusiveMark: number;
  sharedMark: number;
}

export interface FencedAccess {
  readonly client: string;
  readonly name: string;
  readonly mode: Exclude<Mode, "permits">;
  readonly fence: number;
}

export class Resource {
  readonly #isFenced: (name: string) => boolean;
  readonly #now: () => number;
  readonly #used: (use: Use) => void;
  readonly #counters = new Map<string, Counter>();
  #written = 0;

  constructor(options: {
    readonly isFenced: (name: string) => boolean;
    readonly now: () => number;
    readonly used: (use: Use) => void;
  }) {
    this.#isFenced = options.isFenced;
    this.#now = options.now;
    this.#used = options.used;
  }

  #counter(name: string): Counter {
    const known = this.#counters.get(name) ?? { value: 0, exclusiveMark: 0, sharedMark: 0 };
    this.#counters.set(name, known);
    return known;
  }

  #isNewEnough({ mode, fence, name }: FencedAccess): boolean {
    if (!this.#isFenced(name)) return true;
    const { exclusiveMark, sharedMark } = this.#counter(name);
    return fence >= (mode === "exclusive" ? Math.max(exclusiveMark, sharedMark) : exclusiveMark);
  }

  /**
   * Atomically checks the fencing token and updates the high-water mark. Returns false if the token is stale.
   */
  #admit(access: FencedAccess): boolean {
    if (!this.#isNewEnough(access)) return false;
    const { mode, fence, name } = access;
    const counter = this.#counter(name);
    if (mode === "exclusive") counter.exclusiveMark = fence;
    else counter.sharedMark = Math.max(counter.sharedMark, fence);
    return true;
  }

  /** Returns the counter's value, or undefined if the fencing token is stale. */
  read(access: FencedAccess): number | undefined {
    return this.#admit(access) ? this.#counter(access.name).value : undefined;
  }

  /**
   * Atomically transfers `amount` from the first counter to the second, given the values read earlier.
   * Returns false if the transfer was rejected.
   */
  move(
    accesses: readonly [FencedAccess, FencedAccess],
    read: readonly [number, number],
    amount: number,
  ): boolean {
    const accepted = accesses.every((access) => this.#isNewEnough(access));
    const changes = [-amount, amount] as const;
    for (const [i, access] of accesses.entries()) {
      const { client, name, mode, fence } = access;
      const before = read[i] as number;
      const wrote = before + (changes[i] as number);
      if (accepted) {
        this.#admit(access);
        this.#counter(name).value = wrote;
      }
      this.#used({ client, name, mode, fence, at: this.#now(), accepted, read: before, wrote });
    }
    return accepted;
  }

  /**
   * Checks that the counters sum to the number of writes. Every write adds one, and transfers add nothing.
   */
  get isBalanced(): boolean {
    let sum = 0;
    for (const { value } of this.#counters.values()) sum += value;
    return sum === this.#written;
  }

  /**
   * Entry point for remote clients: reads if `read` is undefined, and otherwise writes `read + 1`. Returns
   * the value read, or undefined if the access was rejected.
   */
  use(access: FencedAccess, read: number | undefined): number | undefined {
    if (read === undefined) return this.read(access);
    return this.write(access, read) ? read : undefined;
  }

  /** Writes `read + 1`. Returns false if the write was rejected. */
  write(access: FencedAccess, read: number): boolean {
    const { client, name, mode, fence } = access;
    const accepted = this.#admit(access);
    const isWrite = mode === "exclusive";
    const wrote = isWrite ? read + 1 : read;
    if (accepted && isWrite) {
      this.#counter(name).value = wrote;
      this.#written++;
    }
    this.#used({ client, name, mode, fence, at: this.#now(), accepted, read, wrote });
    return accepted;
  }
}
