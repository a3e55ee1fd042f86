import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { afterEach, describe, expect, it, vi } from "vitest";
import { encodeFrame, FrameDecoder } from "../../../src/core/codec/frame.ts";
import {
  bootstrapDigest,
  type ClusterEnrollment,
  type MemberAddress,
} from "../../../src/server/transport/bootstrap-decision.ts";
import type { TransportMembers } from "../../../src/server/transport/contract.ts";
import { encodeHello, type Hello } from "../../../src/server/transport/hello.ts";
import { Link } from "../../../src/server/transport/link.ts";
import { createTcpTransport, ListenError } from "../../../src/server/transport/tcp-transport.ts";
import { delayLookup, restoreLookup } from "../../support/slow-dns.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  clusterIdA,
  freeAddresses,
  heartbeat,
  helloOf,
  incarnationOf,
  isConnected,
  joinedIdentity,
  joiningIdentity,
  listenOn,
  newIdentity,
  rosterOf,
  settle,
  startMember,
  type TestMember,
} from "./net.ts";

afterEach(async () => {
  restoreLookup();
  await closeAll();
});

const names = ["n1", "n2"];
const founded = (name: string) => bootstrappedIdentity(name, names);

describe("peer messages", () => {
  it("arrive in order, attributed to the authenticated sender", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));

    for (let round = 0; round < 500; round++) n1.transport.send(n2.id, heartbeat(round));
    n2.transport.send(n1.id, heartbeat(7));
    await until(() => n2.received.length === 500 && n1.received.length === 1);

    expect(n2.received.map(({ message }) => message)).toEqual(
      Array.from({ length: 500 }, (_, round) => heartbeat(round)),
    );
    expect(new Set(n2.received.map(({ from }) => from))).toEqual(new Set([n1.id]));
    expect(n1.received).toEqual([{ from: n2.id, message: heartbeat(7) }]);
  });

  it.each([
    ["far larger than the pre-handshake frame limit", 300_000],
    // In early releases, a Redis script could write an entry of this size.
    ["as large as the largest entry that early releases could write", 41_000_000],
  ])("may be %s", async (_, bytes) => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2"));
    const entry = {
      index: 1,
      term: 1,
      time: 0,
      kind: "command",
      chain: 0,
      data: new Uint8Array(bytes),
    } as const;

    n1.transport.send(n2.id, {
      kind: "append",
      term: 1,
      prevLogIndex: 0,
      prevLogTerm: 0,
      prevLogChain: 0,
      entries: [entry],
      leaderCommit: 0,
      echo: { round: 0, sentTick: 0 },
    });
    await until(() => n2.received.length > 0);

    const [received] = n2.received;
    expect(received?.message.kind === "append" && received.message.entries[0]?.data.length).toBe(bytes);
  });

  it("to another incarnation, an unknown member or the sender itself are dropped", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2"));

    n1.transport.send(`n2@${incarnationOf("n2", "b")}`, heartbeat(1));
    n1.transport.send("n9@0", heartbeat(2));
    n1.transport.send(n1.id, heartbeat(3));
    n1.transport.send(n2.id, heartbeat(4));
    await until(() => n2.received.length > 0);

    expect(n2.received).toEqual([{ from: n1.id, message: heartbeat(4) }]);
    expect(n1.received).toEqual([]);
  });

  it("reach a member whose DNS lookup takes longer than the connect timeout", async () => {
    const members = await freeAddresses(names);
    const named = members.map((one) => (one.id === "n2" ? { ...one, host: "late.example" } : one));
    delayLookup("late.example", () => settle(100));
    const n1 = await startMember(founded("n1"), named, { timing: { connectTimeoutMs: 20 } });
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2"));

    n1.transport.send(n2.id, heartbeat(1));
    await until(() => n2.received.length === 1);
  });

  it("resume after a member restarts", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const before = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2"));
    await before.transport.close();
    await until(() => !isConnected(n1, "n2"));

    const n2 = await startMember(founded("n2"), members, { bootId: "second", step: () => 2 });
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
    n1.transport.send(n2.id, heartbeat(1));
    n2.transport.send(n1.id, heartbeat(2));
    await until(() => n2.received.length === 1 && n1.received.length === 1);

    expect(n1.refusals).toEqual([]);
    expect(n2.refusals).toEqual([]);
  });

  it("are batched into one write per event loop turn, and the newest are dropped when the queue is full", async () => {
    const writes: Buffer[] = [];
    let finishWrite: (() => void) | undefined;
    const socket = new Duplex({
      writableHighWaterMark: 1,
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        writes.push(chunk);
        finishWrite = done;
      },
    });
    const limits = { frameBytesMax: 1000, queueBytesMax: 1000, queueFramesMax: 5 };
    const link = new Link(socket, limits, { frame: () => undefined, closed: () => undefined });
    const body = (value: number): Uint8Array => new Uint8Array(10).fill(value);

    const first = [1, 2, 3].map((value) => link.send("raft", body(value)));
    await until(() => writes.length === 1);
    const second = [4, 5, 6, 7, 8, 9, 10].map((value) => link.send("raft", body(value)));
    const tooLarge = [link.send("raft", new Uint8Array(1000))];
    await settle(20);
    const whileBlocked = writes.length;
    finishWrite?.();
    await until(() => writes.length === 2);

    expect(first).toEqual([true, true, true]);
    expect(second).toEqual([true, true, true, true, true, false, false]);
    expect(tooLarge).toEqual([false]);
    expect(whileBlocked).toBe(1);
    const sent = writes.map((bytes) => new FrameDecoder(1000).push(bytes));
    expect(sent.map((frames) => frames.map((frame) => frame[1]))).toEqual([
      [1, 2, 3],
      [4, 5, 6, 7, 8],
    ]);
  });

  it("to a member that does not read are dropped at the queue's byte limit", () => {
    const socket = new Duplex({ read: () => undefined, write: () => undefined });
    const limits = { frameBytesMax: 1000, queueBytesMax: 100, queueFramesMax: 1000 };
    const link = new Link(socket, limits, { frame: () => undefined, closed: () => undefined });

    const sent = Array.from({ length: 20 }, () => link.send("raft", new Uint8Array(10)));

    expect(sent.filter((accepted) => accepted).length).toBeLessThanOrEqual(10);
    expect(sent[0]).toBe(true);
  });
});

