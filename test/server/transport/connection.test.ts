/** The protocol of one peer connection, over an in-memory stream whose other end the test plays. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { encodeMessage } from "../../../src/core/codec/message.ts";
import {
  type ConnectionOwner,
  encodePing,
  PeerConnection,
} from "../../../src/server/transport/connection.ts";
import { encodeHello } from "../../../src/server/transport/hello.ts";
import { type FrameKind, Link } from "../../../src/server/transport/link.ts";
import { defaultLimits } from "../../../src/server/transport/options.ts";
import { createRejection, encodeRejection } from "../../../src/server/transport/rejection.ts";
import { bootstrappedIdentity, heartbeat, helloOf, newIdentity } from "./net.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

const helloFrom = (name: string) => helloOf(bootstrappedIdentity(name, ["n1", "n2", "n3"]));
const hello = Uint8Array.from(encodeHello(helloFrom("n2")));
const rejection = Uint8Array.from(encodeRejection(createRejection("protocol", "no")));
const raft = Uint8Array.from(encodeMessage(heartbeat(1)));

/** The total would include the timers that an earlier test file's code sets while a test awaits. */
function timersAddedBy(action: () => void): number {
  const before = vi.getTimerCount();
  action();
  return vi.getTimerCount() - before;
}

function streamTo(other: () => Duplex): Duplex {
  return new Duplex({
    read() {},
    write(chunk, _encoding, done) {
      other().push(chunk);
      done();
    },
  });
}

function start(direction: "in" | "out", isSecure = false) {
  const socket: Duplex = streamTo(() => far);
  const far: Duplex = streamTo(() => socket);
  const owner = {
    hello: () => helloFrom("n1"),
    step: () => 1,
    admit: vi.fn<ConnectionOwner["admit"]>((_hello, done) => done({ kind: "accept" })),
    recordStep: vi.fn(),
    opened: vi.fn(),
    closed: vi.fn(),
    rejectedBy: vi.fn(),
    rejecting: vi.fn(),
    message: vi.fn(),
    clients: vi.fn(),
    goodbye: vi.fn(),
  };
  const target = direction === "out" ? "n2" : undefined;
  const options = { target, handshakeTimeoutMs: 1_000, isSecure, limits: defaultLimits };
  const connection = new PeerConnection(socket as Socket, options, owner);
  const frames: FrameKind[] = [];
  const link = new Link(far, defaultLimits, { frame: (kind) => frames.push(kind), closed() {} });
  /** Delivers a frame. It takes one turn to be written, and so does the reply. */
  const receive = async (kind: FrameKind, body?: Uint8Array): Promise<void> => {
    link.send(kind, body);
    await turn();
    await turn();
  };
  const errors = () => owner.closed.mock.calls.map(([, error]) => error);
  return { connection, socket, owner, frames, receive, errors };
}

describe("a connection during its handshake", () => {
  it.each<[FrameKind, Uint8Array | undefined, string | undefined]>([
    ["ping", encodePing(1, 1), "ping before HELLO"],
    ["raft", raft, "unexpected Raft message"],
    ["clients", undefined, "unexpected client traffic"],
    ["refused", rejection, "unexpected rejection frame"],
    ["goodbye", undefined, undefined],
  ])("closes on an inbound %s frame, and delivers nothing", async (kind, body, error) => {
    const { owner, receive, errors } = start("in");

    await receive(kind, body);

    expect(errors()).toEqual([error]);
    for (const call of [owner.message, owner.clients, owner.rejectedBy, owner.goodbye])
      expect(call).not.toHaveBeenCalled();
  });

  it.each([rejection, Uint8Array.of(1)])(
    "closes on a rejection, and reports a well-formed one (%#)",
    async (body) => {
      const { connection, owner, receive, errors } = start("out");

      await receive("refused", body);

      expect(errors()).toHaveLength(1);
      expect(connection.isRejected).toBe(true);
      expect(owner.rejectedBy).toHaveBeenCalledTimes(body === rejection ? 1 : 0);
    },
  );

  it("is not rejected if it merely closes", async () => {
    const { connection, socket, errors } = start("out");

    socket.destroy();
    await turn();

    expect([errors(), connection.isRejected]).toEqual([[undefined], false]);
  });

  it("rejects a peer with no protocol version in common", async () => {
    const { connection, owner, frames, receive } = start("in");

    await receive("hello", encodeHello({ ...helloFrom("n2"), protocolMin: 98, protocolMax: 99 }));

    expect([frames, owner.rejecting.mock.lastCall?.[1].code]).toEqual([["refused"], "protocol"]);
    expect(connection.isRejected).toBe(true);
    expect(owner.admit).not.toHaveBeenCalled();
  });

  it("closes if a node that is in no cluster lists members", async () => {
    const { receive, errors } = start("in");

    await receive("hello", encodeHello(helloOf(newIdentity("n2"), { known: { index: 1, members: [] } })));

    expect(errors()).toEqual([expect.stringContaining("must not list members")]);
  });

  it("answers pings while its admission is pending, and ignores a verdict after the timeout", async () => {
    const { connection, owner, frames, receive } = start("in");
    owner.admit.mockImplementation(() => undefined);
    await receive("hello", hello);
    expect(connection.send(heartbeat(1))).toBe(false);
    await receive("ping", encodePing(1, 1));

    vi.advanceTimersByTime(1_000);
    owner.admit.mock.lastCall?.[1]({ kind: "accept" });

    expect(frames).toEqual(["pong"]);
    for (const call of [owner.recordStep, owner.opened]) expect(call).not.toHaveBeenCalled();
  });

  it.each([
    [{ kind: "refused", why: "it expired" }, "it expired"],
    [
      { kind: "member", name: "n3", certificate: {} as never, expiresAt: new Date(0) },
      "it presented the certificate of n3",
    ],
  ] as const)("sends nothing to a peer with the wrong certificate (%#)", async (verification, error) => {
    const { connection, frames, errors } = start("out", true);
    await turn();

    const addedTimers = timersAddedBy(() => connection.prove(verification));
    await turn();

    expect([frames, errors(), addedTimers]).toEqual([[], [error], -1]);
  });
});

