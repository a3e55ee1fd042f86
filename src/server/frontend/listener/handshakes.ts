/**
 * Starts client TLS handshakes a few at a time. Each handshake blocks the event loop for a millisecond or
 * more, and thousands of clients reconnect together when another node fails. Pacing the handshakes lets the
 * node process heartbeats and session renewals between them.
 */
import type { Socket } from "node:net";

const handshakesPerIteration = 4;

interface PendingHandshake {
  readonly socket: Socket;
  readonly begin: () => void;
}

export class Handshakes {
  readonly #waiting: PendingHandshake[] = [];

  /** Calls `begin` in a later event loop iteration, unless the socket has closed by then. */
  add(socket: Socket, begin: () => void): void {
    socket.on("error", ignore);
    if (this.#waiting.push({ socket, begin }) === 1) setImmediate(() => this.#startNext());
  }

  #startNext(): void {
    const next = this.#waiting.splice(0, handshakesPerIteration);
    if (this.#waiting.length > 0) setImmediate(() => this.#startNext());
    for (const { socket, begin } of next) {
      socket.off("error", ignore);
      if (!socket.destroyed) begin();
    }
  }
}

/** An error closes the socket, and needs no other handling. */
function ignore(): void {}