describe("the peer listener", () => {
  it("fails with an error that names the port if the port is in use", async () => {
    const members = await freeAddresses(names);
    const squatter = await listenOn((members[0] as MemberAddress).port);

    const starting = startMember(founded("n1"), members);

    await expect(starting).rejects.toThrow(ListenError);
    await expect(starting).rejects.toThrow(
      `127.0.0.1:${members[0]?.port}: the port is in use by another process`,
    );
    squatter.close();
  });

  it("binds to an ephemeral port for port 0 and reports it", async () => {
    const [n1] = await freeAddresses(["n1"]);
    const transport = await createTcpTransport({
      clusterName: "test",
      name: "n1",
      members: [n1 as MemberAddress],
      listen: { host: "127.0.0.1", port: 0 },
      http: "127.0.0.1:2",
      identity: newIdentity("n1"),
      leaseMs: 0,
      bootId: "b",
      step: () => 0,
      knowsLeader: () => false,
      versions: { known: 14, current: () => 1 },
      revision: () => 0,
      random: () => 0,
      events: {
        message: () => undefined,
        leaderLost: () => undefined,
        refused: () => undefined,
        notice: () => undefined,
      },
    });

    expect(transport.port).toBeGreaterThan(0);
    await Promise.all([transport.close(), transport.close()]);
  });
});

describe("forwarded client messages", () => {
  it("arrive in order even when large, and both sides are notified when the connection closes", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    expect(n1.transport.sendProxied("n2@" + incarnationOf("n2"), "nobody hears it")).toBe(false);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
    const messages = ["first", "ü".repeat(300_000), "last"];

    expect(n1.transport.isConnected(n2.id)).toBe(true);
    // A paced link accepts no further message while one waits for its window.
    for (const text of messages) await until(() => n1.transport.sendProxied(n2.id, text));
    await until(() => n2.ofClients.length === 3);
    await n2.transport.close();

    await until(() => n1.cut.includes(n2.id) && n2.cut.includes(n1.id));
    expect(n2.ofClients).toEqual(messages);
    expect(n1.transport.isConnected(n2.id)).toBe(false);
  });
});

