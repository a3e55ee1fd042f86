/** Two members can talk as long as either of them can dial the other. */
import { connect, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { encodePing } from "../../../src/server/transport/connection.ts";
import { encodeHello } from "../../../src/server/transport/hello.ts";
import { Link } from "../../../src/server/transport/link.ts";
import { defaultLimits } from "../../../src/server/transport/options.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  freeAddresses,
  heartbeat,
  helloOf,
  isConnected,
  listenOn,
  startMember,
} from "./net.ts";

afterEach(closeAll);

const names = ["n1", "n2"];
const identityOf = (name: string) => bootstrappedIdentity(name, names);

/** Starts two members. n1 has a wrong address for n2, at which connections are accepted and closed. */
async function startOneWay() {
  const members = await freeAddresses([...names, "stale"]);
  const [a, b, stale] = members as [(typeof members)[0], (typeof members)[0], (typeof members)[0]];
  const blackHole = await listenOn(stale.port, (socket) => socket.destroy());
  const n1 = await startMember(identityOf("n1"), [a, { ...b, port: stale.port }], {
    timing: { tickMs: 20, silentTicksMax: 1_000 },
  });
  const n2 = await startMember(identityOf("n2"), [a, b]);
  await until(() => isConnected(n1, "n2") && isConnected(n2, "n1"));
  return { n1, n2, blackHole, right: `127.0.0.1:${b.port}` };
}

describe("a member that cannot dial its peer", () => {
  it("sends on the connection that the peer dialed, and warns once", async () => {
    const { n1, n2, blackHole } = await startOneWay();
    const large = {
      kind: "snapshot-part",
      index: 1,
      offset: 0,
      total: 1e5,
      bytes: new Uint8Array(1e5),
    } as const;

    n1.transport.send(n2.id, large);
    n2.transport.send(n1.id, heartbeat(2));
    n1.transport.sendProxied(n2.id, "request");
    await until(
      () => n2.received.length + n1.received.length + n2.ofClients.length === 3 && n1.notices.length > 0,
    );
    blackHole.close();

    expect(n2.received[0]?.message.kind).toBe("snapshot-part");
    expect(n1.notices).toEqual([expect.stringMatching(/^cannot connect to n2 at 127\.0\.0\.1:\d+, so only/)]);
  });

  it("leaves the peer with only an outbound connection, until its own dial works", async () => {
    const { n1, n2, blackHole, right } = await startOneWay();
    const outboundOnly = () => [n1, n2].map(({ transport }) => transport.peers()[0]?.isOutboundOnly);
    const ids = [n1.id, n2.id];
    expect(outboundOnly()).toEqual([false, true]);

    n1.transport.setMembers({
      members: ids.map((id) => ({ id, addresses: id === n2.id ? [right] : [] })),
      committed: { index: 0, ids },
    });

    await expect.poll(outboundOnly).toEqual([false, false]);
    blackHole.close();
  });

  it("sends only after the peer has confirmed, and keeps proxying there when its own dial works", async () => {
    const members = await freeAddresses(names);
    const n1 = await startMember(identityOf("n1"), members);
    const n2 = n1.transport.peers()[0]?.member as string;
    const hello = encodeHello(helloOf(identityOf("n2")));
    const frames: string[] = [];
    const linkOf = (name: string, socket: Socket) =>
      new Link(socket, defaultLimits, { frame: (kind) => frames.push(`${name} ${kind}`), closed: () => {} });
    const first = linkOf("first", connect(n1.transport.port, "127.0.0.1"));
    first.send("hello", hello);
    await until(() => frames.includes("first hello"));
    expect(n1.transport.sendProxied(n2, "too early")).toBe(false);
    first.send("ping", encodePing(1, 1));
    await until(() => n1.transport.sendProxied(n2, "a"));

    const server = await listenOn(members[1]?.port as number, (socket) =>
      linkOf("second", socket).send("hello", hello),
    );
    await until(() => frames.includes("second ping"));
    n1.transport.sendProxied(n2, "b");
    n1.transport.send(n2, heartbeat(1));
    const payloads = () => frames.filter((frame) => /clients|raft/.test(frame));
    await until(() => payloads().length === 3);
    server.close();

    expect(payloads().sort()).toEqual(["first clients", "first clients", "second raft"]);
  });
});
