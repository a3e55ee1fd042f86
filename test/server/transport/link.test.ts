/** Tests paced links over a simulated network, in virtual time. */
import { Duplex } from "node:stream";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { encodeFrame } from "../../../src/core/codec/frame.ts";
import { type FrameKind, Link } from "../../../src/server/transport/link.ts";
import { defaultLimits } from "../../../src/server/transport/options.ts";
import { SendWindow } from "../../../src/server/transport/send-window.ts";

beforeEach(
  () =>
    void vi.useFakeTimers({
      toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
      now: 0,
    }),
);
afterEach(() => void vi.useRealTimers());

const kib = 1024;
const mib = 1024 * kib;

interface Network {
  bytesPerMs: number;
  delayMs?: number;
  /** The receiver reads only at multiples of this time, as a busy process does. */
  readonly readsEveryMs?: number;
  readonly isPaced?: boolean;
  /** Links that have the same object share their sender's uplink. */
  readonly uplink?: { busyUntilMs: number };
}

/** Like a kernel with large buffers, this accepts every write at once. Data arrives in TLS records. */
function socketTo(peer: () => Duplex, network: Network): Duplex {
  const { readsEveryMs = 1, uplink = { busyUntilMs: 0 } } = network;
  const arriving = new Map<number, Buffer[]>();
  return new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      for (let offset = 0; offset < chunk.length; offset += 16 * kib) {
        const record = chunk.subarray(offset, offset + 16 * kib);
        uplink.busyUntilMs = Math.max(uplink.busyUntilMs, Date.now()) + record.length / network.bytesPerMs;
        const atMs = Math.ceil((uplink.busyUntilMs + (network.delayMs ?? 1)) / readsEveryMs) * readsEveryMs;
        if (!arriving.has(atMs))
          setTimeout(() => peer().push(Buffer.concat(arriving.get(atMs) ?? [])), atMs - Date.now());
        arriving.set(atMs, [...(arriving.get(atMs) ?? []), record]);
      }
      done();
    },
  });
}

function connect(network: Network, limits = defaultLimits) {
  const near: Duplex = socketTo(() => far, network);
  const far: Duplex = socketTo(() => near, { ...network, readsEveryMs: 1, uplink: { busyUntilMs: 0 } });
  const received: { kind: FrameKind; body: Buffer; atMs: number }[] = [];
  const errors: (string | undefined)[] = [];
  const sender = new Link(near, limits, { frame() {}, closed() {} });
  const receiver = new Link(far, limits, {
    frame: (kind, body) => received.push({ kind, body: Buffer.from(body), atMs: Date.now() }),
    closed: (error) => errors.push(error),
  });
  for (const link of [sender, receiver]) {
    link.trust();
    if (network.isPaced !== false) link.pace();
  }
  return { sender, near, received, errors };
}

async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 5) {
    await new Promise((resolve) => process.nextTick(resolve));
    await vi.advanceTimersByTimeAsync(5);
  }
}

/** Sends a ping every 100 ms, and returns the longest time that one took. */
async function pingFor(ms: number, { sender, received }: ReturnType<typeof connect>): Promise<number> {
  const startMs = Date.now();
  for (let left = ms; left > 0; left -= 100) {
    sender.send("ping");
    await pass(100);
  }
  const pings = received.filter(({ kind, atMs }) => kind === "ping" && atMs > startMs);
  return Math.max(
    Date.now() - startMs - 100 * pings.length,
    ...pings.map(({ atMs }, i) => atMs - startMs - 100 * i),
  );
}

