/**
 * Allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them.
 * Keepalives go first, and a waiting request replaces a stalled handshake.
 */
import { monotonicMs } from "./host-clock.ts";
import { clearTimeout, setTimeout } from "./timers.ts";

export interface Handshake {
  /** Set for a keepalive. */
  readonly leaseLeftMs: number | undefined;
  /** True if an idle HTTP connection would do instead. */
  readonly canReuse: boolean;
  start(): void;
  /** Closes the connection, because its handshake has stalled. */
  abort(): void;
}

/** Returns the age at which a waiting request replaces a handshake. See test/conformance/rules/keepalives.json. */
export function handshakeStalledMs(replacements: number, leaseLeftMs = Infinity): number {
  return Math.min(3_000, leaseLeftMs / 3) * 2 ** Math.min(replacements, 4);
}

export class Handshakes {
  readonly #keepAlives = new Set<Handshake>();
  readonly #others = new Set<Handshake>();
  #current: Handshake | undefined;
  #sinceMs = 0;
  /** The number of handshakes in a row that were replaced. */
  #replacements = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Starts the handshake now or later. It must be removed once it has completed, failed or been abandoned. */
  add(handshake: Handshake): void {
    (handshake.leaseLeftMs === undefined ? this.#others : this.#keepAlives).add(handshake);
    this.#advance();
  }

  /** Idempotent. */
  remove(handshake: Handshake): void {
    if (handshake === this.#current) this.#current = undefined;
    else if (!this.#dequeue(handshake)) return;
    this.#advance();
  }

  /** Starts a waiting request on a connection that has become idle. */
  offerIdle(): void {
    const next = this.#next(({ canReuse }) => canReuse);
    if (next === undefined) return;
    this.remove(next);
    next.start();
  }

  #advance(): void {
    clearTimeout(this.#timer);
    const [current, next] = [this.#current, this.#next(() => true)];
    if (next === undefined) return;
    const waitMs = this.#sinceMs + handshakeStalledMs(this.#replacements, next.leaseLeftMs) - monotonicMs();
    if (current !== undefined && waitMs > 0) {
      this.#timer = setTimeout(() => this.#advance(), waitMs);
      return;
    }
    this.#dequeue(next);
    this.#current = next;
    this.#sinceMs = monotonicMs();
    this.#replacements = current === undefined ? 0 : this.#replacements + 1;
    current?.abort();
    next.start();
    this.#advance();
  }

  #next(isWanted: (handshake: Handshake) => boolean): Handshake | undefined {
    for (const queue of [this.#keepAlives, this.#others])
      for (const each of queue) if (isWanted(each)) return each;
    return undefined;
  }

  #dequeue(handshake: Handshake): boolean {
    return this.#keepAlives.delete(handshake) || this.#others.delete(handshake);
  }
}

const byNode = new Map<string, Handshakes>();

/** Like its HTTP connections, a thread's handshakes are shared by all clients that trust the same CA. */
export function handshakesWith(url: string, ca = ""): Handshakes {
  const key = `${new URL(url).host} ${ca}`;
  const handshakes = byNode.get(key) ?? new Handshakes();
  byNode.set(key, handshakes);
  return handshakes;
}