describe("an open connection", () => {
  async function open() {
    const started = start("out");
    await started.receive("hello", hello);
    return started;
  }

  it.each<[string, FrameKind, Uint8Array]>([
    ["second HELLO", "hello", hello],
    ["unexpected rejection frame", "refused", rejection],
    ["malformed ping", "ping", new Uint8Array(13)],
    ["malformed ping", "ping", encodePing(1, 0.5)],
    ["malformed ping", "ping", encodePing(1, -1)],
    ["malformed pong", "pong", new Uint8Array(5)],
  ])("closes on a protocol error: %s (%#)", async (error, kind, body) => {
    const { receive, errors } = await open();

    await receive(kind, body);

    expect(errors()).toEqual([error]);
  });

  it("outlives the handshake timeout, and counts silence from the last frame", async () => {
    const { connection, owner, frames, receive } = await open();
    vi.advanceTimersByTime(1_000);
    expect([connection.countSilence(), connection.countSilence()]).toEqual([1, 2]);
    const beforeMs = performance.now();

    await receive("ping", encodePing(1, 0));

    expect([connection.countSilence(), frames]).toEqual([1, ["hello", "ping", "pong"]]);
    expect(connection.lastFrameAtMs).toBeGreaterThanOrEqual(beforeMs);
    expect(owner.recordStep.mock.lastCall?.[1]).toBe(0);
  });

  it("settles each liveness probe once: on its pong, its timeout or the close", async () => {
    const { connection, receive } = await open();
    const results: string[] = [];
    const probe = (name: string, ms: number) =>
      connection.probeLiveness(ms, (alive) => results.push(`${name} ${alive}`));
    probe("late", 10);
    probe("answered", 500);
    probe("cut", 500);

    // The handshake used the first nonce.
    await receive("pong", Uint8Array.of(0, 0, 0, 3));
    vi.advanceTimersByTime(10);
    const addedTimers = [() => connection.destroy(), () => probe("closed", 500)].map(timersAddedBy);

    expect(results).toEqual(["answered true", "late false", "cut false", "closed false"]);
    expect(addedTimers).toEqual([-1, 0]);
  });

  it.each(["end", "error", "close"])(
    "closes once on its socket's %s, and can no longer send",
    async (event) => {
      const { connection, socket, errors } = await open();

      socket.emit(event);
      expect([connection.canSend, socket.destroyed]).toEqual([false, true]);
      connection.destroy();

      expect(errors()).toEqual([undefined]);
    },
  );

  it("sends its queue before a goodbye, and does not wait forever for the peer to close", async () => {
    const { connection, frames, errors } = await open();
    connection.send(heartbeat(1));

    const closing = connection.sendGoodbye();
    expect(errors()).toEqual([undefined]);
    await turn();
    vi.runAllTimers();
    await closing;

    expect([frames.slice(2), errors()]).toEqual([["raft", "goodbye"], [undefined]]);
  });
});