it("forwarded client messages cannot crowd Raft messages out of the send queue", async () => {
  const members = await freeAddresses(names);
  const n1 = await startMember(founded("n1"), members);
  const n2 = await startMember(founded("n2"), members);
  await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));

  const isSent = [1, 2].map(() => n1.transport.sendProxied(n2.id, "x".repeat(5_000_000)));
  n1.transport.send(n2.id, heartbeat(1));
  await until(() => n2.received.length === 1 && n2.ofClients.length > 0);

  expect([isSent, n2.ofClients.length]).toEqual([[true, false], 1]);
  expect(n1.transport.sendProxied(n2.id, "again")).toBe(true);
});

describe("a leader is reported as lost", () => {
  it("when its connections close and the next connection attempt is refused", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const dead = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2") && dead.hasResponded);

    dead.kill();
    await until(() => n1.lost.length > 0);

    expect(n1.lost[0]).toBe(dead.member);
  });

  it("when it sends a goodbye frame, even though it is still listening", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const polite = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2"));

    polite.sockets.at(-1)?.write(encodeFrame([Uint8Array.of(5)]));
    await until(() => n1.lost.length > 0);

    expect(n1.lost).toEqual([polite.member]);
    polite.kill();
  });

  it("when its transport is closed", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));

    await n2.transport.close();
    await until(() => n1.lost.length > 0);

    expect(n1.lost[0]).toBe(n2.id);
    expect(n2.lost).toEqual([]);
  });

  it("when its incarnation reconnects with another boot ID", async () => {
    const members = await freeAddresses(names);
    const timing = { aliveWithinMs: 50, silentTicksMax: 1_000_000 };
    const n1 = await startMember(founded("n1"), members, { timing });
    const silent = await startFakeMember(members, "n2", { respondsToPings: false });
    await until(() => isConnected(n1, "n2"));

    const [address] = members;
    const second = await dialAs(members, "n2", "n1", { bootId: "second" }, address as MemberAddress);
    await until(() => n1.lost.length > 0);
    await until(() => silent.sockets.some(({ readableEnded }) => readableEnded));

    expect(n1.lost[0]).toBe(silent.member);
    expect(n1.notices.join()).not.toContain("duplicate");
    second.destroy();
    silent.kill();
  });

  it("each time a probe's connection attempt is refused", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members, { timing: { backoffMsMax: 1_000_000 } });
    const dead = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2") && dead.hasResponded);
    dead.kill();
    await until(() => n1.lost.length > 0);
    const before = n1.lost.length;

    n1.transport.probe(dead.member);
    await until(() => n1.lost.length > before);

    expect(n1.lost.at(-1)).toBe(dead.member);
  });
});

describe("a leader is not reported as lost", () => {
  it("when its connections are reset while it is still listening", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const alive = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2") && alive.hasResponded);

    for (let times = 0; times < 5; times++) {
      const count = alive.sockets.length;
      for (const socket of alive.sockets) socket.resetAndDestroy();
      await until(() => alive.sockets.length > count && isConnected(n1, "n2"));
    }

    expect(n1.lost).toEqual([]);
    alive.kill();
  });

  it("when it accepts and immediately closes connections, as if out of file descriptors", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const starved = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2") && starved.hasResponded);

    starved.mode = "end";
    for (const socket of starved.sockets) socket.destroy();
    await until(() => starved.ended > 5);
    n1.transport.probe(starved.member);
    await until(() => starved.ended > 8);

    expect(n1.lost).toEqual([]);
    starved.kill();
  });

  it("when a connection attempt is refused while its inbound connection is still open", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const unreachable = await startFakeMember(members, "n2");
    await until(() => isConnected(n1, "n2"));
    const inbound = await dialAs(members, "n2", "n1", {}, members[0] as MemberAddress);
    await until(() => unreachable.hasResponded);

    unreachable.kill();
    await until(() => !isConnected(n1, "n2"));
    await settle();
    const whileOpen = [...n1.lost];
    inbound.destroy();
    await until(() => n1.lost.length > 0);

    expect(whileOpen).toEqual([]);
    expect(n1.lost[0]).toBe(unreachable.member);
  });

  it("when it responds to a probe, or was never connected", async () => {
    const members = await freeAddresses(["n1", "n2", "n3"]);
    const identity = (name: string) => bootstrappedIdentity(name, ["n1", "n2", "n3"]);
    const n1 = await startMember(identity("n1"), members);
    const n2 = await startMember(identity("n2"), members);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));

    n1.transport.probe(n2.id);
    n1.transport.probe(`n3@${incarnationOf("n3")}`);
    n1.transport.probe("n9@0");
    await settle();

    expect(n1.lost).toEqual([]);
    expect(isConnected(n1, "n2")).toBe(true);
  });
});

