/**
 * Timeouts for connections that make no progress. The same timeouts apply to every protocol: `node:http`
 * enforces them for HTTP, pings detect silent WebSockets, and `connections.ts` enforces them for all other
 * connections. Pure.
 */
import type { ListenerLimits } from "./limits.ts";

export interface Activity {
  /**
   * - `exempt`: no timeout applies.
   * - `idle`: no request is in flight, and the client is not exempt from the idle timeout.
   * - `receiving`: a request has been partially received.
   * - `unread`: the client is not reading its responses.
   * - `closing`: this node is closing the connection.
   */
  readonly kind: "exempt" | "idle" | "receiving" | "unread" | "closing";
  /** A counter that changes whenever the client makes progress. */
  readonly progress: number;
  /** Bytes buffered for the client, excluding the socket's own buffer. */
  readonly keptBytes: number;
}

function limitOf({ kind }: Activity, limits: ListenerLimits): number {
  switch (kind) {
    case "exempt":
      return Infinity;
    case "idle":
      return limits.keepAliveMs;
    case "receiving":
      return limits.requestMs;
    case "unread":
    case "closing":
      return limits.stalledMs;
  }
}

/** Tracks how long a connection has gone without progress. */
export class ProgressTimeout {
  readonly #limits: ListenerLimits;
  #last: Activity | undefined;
  #sinceMs = 0;

  constructor(limits: ListenerLimits) {
    this.#limits = limits;
  }

  /** Returns true if the connection has timed out and must be closed. */
  hasExpired(activity: Activity, nowMs: number): boolean {
    if (activity.kind !== this.#last?.kind || activity.progress !== this.#last.progress)
      this.#sinceMs = nowMs;
    this.#last = activity;
    return nowMs - this.#sinceMs >= limitOf(activity, this.#limits);
  }
}
