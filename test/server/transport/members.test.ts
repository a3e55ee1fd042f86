/** What the transport reports about its members, as they connect, disconnect and change. */
import { afterEach, expect, it, vi } from "vitest";
import { identityMember } from "../../../src/base/identity.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  freeAddresses,
  isConnected,
  newIdentity,
  startMember,
} from "./net.ts";

afterEach(closeAll);

const names = ["n1", "n2"];
const identityOf = (name: string) => bootstrappedIdentity(name, names);

it("members that are set before the node enters its cluster take effect when it does", async () => {
  const { transport } = await startMember(newIdentity("n1"), await freeAddresses([...names, "n3"]));
  const ids = ["n1", "n3"].map((name) => identityMember(identityOf(name)));
  const peers = () => transport.peers().map(({ name }) => name);

  transport.setMembers({ members: ids.map((id) => ({ id, addresses: [] })), committed: { index: 5, ids } });
  expect(peers()).toEqual(["n2", "n3"]);
  transport.enterCluster(identityOf("n1"));

  expect(peers()).toEqual(["n3"]);
});

it("a successful dial is reported, and a peer's advertised address is kept after it has gone", async () => {
  const addresses = await freeAddresses(names);
  const events = {
    message: vi.fn(),
    leaderLost: vi.fn(),
    refused: vi.fn(),
    notice: vi.fn(),
    dialed: vi.fn(),
  };
  const n1 = await startMember(identityOf("n1"), addresses, { events });
  const n2 = await startMember(identityOf("n2"), addresses, { http: "n2.example:80", revision: () => 7 });
  await until(() => events.dialed.mock.calls.length > 0);
  expect(n1.transport.peers()).toMatchObject([
    { member: n2.id, connected: true, revision: 7, knownVersion: 14 },
  ]);

  await n2.transport.close();
  await until(() => !isConnected(n1, "n2"));

  expect([n1.transport.host, n1.transport.httpOf(n2.id)]).toEqual(["127.0.0.1", "n2.example:80"]);
  expect(n1.transport.sendProxied(n2.id, "x")).toBe(false);
});

it("new nodes bootstrap as soon as they are connected, without waiting for a tick", async () => {
  const addresses = await freeAddresses(names);
  const timing = { tickMs: 1e9 };
  const nodes = await Promise.all(names.map((name) => startMember(newIdentity(name), addresses, { timing })));

  const [first, second] = await Promise.all(nodes.map(({ transport }) => transport.foundation()));

  expect(first).toEqual(second);
});
