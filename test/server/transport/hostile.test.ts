import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { encodeFrame, framePayloadBytesMax } from "../../../src/core/codec/frame.ts";
import { bootstrapDigest, type MemberAddress } from "../../../src/server/transport/bootstrap-decision.ts";
import { encodeHello } from "../../../src/server/transport/hello.ts";
import { testSeed } from "../../support/seed.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  freeAddresses,
  heartbeat,
  helloOf,
  isConnected,
  newIdentity,
  settle,
  startMember,
  type TestMember,
} from "./net.ts";

const three = ["n1", "n2", "n3"];
let members: MemberAddress[];
let n1: TestMember;
let n2: TestMember;
let rounds = 0;
const attackers: Socket[] = [];

beforeEach(async () => {
  members = await freeAddresses(three);
  const timing = { handshakeTimeoutMs: 400, aliveWithinMs: 300 };
  n1 = await startMember(bootstrappedIdentity("n1", three), members, { timing });
  n2 = await startMember(bootstrappedIdentity("n2", three), members, { timing });
  await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
});

afterEach(async () => {
  for (const socket of attackers.splice(0)) socket.destroy();
  await closeAll();
});

/** Checks that the original connection between the members still works. */
async function expectServing(): Promise<void> {
  rounds += 1;
  n2.transport.send(n1.id, heartbeat(rounds));
  await until(() => n1.received.length > 0);
  expect(n1.received.splice(0)).toEqual([{ from: n2.id, message: heartbeat(rounds) }]);
  expect(n1.lost).toEqual([]);
  expect(n1.refusals).toEqual([]);
}

interface Attacker {
  readonly socket: Socket;
  readonly got: Buffer[];
  isClosed: boolean;
}

async function attack(bytes?: Uint8Array): Promise<Attacker> {
  const { host, port } = members[0] as MemberAddress;
  const socket = connect({ host, port, allowHalfOpen: true });
  attackers.push(socket);
  const attacker: Attacker = { socket, got: [], isClosed: false };
  socket.on("error", () => undefined);
  socket.on("data", (chunk) => attacker.got.push(chunk));
  socket.on("end", () => {
    attacker.isClosed = true;
  });
  socket.on("close", () => {
    attacker.isClosed = true;
  });
  await new Promise((resolve) => socket.once("connect", resolve));
  if (bytes !== undefined) socket.write(bytes);
  return attacker;
}

const header = (length: number, crc = 0): Uint8Array => {
  const bytes = new Uint8Array(8);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, length);
  view.setUint32(4, crc);
  return bytes;
};
const frame = (kind: number, body: Uint8Array): Uint8Array => encodeFrame([Uint8Array.of(kind), body]);

/** A valid HELLO from n3, as sent by an attacker who knows the cluster. */
const helloOfN3 = (): Uint8Array => {
  const digest = bootstrapDigest({ clusterName: "test", members });
  return frame(1, encodeHello(helloOf(bootstrappedIdentity("n3", three), { digest })));
};