describe("bootstrap over TCP", () => {
  it.each([
    ["may have existed", { isUnattended: true }, 300],
    ["was backed up", { format: 2, seed: "0".repeat(64), restoreWaitMs: 300 }, 0],
  ] as const)("waits for the leases of an earlier cluster that %s", async (_, origin, leaseMs) => {
    const members = await freeAddresses(names);
    const more = { leaseMs, timing: { tickMs: 20 } };
    const begunMs = performance.now();
    const [n1, n2] = await Promise.all(
      names.map((name) => startMember({ ...newIdentity(name), ...origin }, members, more)),
    );

    const founded = await Promise.all([n1, n2].map((node) => node?.transport.foundation()));

    expect(performance.now() - begunMs).toBeGreaterThan(300);
    expect(founded[0]).toEqual(founded[1]);
    expect(n1?.notices.join()).toContain("may consider their locks valid");
  });

  it("binds all members to the same cluster, and delivers messages only afterward", async () => {
    const three = ["n1", "n2", "n3"];
    const members = await freeAddresses(three);
    const nodes = await Promise.all(three.slice(0, 2).map((name) => startMember(newIdentity(name), members)));
    await until(() => nodes.every(({ notices }) => notices.some((text) => text.includes("waiting for"))));
    const [n1, n2] = nodes as [(typeof nodes)[0], (typeof nodes)[0]];
    await until(() => isConnected(n1, "n2"));
    n1.transport.send(n2.id, heartbeat(0));
    nodes.push(await startMember(newIdentity("n3"), members));

    const foundations = await Promise.all(nodes.map(({ transport }) => transport.foundation()));
    for (const [i, node] of nodes.entries()) {
      const { clusterId, roster } = foundations[i] as (typeof foundations)[0];
      node.transport.enterCluster({
        ...newIdentity(three[i] as string),
        state: "founded",
        clusterId,
        founders: roster,
        since: 0,
      });
    }
    await until(() => {
      for (const from of nodes) for (const to of nodes) from.transport.send(to.id, heartbeat(1));
      return nodes.every(({ received }) => new Set(received.map(({ from }) => from)).size === 2);
    });

    expect(foundations[0]?.roster).toEqual(rosterOf(three));
    expect(foundations[1]).toEqual(foundations[0]);
    expect(foundations[2]).toEqual(foundations[0]);
    expect(
      nodes.flatMap(({ received }) => received).every(({ message }) => message.kind === "heartbeat"),
    ).toBe(true);
    expect(n2.received.some(({ message }) => "echo" in message && message.echo.round === 0)).toBe(false);
    expect(nodes.flatMap(({ refusals }) => refusals)).toEqual([]);
    expect(nodes.flatMap(({ lost }) => lost)).toEqual([]);
  });

  it("is immediate for a single member", async () => {
    const members = await freeAddresses(["n1"]);
    const n1 = await startMember(newIdentity("n1"), members);

    const { roster, clusterId } = await n1.transport.foundation();

    expect(roster).toEqual(rosterOf(["n1"]));
    expect(clusterId).toMatch(/^[0-9a-f]{32}$/);
  });

  it("completes on a member that crashed before it learned the result", async () => {
    const members = await freeAddresses(names);
    await startMember(founded("n1"), members);
    const n2 = await startMember(newIdentity("n2"), members);

    expect(await n2.transport.foundation()).toEqual({
      clusterId: clusterIdA,
      roster: rosterOf(names),
      since: 0,
    });
    expect(n2.refusals).toEqual([]);
  });

  it("rejects a wiped member with exit code 78", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(newIdentity("n2", "f"), members);

    await until(() => n2.refusals.length > 0);

    expect(n2.refusals[0]).toMatchObject({ code: "reinitialised", exitCode: 78 });
    expect(n2.refusals[0]?.text).toContain("holdfast server --config FILE --id n2 --data DIR");
    expect(n1.refusals).toEqual([]);
  });
});

