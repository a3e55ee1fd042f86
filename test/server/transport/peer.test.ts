import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { PeerConnection } from "../../../src/server/transport/connection.ts";
import { Peer } from "../../../src/server/transport/peer.ts";
import { incarnationOf } from "./net.ts";

/** One connection attempt by the peer under test. The test decides its outcome. */
interface Dial {
  readonly socket: EventEmitter;
  /** The connection that the peer's owner created once the socket connected. */
  connection: PeerConnection | undefined;
}

const member = `n2@${incarnationOf("n2")}`;
let dials: Dial[];
let addresses: string[];
let lost: string[];
let peer: Peer;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  dials = [];
  lost = [];
  addresses = [];
  peer = new Peer(
    "n2",
    { connectTimeoutMs: 1000, backoffMsMax: 250 },
    {
      connect: ({ host, port }) => {
        addresses.push(`${host}:${port}`);
        const dial: Dial = { socket: new FakeSocket(), connection: undefined };
        dials.push(dial);
        return dial.socket as Socket;
      },
      connected: (_peer, socket) => {
        const dial = dials.find((one) => one.socket === socket) as Dial;
        dial.connection = connection("out");
        return dial.connection;
      },
      lost: (id) => void lost.push(id),
      random: () => 1,
    },
  );
  peer.setAddresses(["h:1"]);
});

afterEach(() => {
  peer.stop();
  vi.useRealTimers();
});

class FakeSocket extends EventEmitter {
  destroy(error?: Error): void {
    if (error !== undefined) this.emit("error", error);
    this.emit("close");
  }
}

/** Creates a connection that is long established, unless `openedAtMs` is given. */
function connection(direction: "out" | "in", openedAtMs = performance.now() - 10_000): PeerConnection {
  const self: Partial<PeerConnection> = {
    direction,
    member,
    openedAtMs,
    lastFrameAtMs: openedAtMs,
    ping: () => 1,
    destroy: () => peer.closed(self as PeerConnection),
  };
  return self as PeerConnection;
}

const last = (): Dial => dials.at(-1) as Dial;
const fail = (dial: Dial, code: string): void => {
  dial.socket.emit("error", Object.assign(new Error(code), { code }));
  dial.socket.emit("close");
};
const establish = (dial: Dial): PeerConnection => {
  dial.socket.emit("connect");
  peer.opened(dial.connection as PeerConnection);
  return dial.connection as PeerConnection;
};

describe("detecting a peer's process exit", () => {
  it("reports the peer as lost if a connection attempt made after the disconnect is refused", () => {
    peer.dial();
    const first = establish(last());

    peer.closed(first);
    fail(last(), "ECONNREFUSED");

    expect(dials).toHaveLength(2);
    expect(lost).toEqual([member]);
  });

  it.each(["ECONNRESET", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "EMFILE", "ENOTFOUND", "EADDRNOTAVAIL"])(
    "ignores a connection attempt that failed with %s",
    (code) => {
      peer.dial();
      peer.closed(establish(last()));

      fail(last(), code);

      expect(lost).toEqual([]);
    },
  );

  it("ignores a connection attempt that timed out or closed during the handshake", () => {
    peer.dial();
    peer.closed(establish(last()));

    last().socket.emit("lookup");
    vi.advanceTimersByTime(1000);
    vi.advanceTimersByTime(250);
    last().socket.emit("connect");
    peer.closed(last().connection as PeerConnection);

    expect(dials).toHaveLength(3);
    expect(lost).toEqual([]);
  });

  it("ignores a refused connection attempt that began while an inbound connection was still open", () => {
    peer.dial();
    const out = establish(last());
    const inbound = connection("in");
    peer.opened(inbound);
    peer.closed(out);
    const begunBefore = last();
    peer.closed(inbound);
    fail(begunBefore, "ECONNREFUSED");
    const afterEarlyOne = [...lost];

    fail(last(), "ECONNREFUSED");

    expect(afterEarlyOne).toEqual([]);
    expect(last()).not.toBe(begunBefore);
    expect(lost).toEqual([member]);
  });

  it("ignores a refused connection attempt to an address where the member never responded", () => {
    peer.dial();
    peer.opened(connection("in"));
    fail(last(), "ECONNREFUSED");
    for (const one of peer.connections) peer.closed(one);
    fail(last(), "ECONNREFUSED");

    expect(lost).toEqual([]);
  });

  it("requires every address of a multi-address host name to refuse the connection", () => {
    const error = (...codes: string[]): AggregateError =>
      new AggregateError(codes.map((code) => Object.assign(new Error(code), { code })));
    peer.dial();
    peer.closed(establish(last()));
    last().socket.emit("error", error("ECONNREFUSED", "EHOSTUNREACH"));
    const afterMixed = [...lost];

    peer.dial();
    last().socket.emit("error", error("ECONNREFUSED", "ECONNREFUSED"));

    expect(afterMixed).toEqual([]);
    expect(lost).toEqual([member]);
  });
});

