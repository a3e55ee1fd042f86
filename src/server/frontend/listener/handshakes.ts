/**
 * Starts client TLS handshakes a few at a time. Each handshake blocks the event loop for a millisecond or
 * more, and thousands of clients reconnect together when another node fails. Pacing the handshakes lets the
 * node serve its peers and open connections between them, while every iteration still starts some.
 */
import type { Socket } from "node:net";

const handshakesPerIteration = 4;

export class Handshakes {
  /** Each returns false if its client has gone. */
  readonly #waiting: (() => boolean)[] = [];
  /** The number of those that have waited for a whole iteration. */
  #ready = 0;

  /**
   * Calls `begin` in a later event loop iteration, unless the client has closed the connection. After a stall,
   * the accept queue is full of such connections, and their handshakes would delay the clients' retries.
   */
  add(socket: Socket, begin: () => void): void {
    const destroy = (): void => void socket.destroy();
    // A stream reports its end only once its data has been read.
    const hello: unknown = socket.read();
    socket.on("error", destroy).on("end", destroy);
    const start = (): boolean => {
      if (socket.destroyed) return false;
      socket.off("error", destroy).off("end", destroy).unshift(hello);
      begin();
      return true;
    };
    if (this.#waiting.push(start) === 1) setImmediate(() => this.#startNext());
  }

  #startNext(): void {
    for (let started = 0; this.#ready > 0 && started < handshakesPerIteration; this.#ready--)
      if (this.#waiting.shift()?.() === true) started++;
    this.#ready = this.#waiting.length;
    if (this.#ready > 0) setImmediate(() => this.#startNext());
  }
}
