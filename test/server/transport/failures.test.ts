/** What the transport does with connections and messages that it cannot use. */
import { connect, Server } from "node:net";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { encodeMessage } from "../../../src/core/codec/message.ts";
import { Bootstrap } from "../../../src/server/transport/bootstrap.ts";
import { encodePing } from "../../../src/server/transport/connection.ts";
import { encodeHello, type Hello } from "../../../src/server/transport/hello.ts";
import { type FrameKind, Link } from "../../../src/server/transport/link.ts";
import { defaultLimits, type TransportLimits } from "../../../src/server/transport/options.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  freeAddresses,
  heartbeat,
  helloOf,
  isConnected,
  joiningIdentity,
  listenOn,
  newIdentity,
  portOf,
  startMember,
  type TestMember,
} from "./net.ts";

afterEach(closeAll);

const names = ["n1", "n2"];

async function startAlone(limits: Partial<TransportLimits> = {}): Promise<TestMember> {
  return startMember(bootstrappedIdentity("n1", ["n1"]), await freeAddresses(["n1"]), {
    limits,
    timing: { tickMs: 1e9 },
  });
}

/** Connects as a node that waits to join. Resolves once the member has responded or closed the connection. */
async function join({ transport }: TestMember, name: string) {
  const events: (FrameKind | "closed")[] = [];
  const link = new Link(connect(transport.port, transport.host), defaultLimits, {
    frame: (kind) => events.push(kind),
    closed: () => events.push("closed"),
  });
  onTestFinished(() => link.destroy());
  link.send("hello", encodeHello(helloOf(joiningIdentity(name))));
  await until(() => events.length > 0);
  return { link, events };
}

describe("a member", () => {
  it("warns about an error of its port, and keeps accepting connections", async () => {
    const listen = vi.spyOn(Server.prototype, "listen");
    onTestFinished(() => listen.mockRestore());
    const member = await startAlone();

    (listen.mock.contexts.at(-1) as Server).emit("error", new Error("accept EMFILE"));

    expect(member.notices).toContain("peer port: accept EMFILE");
    expect((await join(member, "n4")).events).toEqual(["hello"]);
  });

  it("hangs up if it dials a member and reaches another incarnation", async () => {
    const closed = vi.fn();
    const server = await listenOn(0, (socket) => {
      const link = new Link(socket, defaultLimits, { frame: () => undefined, closed });
      link.send("hello", encodeHello(helloOf(joiningIdentity("n2"))));
    });
    onTestFinished(() => void server.close());
    const addresses = [
      ...(await freeAddresses(["n1"])),
      { id: "n2", host: "127.0.0.1", port: portOf(server) },
    ];

    const n1 = await startMember(bootstrappedIdentity("n1", names), addresses, { timing: { tickMs: 1e9 } });
    await until(() => closed.mock.calls.length > 0);

    expect([isConnected(n1, "n2"), n1.notices]).toEqual([false, []]);
  });

  it("does not deliver Raft messages from a node that has not joined", async () => {
    const member = await startAlone();
    const { link, events } = await join(member, "n4");

    link.send("raft", encodeMessage(heartbeat(1)));
    link.send("ping", encodePing(1, 1));
    await until(() => events.includes("pong"));

    expect(member.received).toEqual([]);
  });

  it("closes a connection beyond its limit, and keeps the others", async () => {
    const member = await startAlone({ connectionsMax: 2 });
    for (const name of ["n5", "n4"]) await join(member, name);

    const { events } = await join(member, "n6");

    expect(events).toEqual(["closed"]);
    expect(member.transport.joiners().map((joiner) => joiner.member.slice(0, 2))).toEqual(["n4", "n5"]);
  });

  it("drops messages that do not fit in a frame, warns once, and delivers the next one", async () => {
    const addresses = await freeAddresses(names);
    const n1 = await startMember(bootstrappedIdentity("n1", names), addresses, {
      limits: { frameBytesMax: 4_096 },
    });
    const n2 = await startMember(bootstrappedIdentity("n2", names), addresses);
    await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
    const large = {
      kind: "snapshot-part",
      index: 1,
      offset: 0,
      total: 4_096,
      bytes: new Uint8Array(4_096),
    } as const;

    for (const message of [large, large, heartbeat(1)]) n1.transport.send(n2.id, message);
    await until(() => n2.received.length > 0);

    expect(n2.received.map(({ message }) => message.kind)).toEqual(["heartbeat"]);
    expect(n1.notices.filter((text) => text.startsWith("dropping messages to n2"))).toHaveLength(1);
  });
});

describe("a new node does not bootstrap", () => {
  async function advance(...hellos: readonly Hello[]) {
    const host = { hellos: () => hellos, learnAddress: vi.fn(), notice: vi.fn(), refuse: vi.fn() };
    const identity = newIdentity("n1", "b");
    const bootstrap = new Bootstrap(identity, helloOf(identity).digest, names, host, 0);
    bootstrap.advance();
    expect(await Promise.race([bootstrap.foundation, "pending"])).toBe("pending");
    return host;
  }

  it("but stops if a cluster lists an earlier incarnation of it", async () => {
    const { refuse } = await advance(helloOf(bootstrappedIdentity("n2", names)));

    expect(refuse.mock.calls).toMatchObject([[{ code: "reinitialised" }]]);
  });

  it("but warns while two nodes have the same name", async () => {
    const { notice } = await advance(helloOf(newIdentity("n2", "a")), helloOf(newIdentity("n2", "b")));

    expect(notice).toHaveBeenCalledWith("warn", expect.anything(), expect.stringContaining("identify as n2"));
  });
});