describe("membership changes over TCP", () => {
  const all = ["n1", "n2", "n4"];
  const ids = {
    n1: `n1@${incarnationOf("n1")}`,
    n2: `n2@${incarnationOf("n2")}`,
    n4: `n4@${incarnationOf("n4", "b")}`,
  };
  const membersAt = (index: number, ...members: string[]): TransportMembers => ({
    members: members.map((id) => ({ id, addresses: [] })),
    committed: { index, ids: members },
  });
  const joined = (
    member: TestMember,
    { clusterId, roster: initialMembers, since }: ClusterEnrollment,
  ): void =>
    member.transport.enterCluster({
      ...joiningIdentity("n4"),
      state: "joined",
      clusterId,
      founders: initialMembers,
      since,
    });

  it("a waiting joiner is listed, and becomes a connected member once added", async () => {
    const members = await freeAddresses(all);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    const n4 = await startMember(joiningIdentity("n4"), members);
    await until(() => n1.transport.joiners().length === 1 && n2.transport.joiners().length === 1);
    const waiting = n1.transport.joiners();
    n1.transport.send(ids.n4, heartbeat(0));
    const before = await Promise.race([n4.transport.foundation(), settle().then(() => "waits")]);

    for (const { transport } of [n1, n2]) transport.setMembers(membersAt(7, ids.n1, ids.n2, ids.n4));
    const foundation = await n4.transport.foundation();
    joined(n4, foundation);
    await until(() => {
      n1.transport.send(ids.n4, heartbeat(1));
      n4.transport.send(ids.n2, heartbeat(2));
      return n4.received.length > 0 && n2.received.length > 0;
    });

    expect(waiting).toEqual([{ member: ids.n4, peer: `127.0.0.1:${members[2]?.port}`, http: "127.0.0.1:2" }]);
    expect(before).toBe("waits");
    expect(n4.notices.some((text) => text.includes("holdfast cluster add n4"))).toBe(true);
    expect(foundation).toEqual({ clusterId: clusterIdA, roster: rosterOf(names), since: 7 });
    expect(n4.received[0]).toEqual({ from: ids.n1, message: heartbeat(1) });
    expect(n1.transport.joiners()).toEqual([]);
    expect([n1, n2, n4].flatMap(({ refusals }) => refusals)).toEqual([]);
  });

  it("a waiting joiner is rejected as too old when the cluster version rises", async () => {
    const members = await freeAddresses(all);
    let version = 14;
    const n1 = await startMember(founded("n1"), members, { versions: { known: 15, current: () => version } });
    const n4 = await startMember(joiningIdentity("n4"), members);
    await until(() => n1.transport.joiners().length === 1);

    version = 15;
    await until(() => n4.refusals.length > 0);

    expect(n4.refusals).toMatchObject([{ code: "outgrown", exitCode: 78 }]);
    expect(n4.refusals[0]?.text).toContain(
      "runs lock machine version 15, but the build of n4 supports only up to 14",
    );
    expect(n1.transport.joiners()).toEqual([]);
  });

  it("a joiner discovers members that its cluster file omits, and registers with them too", async () => {
    const members = await freeAddresses(all);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    const known = members.filter(({ id }) => id !== "n2");
    await startMember(joiningIdentity("n4"), known);

    await until(() => n2.transport.joiners().length === 1);

    expect(n1.transport.joiners()).toEqual(n2.transport.joiners());
  });

  it("a joiner is dialed at its advertised address, even if it restarted right after being added", async () => {
    const members = await freeAddresses(all);
    const n1 = await startMember(
      founded("n1"),
      members.filter(({ id }) => id !== "n4"),
    );
    const n4 = await startMember(joiningIdentity("n4"), members);
    await until(() => n1.transport.joiners().length === 1);
    n1.transport.setMembers(membersAt(7, ids.n1, ids.n2, ids.n4));
    const { clusterId, roster: initialMembers, since } = await n4.transport.foundation();
    await n4.transport.close();

    const identity = {
      ...joiningIdentity("n4"),
      state: "joined",
      clusterId,
      founders: initialMembers,
      since,
    } as const;
    await startMember(identity, members, { bootId: "second" });

    await until(() => isConnected(n1, "n4"));
  });

  it("a replacement node at the old member's address receives none of that member's messages and is not rejected as a duplicate", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const wiped = `n2@${incarnationOf("n2", "b")}`;
    const n2 = await startMember(joiningIdentity("n2"), members);
    await until(() => n1.transport.joiners().length === 1);

    n1.transport.setMembers(membersAt(4, ids.n1, ids.n2, wiped));
    const { clusterId, roster, since } = await n2.transport.foundation();
    n2.transport.enterCluster({
      ...joiningIdentity("n2"),
      state: "joined",
      clusterId,
      founders: roster,
      since,
    });
    await until(() => {
      n1.transport.send(wiped, heartbeat(1));
      return n2.received.length > 0;
    });
    n1.transport.send(ids.n2, heartbeat(2));
    await settle();

    expect(n2.received.map(({ message }) => "echo" in message && message.echo.round)).not.toContain(2);
    expect(n2.refusals).toEqual([]);
    expect(n1.transport.peers().map(({ member, connected }) => [member, connected])).toEqual([
      [ids.n2, false],
      [wiped, true],
    ]);
  });

  it("another incarnation at a member's address is logged, except for a possible replacement", async () => {
    const members = await freeAddresses(names);
    let refused = 0;
    const n2 = await startMember(joinedIdentity("n2", names, 4), members, {
      events: {
        message: () => undefined,
        leaderLost: () => undefined,
        refused: () => undefined,
        notice: (_level, text) => void (refused += Number(text.includes("different data directory"))),
      },
    });
    const n1 = await startMember(founded("n1"), members);
    await until(() => refused > 0);
    await settle();
    const beforeConfiguration = [...n1.notices];
    n1.transport.setMembers(membersAt(0, ids.n1, ids.n2, n2.id));
    await settle();
    const whileReplaced = [...n1.notices];

    n1.transport.setMembers(membersAt(0, ids.n1, ids.n2));
    await until(() => n1.notices.length > 0);

    expect([beforeConfiguration, whileReplaced]).toEqual([[], []]);
    expect(n1.notices[0]).toContain("rejected this node (other-incarnation)");
  });

  it("a member that was removed while down is rejected with exit code 72 and is not dialed", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    n1.transport.setMembers(membersAt(9, ids.n1));
    const n2 = await startMember(founded("n2"), members);

    await until(() => n2.refusals.length > 0);

    expect(n2.refusals).toMatchObject([{ code: "removed", exitCode: 72 }]);
    expect(n2.refusals[0]?.text).toContain("holdfast init --join");
    expect(n1.transport.peers()).toEqual([]);
    expect(n1.refusals).toEqual([]);
  });

  it("a member with no configured address is dialed at the address that it advertises", async () => {
    const members = await freeAddresses(names);
    const [n1At, n2At] = members as [MemberAddress, MemberAddress];
    const n1 = await startMember(founded("n1"), [n1At]);
    const n2 = await startFakeMember(members, "n2");
    const calling = await dialAs(members, "n2", "n1", { peer: `127.0.0.1:${n2At.port}` }, n1At);
    await until(() => isConnected(n1, "n2") && n2.hasResponded);
    n1.transport.setMembers(membersAt(8, ids.n1, ids.n2));

    // Drop n1's outbound connection. The inbound one stays open.
    const dials = n2.sockets.length;
    n2.sockets.at(-1)?.destroy();
    await until(() => n2.sockets.length > dials && isConnected(n1, "n2"));

    expect(calling.destroyed).toBe(false);
    n2.kill();
    calling.destroy();
  });

  it("an older configuration does not override a committed removal", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    n1.transport.setMembers(membersAt(9, ids.n1));
    n1.transport.setMembers(membersAt(8, ids.n1, ids.n2));
    n1.transport.setMembers({ ...membersAt(8, ids.n1, ids.n2), committed: undefined });
    const n2 = await startMember(founded("n2"), members);

    await until(() => n2.refusals.length > 0);

    expect(n2.refusals).toMatchObject([{ code: "removed" }]);
  });

  it("a configuration that may be uncommitted adds members to dial, but does not remove any", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(joinedIdentity("n1", ["n0"], 4), members);
    const n2 = await startMember(joinedIdentity("n2", ["n0"], 4), members);
    const both = [`n1@${incarnationOf("n1", "b")}`, `n2@${incarnationOf("n2", "b")}`];
    n1.transport.setMembers({ ...membersAt(0, ...both), committed: undefined });
    n2.transport.setMembers({ ...membersAt(0, ...both), committed: undefined });

    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
  });

  it("a member that has moved is dialed at its address in the configuration", async () => {
    const [n1At, n2At, spare] = await freeAddresses(["n1", "n2", "spare"]);
    const moved = [n1At, { ...(spare as MemberAddress), id: "n2" }] as MemberAddress[];
    const n1 = await startMember(founded("n1"), [n1At, n2At] as MemberAddress[]);
    const n2 = await startMember(founded("n2"), moved);
    await until(() => isConnected(n2, "n1"));
    const address = `127.0.0.1:${spare?.port}`;
    const { committed } = membersAt(3, ids.n1, ids.n2);
    n1.transport.setMembers({ members: [{ id: ids.n2, addresses: [address] }], committed });

    await until(() => isConnected(n1, "n2"));
    n1.transport.send(ids.n2, heartbeat(5));
    await until(() => n2.received.length > 0);

    expect(n2.received).toEqual([{ from: ids.n1, message: heartbeat(5) }]);
  });
});