describe("invalid input on the peer port", () => {
  it.each<[string, () => Uint8Array]>([
    ["an HTTP request", () => Buffer.from("GET / HTTP/1.1\r\nHost: x\r\n\r\n")],
    ["zeros", () => new Uint8Array(64)],
    ["an oversized length", () => header(0xffffffff)],
    ["a frame one byte over the pre-handshake size limit", () => header(16 * 1024 + 1)],
    ["a wrong CRC", () => Uint8Array.from([...header(1, 1), 7])],
    ["an unknown frame type", () => frame(99, Uint8Array.of(1))],
    ["a malformed HELLO", () => frame(1, Uint8Array.of(0x90))],
    ["a Raft message before HELLO", () => frame(6, Uint8Array.of(0x92, 10, 1))],
    ["a ping before HELLO", () => frame(3, new Uint8Array(12))],
  ])("is logged and closes only its own connection: %s", async (_name, bytes) => {
    const attacker = await attack(bytes());

    await until(() => attacker.isClosed);

    expect(attacker.got).toEqual([]);
    expect(n1.notices.some((text) => text.startsWith("closed the connection to 127.0.0.1"))).toBe(true);
    await expectServing();
  });

  it.each<[string, () => Uint8Array]>([
    ["a second HELLO", helloOfN3],
    ["a malformed Raft message", () => frame(6, Uint8Array.of(0x92, 10, 0xc0))],
    ["a ping of the wrong size", () => frame(3, new Uint8Array(5))],
    ["a ping with an invalid step", () => frame(3, new Uint8Array(12).fill(255))],
    ["a pong of the wrong size", () => frame(4, new Uint8Array(0))],
    ["a malformed rejection", () => frame(2, new Uint8Array(3))],
    ["a frame over the size limit for members", () => header(framePayloadBytesMax + 1)],
  ])("is logged and closes only its own connection after a valid HELLO: %s", async (_name, bytes) => {
    const attacker = await attack(helloOfN3());
    await until(() => attacker.got.length > 0);

    attacker.socket.write(bytes());
    await until(() => attacker.isClosed);

    expect(n1.notices.some((text) => text.includes("closed the connection to n3"))).toBe(true);
    await expectServing();
  });

  it("does not stop the port when 50 connections each send 3,000 random bytes", async () => {
    const prng = createPrng(testSeed);
    const garbage = Array.from({ length: 50 }, () => Uint8Array.from({ length: 3000 }, () => prng.uint32()));

    const all = await Promise.all(garbage.map((bytes) => attack(bytes)));
    await until(() => all.every(({ isClosed }) => isClosed));

    await expectServing();
  });
});

describe("the peer port", () => {
  it("times out incomplete HELLOs and keeps serving members", async () => {
    const truncated = await attack(helloOfN3().subarray(0, 40));
    const silent = await attack();
    const slow = await attack();
    const bytes = helloOfN3();
    let sent = 0;
    const dripping = setInterval(() => slow.socket.write(bytes.subarray(sent, ++sent)), 20);

    await expectServing();
    await until(() => truncated.isClosed && silent.isClosed && slow.isClosed);
    clearInterval(dripping);

    expect(sent).toBeLessThan(bytes.length);
    await expectServing();
  });

  it("keeps serving members despite a half-closed connection", async () => {
    const attacker = await attack(helloOfN3());
    await until(() => attacker.got.length > 0);

    attacker.socket.end();
    await until(() => attacker.isClosed);

    await expectServing();
  });

  it("times out 200 silent connections without blocking a new member", async () => {
    const crowd: Attacker[] = [];
    for (let i = 0; i < 200; i++) crowd.push(await attack());

    const n3 = await startMember(bootstrappedIdentity("n3", three), members);
    await until(() => isConnected(n3, "n1") && isConnected(n1, "n3"));

    await expectServing();
    await until(() => crowd.every(({ isClosed }) => isClosed));
  });

  it("keeps only the newest 64 silent connections during a flood", async () => {
    await n1.transport.close();
    n2.lost.length = 0;
    n1 = await startMember(bootstrappedIdentity("n1", three), members, {
      bootId: "second",
      timing: { handshakeTimeoutMs: 1_000_000 },
    });
    const crowd: Attacker[] = [];
    for (let i = 0; i < 100; i++) crowd.push(await attack());

    await until(() => crowd.filter(({ isClosed }) => isClosed).length >= 36);
    await until(() => isConnected(n2, "n1"));

    expect(crowd.at(-1)?.isClosed).toBe(false);
    await expectServing();
  });

  it("logs a repeatedly rejected node only once", async () => {
    const wrong = (): Uint8Array => {
      return frame(
        1,
        encodeHello(helloOf(newIdentity("n3", "e"), { digest: "0".repeat(64), bootId: "x", step: 0 })),
      );
    };

    for (let i = 0; i < 20; i++) {
      const attacker = await attack(wrong());
      await until(() => attacker.isClosed);
      expect(Buffer.concat(attacker.got).includes("reinitialised")).toBe(true);
    }

    expect(n1.notices.filter((text) => text.startsWith("rejected n3"))).toHaveLength(1);
    await expectServing();
  });

  it("keeps serving members while a peer floods it with pings and never reads", async () => {
    const attacker = await attack(helloOfN3());
    await until(() => attacker.got.length > 0);
    attacker.socket.pause();
    const pings = Buffer.concat(Array.from({ length: 20_000 }, () => frame(3, new Uint8Array(12))));

    for (let i = 0; i < 20; i++) attacker.socket.write(pings);
    await settle();

    await expectServing();
  });
});