describe("a peer with several addresses", () => {
  it("is dialed at each address in turn, and afterwards at the address that responded", () => {
    peer.setAddresses(["h:1", "other:2"]);
    fail(last(), "ECONNREFUSED");
    vi.advanceTimersByTime(20);
    const first = establish(last());
    peer.closed(first);

    expect(addresses).toEqual(["h:1", "other:2", "other:2"]);
  });

  it("is probed and reported as lost based only on its last working address", () => {
    peer.setAddresses(["h:1", "other:2"]);
    fail(last(), "ECONNREFUSED");
    vi.advanceTimersByTime(20);
    peer.closed(establish(last()));
    fail(last(), "ETIMEDOUT");
    vi.advanceTimersByTime(250);
    fail(last(), "ECONNREFUSED");
    const elsewhere = [...lost];
    peer.probe();
    fail(last(), "ECONNREFUSED");

    expect(addresses.slice(-3)).toEqual(["other:2", "h:1", "other:2"]);
    expect(elsewhere).toEqual([]);
    expect(lost).toEqual([member]);
  });

  it("is no longer dialed once it has no address, but keeps its open connection", () => {
    peer.dial();
    establish(last());
    peer.setAddresses([]);
    expect(peer.isDialed).toBe(false);
    expect(peer.sender).toBeDefined();
    for (const one of peer.connections) peer.closed(one);
    vi.advanceTimersByTime(10_000);

    expect(dials).toHaveLength(1);
  });
});

describe("dialing a peer", () => {
  it("retries forever with exponential backoff, capped at backoffMsMax", () => {
    const pauses: number[] = [];
    peer.dial();
    for (let i = 0; i < 10; i++) {
      fail(last(), "ECONNREFUSED");
      const before = dials.length;
      let waited = 0;
      while (dials.length === before) {
        vi.advanceTimersByTime(1);
        waited += 1;
      }
      pauses.push(waited);
    }

    expect(pauses).toEqual([10, 20, 40, 80, 160, 250, 250, 250, 250, 250]);
  });

  it.each([
    { isRejected: true, backoffMs: 2000 },
    { isRejected: false, backoffMs: 250 },
  ])("backs off for $backoffMs ms after failed handshakes with isRejected $isRejected", (handshake) => {
    const failHandshake = () => {
      last().socket.emit("connect");
      peer.closed(Object.assign(last().connection as PeerConnection, { isRejected: handshake.isRejected }));
    };
    for (let i = 0; i < 10; i++) {
      failHandshake();
      vi.advanceTimersToNextTimer();
    }
    failHandshake();

    vi.advanceTimersByTime(handshake.backoffMs - 1);
    expect(dials).toHaveLength(11);
    vi.advanceTimersByTime(1);
    expect(dials).toHaveLength(12);

    failHandshake();
    peer.opened(connection("in"));
    expect(dials).toHaveLength(13);
  });

  it("is retried without backoff when a stable connection drops, the peer dials in, or a probe is requested", () => {
    peer.dial();
    peer.closed(establish(last()));
    expect(dials).toHaveLength(2);

    fail(last(), "ETIMEDOUT");
    peer.opened(connection("in"));
    expect(dials).toHaveLength(3);

    fail(last(), "ETIMEDOUT");
    peer.probe();
    expect(dials).toHaveLength(4);
  });

  it("backs off when connections drop right after they are established", () => {
    peer.dial();
    last().socket.emit("connect");
    const brief = connection("out", performance.now());
    peer.opened(brief);

    peer.closed(brief);

    expect(dials).toHaveLength(1);
    vi.advanceTimersByTime(10);
    expect(dials).toHaveLength(2);
  });

  it("makes one attempt at a time, and none while connected", () => {
    peer.dial();
    peer.dial();
    peer.probe();
    establish(last());
    peer.dial();
    peer.probe();

    expect(dials).toHaveLength(1);
  });

  it("stops when stop() is called", () => {
    peer.dial();
    fail(last(), "ECONNREFUSED");

    peer.stop();
    vi.advanceTimersByTime(10_000);
    peer.dial();

    expect(dials).toHaveLength(1);
  });
});

describe("a peer's connections", () => {
  it("give the time since the latest frame on any of them, even after they have closed", () => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(1_000);
    onTestFinished(() => clock.mockRestore());
    const both = [connection("in", 900), connection("out", 700)];
    expect(peer.status().lastContactMs).toBeUndefined();

    for (const one of both) peer.opened(one);
    expect(peer.status()).toMatchObject({ connected: true, lastContactMs: 100 });
    for (const one of both) peer.closed(one);

    expect(peer.status()).toMatchObject({ connected: false, lastContactMs: 100 });
  });

  it("replace older ones in the same direction, and update the client address and highest revision", () => {
    const outbound = establish(last());
    const inbound = [7, 5].map((revision) => ({
      ...connection("in"),
      hello: { revision, http: `h:${revision}` },
      destroy: vi.fn(),
    }));

    for (const one of inbound) peer.opened(one as unknown as PeerConnection);

    expect(inbound.map(({ destroy }) => destroy.mock.calls.length)).toEqual([1, 0]);
    expect([peer.sender, peer.http, peer.status().revision]).toEqual([outbound, "h:5", 7]);
  });

  it("are pinged by a probe, and closed by a reset even during the handshake", () => {
    const inbound = connection("in");
    peer.opened(inbound);
    last().socket.emit("connect");
    const calls = [vi.spyOn(inbound, "ping"), vi.spyOn(last().connection as PeerConnection, "destroy")];

    peer.probe();
    peer.reset();

    for (const call of calls) expect(call).toHaveBeenCalledOnce();
    expect(peer.connections).toEqual([]);
  });
});