describe("a rejection by peers", () => {
  it("makes a node on an older copy of its data directory exit with code 70", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members, { step: () => 50 });
    await until(() => isConnected(n1, "n2"));
    await n2.transport.close();

    const older = await startMember(founded("n2"), members, { step: () => 49, bootId: "older" });
    await until(() => older.refusals.length > 0);

    expect(older.refusals).toHaveLength(1);
    expect(older.refusals[0]).toMatchObject({ code: "rolled-back", exitCode: 70 });
    expect(n1.refusals).toEqual([]);
  });

  it("stops a node whose copied directory is older than the state that the original last reported", async () => {
    const members = await freeAddresses(names);
    const step = vi.fn(() => 50);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members, { step });
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
    step.mockClear().mockReturnValue(900);
    // Each ping reports the step.
    await until(() => step.mock.calls.length > 0);
    await n2.transport.close();
    await until(() => n1.lost.length > 0);

    const older = await startMember(founded("n2"), members, { step: () => 60, bootId: "older" });
    await until(() => older.refusals.length > 0);

    expect(older.refusals[0]).toMatchObject({ code: "rolled-back", exitCode: 70 });
  });

  it("stops a second process on a copied data directory while the first is running", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members);
    const n2 = await startMember(founded("n2"), members);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
    const elsewhere = await freeAddresses(["n2"]);

    const copy = await startMember(founded("n2"), members, {
      bootId: "copy",
      listen: elsewhere[0] as MemberAddress,
    });
    await until(() => copy.refusals.length > 0);

    expect(copy.refusals[0]).toMatchObject({ code: "duplicate-member", exitCode: 78 });
    expect(isConnected(n1, "n2")).toBe(true);
    expect(n1.lost).toEqual([]);
  });

  it("stops a member of another cluster only if a majority rejects it and it knows no leader", async () => {
    const three = ["n1", "n2", "n3"];
    const members = await freeAddresses(three);
    const other = { clusterId: "d".repeat(32) };
    const foreign = await startMember({ ...bootstrappedIdentity("n1", three), ...other }, members);
    await startMember(bootstrappedIdentity("n2", three), members);
    await until(() => foreign.notices.some((text) => text.includes("wrong-cluster")));
    await settle();
    const afterOne = [...foreign.refusals];

    await startMember(bootstrappedIdentity("n3", three), members);
    await until(() => foreign.refusals.length > 0);

    expect(afterOne).toEqual([]);
    expect(foreign.refusals[0]).toMatchObject({ code: "wrong-cluster", exitCode: 78 });
  });

  it("does not stop a member that has a known leader", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember({ ...founded("n1"), clusterId: "d".repeat(32) }, members, {
      knowsLeader: () => true,
    });
    await startMember(founded("n2"), members);

    await until(() => n1.notices.some((text) => text.includes("rejected this node (wrong-cluster)")));

    expect(n1.refusals).toEqual([]);
  });
});