describe("on a link of 2 Mbit/s", () => {
  it.each([
    [true, 0, 300],
    [false, 4_000, Infinity],
  ])("with pacing %s, other frames wait behind a megabyte for %d to %d ms", async (isPaced, min, max) => {
    const link = connect({ bytesPerMs: 250, isPaced });
    link.sender.sendBulk("raft", Buffer.alloc(mib, 1));

    const slowestMs = await pingFor(5_000, link);

    expect(slowestMs).toBeGreaterThan(min);
    expect(slowestMs).toBeLessThan(max);
    expect(link.received.find(({ kind }) => kind === "raft")?.body.equals(Buffer.alloc(mib, 1))).toBe(true);
  });

  it.each([
    [1, 400],
    [2, 600],
    [4, 1_000],
  ])("the wait does not grow with time if %d links share it", async (count, msMax) => {
    const uplink = { busyUntilMs: 0 };
    const link = connect({ bytesPerMs: 250, uplink });
    const others = Array.from({ length: count - 1 }, () => connect({ bytesPerMs: 250, uplink }));
    for (const { sender } of [link, ...others])
      for (let i = 0; i < 7; i++) sender.sendBulk("raft", Buffer.alloc(mib));

    expect(await pingFor(25_000, link)).toBeLessThan(msMax);
  });

  it("nor if a second link that shares it is often empty", async () => {
    const uplink = { busyUntilMs: 0 };
    const [link, other] = [connect({ bytesPerMs: 250, uplink }), connect({ bytesPerMs: 250, uplink })];
    for (let i = 0; i < 7; i++) link.sender.sendBulk("raft", Buffer.alloc(mib));
    const timer = setInterval(() => other.sender.sendBulk("raft", Buffer.alloc(128 * kib)), 1_500);

    expect(await pingFor(40_000, link)).toBeLessThan(600);
    clearInterval(timer);
  });

  it("the window of an earlier burst on a faster link does not last", async () => {
    const network = { bytesPerMs: 100_000, delayMs: 10 };
    const link = connect(network);
    link.sender.sendBulk("raft", Buffer.alloc(4 * mib));
    await pass(500);
    await vi.advanceTimersByTimeAsync(120_000);
    network.bytesPerMs = 250;
    await pingFor(100, link);

    link.sender.sendBulk("raft", Buffer.alloc(mib));

    expect(await pingFor(2_000, link)).toBeLessThan(400);
  });

  it("proxied traffic and appends take turns, and each keeps its order", async () => {
    const { sender, received } = connect({ bytesPerMs: 250 });
    for (const size of [300 * kib, 1]) sender.sendBulk("clients", Buffer.alloc(size));
    for (const size of [40 * kib, 2]) sender.sendBulk("raft", Buffer.alloc(size));
    expect([sender.isBacklogged("clients"), sender.isBacklogged("raft")]).toEqual([true, false]);

    await pass(2_000);

    expect(received.map(({ body }) => body.length)).toEqual([40 * kib, 2, 300 * kib, 1]);
    expect(sender.isBacklogged("clients")).toBe(false);
  });

  it("the last frame follows the bulk frames that were still waiting", async () => {
    const { sender, received } = connect({ bytesPerMs: 250 });
    sender.sendBulk("clients", Buffer.alloc(64 * kib));

    void sender.finish("goodbye");
    await pass(400);

    expect(received.map(({ kind }) => kind)).toEqual(["clients", "goodbye"]);
  });
});

it.each<[string, Network]>([
  ["a round trip of 200 ms", { bytesPerMs: 100_000, delayMs: 100 }],
  ["a peer that reads only every 200 ms", { bytesPerMs: 100_000, readsEveryMs: 200 }],
])("a fast link with %s carries 8 MiB in a few round trips", async (_, network) => {
  const { sender, received } = connect(network);
  for (let i = 0; i < 64; i++) sender.sendBulk("raft", Buffer.alloc(128 * kib));

  await pass(13 * 200);

  expect(received).toHaveLength(64);
});

it("a fast link regains its rate after its delay has risen for good", async () => {
  const network = { bytesPerMs: 100_000, delayMs: 2 };
  const { sender, received } = connect(network);
  sender.sendBulk("raft", Buffer.alloc(8 * kib));
  await pass(100);
  network.delayMs = 100;

  for (let i = 0; i < 64; i++) sender.sendBulk("raft", Buffer.alloc(128 * kib));
  await pass(4_000);

  expect(received).toHaveLength(65);
});

it.each([
  ["grows if the rest is younger than a round trip, as at a busy sender", 290, 1],
  ["shrinks if the rest is late too, as on a slow link", 200, -1],
])("after a late acknowledgment on a long link, the window %s", (_, restAtMs, change) => {
  const window = new SendWindow();
  window.recordWrite(64 * kib, 0);
  window.recordAck(64 * kib, 100);
  window.recordWrite(32 * kib, 200);
  window.recordWrite(32 * kib, restAtMs);
  const before = window.bytes;

  window.recordAck(96 * kib, 380);

  expect(Math.sign(window.bytes - before)).toBe(change);
});

it.each<[string, readonly (readonly number[])[]]>([
  ["malformed acknowledgment", [[9, 1]]],
  ["malformed acknowledgment", [[9, 0x7f, 0, 0, 0, 0, 0, 0, 0]]],
  ["malformed fragment", [[8, 6, 0]]],
  ["unknown frame type 8", [[8, 8, 1, 0]]],
  ["fragmented frame is too large", Array(3).fill([8, 6, 0, ...Array(90).fill(0)])],
])("a paced link closes with %j", async (error, payloads) => {
  const { near, errors } = connect({ bytesPerMs: 250 }, { ...defaultLimits, frameBytesMax: 100 });

  for (const payload of payloads) near.write(encodeFrame([Uint8Array.from(payload)], crc32));
  await pass(20);

  expect(errors).toEqual([error]);
});
