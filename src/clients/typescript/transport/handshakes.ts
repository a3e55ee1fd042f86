/**
 * Allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them.
 * A waiting request replaces a stalled handshake. Keepalives bypass the limit: one address can be a load balancer
 * with a dead backend.
 */
import { monotonicMs } from "./host-clock.ts";
import { clearTimeout, setTimeout } from "./timers.ts";

export interface Handshake {
  /** True if an idle HTTP connection would do instead. */
  readonly canReuse: boolean;
  start(): void;
  /** Closes the connection, because its handshake has stalled. */
  abort(): void;
}

/** Returns the age at which a waiting request replaces a handshake. See test/conformance/rules/keepalives.json. */
export function handshakeStalledMs(replacements: number): number {
  return 3_000 * 2 ** Math.min(replacements, 4);
}

export class Handshakes {
  readonly #waiting = new Set<Handshake>();
  #current: Handshake | undefined;
  #sinceMs = 0;
  /** The number of handshakes in a row that were replaced. */
  #replacements = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Starts the handshake now or later. It must be removed once it has completed, failed or been abandoned. */
  add(handshake: Handshake): void {
    this.#waiting.add(handshake);
    this.#advance();
  }

  /** Idempotent. */
  remove(handshake: Handshake): void {
    if (handshake === this.#current) this.#current = undefined;
    else if (!this.#waiting.delete(handshake)) return;
    this.#advance();
  }

  /** Starts a waiting request on a connection that has become idle. */
  offerIdle(): void {
    for (const next of this.#waiting) {
      if (!next.canReuse) continue;
      this.remove(next);
      return next.start();
    }
  }

  #advance(): void {
    clearTimeout(this.#timer);
    const [current, [next]] = [this.#current, this.#waiting];
    if (next === undefined) return;
    const waitMs = this.#sinceMs + handshakeStalledMs(this.#replacements) - monotonicMs();
    if (current !== undefined && waitMs > 0) {
      this.#timer = setTimeout(() => this.#advance(), waitMs);
      return;
    }
    this.#waiting.delete(next);
    this.#current = next;
    this.#sinceMs = monotonicMs();
    this.#replacements = current === undefined ? 0 : this.#replacements + 1;
    current?.abort();
    next.start();
    this.#advance();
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