describe("a HELLO response", () => {
  it("from an unexpected member is logged, unless the node has dialed itself", async () => {
    const members = await freeAddresses(names);
    const responses = [helloAs(members, "n9", "n1", {}), helloAs(members, "n2", "n1", { bootId: "boot-n1" })];
    let dials = 0;
    const server = await listenOn((members[1] as MemberAddress).port, (socket) => {
      socket.on("error", () => undefined);
      socket.once("data", () => socket.write(responses[dials++ === 0 ? 0 : 1] as Uint8Array));
    });
    const n1 = await startMember(founded("n1"), members);

    await until(() => dials > 3);

    expect(n1.notices).toHaveLength(1);
    expect(n1.notices[0]).toMatch(/expected n2@\w+, but reached n9/);
    expect(isConnected(n1, "n2")).toBe(false);
    expect(n1.transport.peers()).toMatchObject([{ name: "n2", connected: false, lastContactMs: undefined }]);
    server.close();
  });
});

describe("a half-open connection", () => {
  it("is closed after a long silence and redialed", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(founded("n1"), members, { timing: { tickMs: 5, silentTicksMax: 10 } });
    const silent = await startFakeMember(members, "n2", { respondsToPings: false });

    await until(() => silent.sockets.length > 2);

    expect(n1.lost).toEqual([]);
    silent.kill();
  });
});

