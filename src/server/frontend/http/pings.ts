/**
 * Detects dead WebSockets. Every `everyMs` milliseconds, a socket that has sent nothing since its last check
 * is pinged, and it is terminated if no pong arrives by the next check. Checks are spread over the interval,
 * because pinging many clients at once would block the node for too long.
 */
import type { WebSocket } from "ws";

/** `everyMs` is divided into this many ticks, each of which checks a portion of the sockets. */
const portions = 50;

export class Pings {
  readonly #sockets: ReadonlySet<WebSocket>;
  readonly #closeReasonOf: (socket: WebSocket) => string | undefined;
  readonly #timer: NodeJS.Timeout;
  /** Sockets that have sent a message since their last check. */
  readonly #active = new WeakSet<WebSocket>();
  /** Sockets that have not acknowledged the last ping. */
  readonly #silent = new WeakSet<WebSocket>();
  #all: Iterator<WebSocket> | undefined;
  /** The next socket to check. */
  #next: WebSocket | undefined;
  /** The number of ticks so far, and the tick at which each socket was last checked. */
  #portions = 0;
  readonly #checkedAt = new WeakMap<WebSocket, number>();

  /**
   * `closeReasonOf` returns a reason if a connection must be closed now, for example because its token was
   * deleted.
   */
  constructor(
    sockets: ReadonlySet<WebSocket>,
    everyMs: number,
    closeReasonOf: (socket: WebSocket) => string | undefined,
  ) {
    this.#sockets = sockets;
    this.#closeReasonOf = closeReasonOf;
    this.#timer = setInterval(() => this.#checkPortion(), everyMs / portions).unref();
  }

  /** Records that the client sent a message. */
  recordMessage(socket: WebSocket): void {
    this.#active.add(socket);
  }

  /** Records that the client is still reading. */
  recordRead(socket: WebSocket): void {
    this.#silent.delete(socket);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #checkPortion(): void {
    this.#portions++;
    for (let left = Math.ceil(this.#sockets.size / portions); left > 0; left--) {
      if (this.#next === undefined || !this.#sockets.has(this.#next)) this.#next = this.#following();
      // When there are only a few sockets, a tick can reach a socket that is not yet due for a check.
      const checkedAt = this.#next && this.#checkedAt.get(this.#next);
      if (this.#next === undefined || (checkedAt !== undefined && this.#portions < checkedAt + portions))
        return;
      this.#checkedAt.set(this.#next, this.#portions);
      this.#check(this.#next);
      this.#next = undefined;
    }
  }

  /**
   * Returns the next socket, or undefined after the last one. The following call then restarts from the first
   * socket.
   */
  #following(): WebSocket | undefined {
    this.#all ??= this.#sockets.values();
    const { value, done } = this.#all.next();
    if (done !== true) return value;
    this.#all = undefined;
    return undefined;
  }

  #check(socket: WebSocket): void {
    const reason = this.#closeReasonOf(socket);
    if (reason !== undefined) socket.close(1008, reason);
    else if (this.#active.delete(socket)) this.#silent.delete(socket);
    else if (this.#silent.has(socket)) socket.terminate();
    else {
      this.#silent.add(socket);
      socket.ping();
    }
  }
}
