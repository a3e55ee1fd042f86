/** Tests the WebSocket ping schedule with fake timers. */
import { afterEach, expect, it, vi } from "vitest";
import type { WebSocket } from "ws";
import { Pings } from "../../../../src/server/frontend/http/pings.ts";

const everyMs = 25_000;

afterEach(() => vi.useRealTimers());

class Socket {
  readonly pinged: number[] = [];
  isEnded = false;

  ping(): void {
    this.pinged.push(Date.now());
  }

  terminate(): void {
    this.isEnded = true;
  }
}

function startPings(sockets: ReadonlySet<Socket>): Pings {
  vi.useFakeTimers({ now: 0 });
  return new Pings(sockets as unknown as ReadonlySet<WebSocket>, everyMs, () => undefined);
}

it.each([1, 2, 49, 60, 101, 1_000])(
  "each of %i WebSocket clients gets a full interval to respond to a ping",
  (count) => {
    const sockets = new Set(Array.from({ length: count }, () => new Socket()));
    const pings = startPings(sockets);
    for (let i = 0; i < 400; i++) {
      vi.advanceTimersByTime(everyMs / 50);
      // Each client responds at the last moment before its next ping is due.
      for (const socket of sockets)
        if (Date.now() - (socket.pinged.at(-1) ?? 0) >= everyMs - everyMs / 50)
          pings.recordRead(socket as unknown as WebSocket);
    }
    pings.stop();

    for (const { pinged, isEnded } of sockets) {
      expect(isEnded).toBe(false);
      expect(pinged.length).toBeGreaterThanOrEqual(5);
      for (const [i, at] of pinged.slice(1).entries())
        expect(at - (pinged[i] ?? 0)).toBeGreaterThanOrEqual(everyMs);
    }
  },
);

it("a client that ignores a ping is disconnected, and clients that have already disconnected do not delay the check", () => {
  const sockets = new Set(Array.from({ length: 3 }, () => new Socket()));
  const [departed, unresponsive] = [...sockets] as [Socket, Socket];
  const pings = startPings(sockets);
  vi.advanceTimersByTime(3_000);
  sockets.delete(departed);
  vi.advanceTimersByTime(2 * everyMs);
  pings.stop();

  expect(departed.pinged).toHaveLength(1);
  expect(unresponsive.pinged).toHaveLength(1);
  expect(unresponsive.isEnded).toBe(true);
});