// ---- a fake member whose sockets the test controls

interface FakeMember {
  readonly member: string;
  readonly sockets: Socket[];
  /**
   * True once the fake member has responded to a HELLO. After that, the first redial after a disconnect is
   * immediate.
   */
  readonly hasResponded: boolean;
  readonly ended: number;
  mode: "respond" | "end";
  /** Closes all sockets and stops listening, as the kernel does for a killed process. */
  kill(): void;
}

function helloAs(
  members: readonly MemberAddress[],
  name: string,
  target: string,
  more: Partial<Hello>,
): Uint8Array {
  const identity = bootstrappedIdentity(
    name,
    members.map(({ id }) => id),
  );
  const digest = bootstrapDigest({ clusterName: "test", members });
  const hello = helloOf(identity, { digest, bootId: "puppet", target, ...more });
  return encodeFrame([Uint8Array.of(1), encodeHello(hello)]);
}

async function startFakeMember(
  members: readonly MemberAddress[],
  name: string,
  { respondsToPings = true } = {},
): Promise<FakeMember> {
  const address = members.find(({ id }) => id === name) as MemberAddress;
  const sockets: Socket[] = [];
  const state = { hasResponded: false, ended: 0 };
  const server = await listenOn(address.port, (socket) => {
    socket.on("error", () => undefined);
    if (self.mode === "end") {
      state.ended += 1;
      socket.end();
      return;
    }
    sockets.push(socket);
    const decoder = new FrameDecoder(1 << 20);
    socket.on("data", (chunk) => {
      for (const payload of decoder.push(chunk)) {
        if (payload[0] === 1) {
          socket.write(helloAs(members, name, "n1", {}));
          state.hasResponded = true;
        }
        if (payload[0] === 3 && respondsToPings)
          socket.write(encodeFrame([Uint8Array.of(4), payload.subarray(1, 5)]));
      }
    });
  });
  const self: FakeMember = {
    member: `${name}@${incarnationOf(name)}`,
    sockets,
    get hasResponded() {
      return state.hasResponded;
    },
    get ended() {
      return state.ended;
    },
    mode: "respond",
    kill() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
  return self;
}

/** Dials on behalf of the fake member. Resolves once the connection is accepted. */
async function dialAs(
  members: readonly MemberAddress[],
  name: string,
  target: string,
  more: Partial<Hello>,
  { host, port }: MemberAddress,
): Promise<Socket> {
  const socket = connect({ host, port });
  socket.on("error", () => undefined);
  socket.write(helloAs(members, name, target, more));
  await new Promise((resolve) => socket.once("data", resolve));
  return socket;
}
