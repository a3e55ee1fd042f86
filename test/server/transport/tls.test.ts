/**
 * Tests mutual TLS between members, each identified by its certificate. The certificates are generated at run
 * time, so there are no fixtures that could expire.
 */
import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { type ConnectionOptions, connect } from "node:tls";
import { afterEach, describe, expect, it } from "vitest";
import {
  createAuthority,
  issue,
  issueMember,
  memberUri,
  memberUses,
} from "../../../src/server/certs/issue.ts";
import type { MemberAddress } from "../../../src/server/transport/bootstrap-decision.ts";
import { encodeHello } from "../../../src/server/transport/hello.ts";
import { Link } from "../../../src/server/transport/link.ts";
import { defaultLimits, type TcpTransportOptions } from "../../../src/server/transport/options.ts";
import { decodeRejection } from "../../../src/server/transport/rejection.ts";
import { authority, dayMs, Files, filesOf, foreignCa, issued, tenDays } from "../../support/certificates.ts";
import { until } from "../../support/wait.ts";
import {
  bootstrappedIdentity,
  closeAll,
  freeAddresses,
  helloOf,
  startMember,
  type TestMember,
} from "./net.ts";

afterEach(closeAll);

const names = ["n1", "n2"];

function start(
  id: string,
  addresses: readonly MemberAddress[],
  {
    files = new Files(issued(id)),
    isPlain = false,
    ...more
  }: { files?: Files; isPlain?: boolean } & Partial<TcpTransportOptions> = {},
): Promise<TestMember> {
  const tls = { certificates: files, isPlainAllowed: () => isPlain };
  return startMember(bootstrappedIdentity(id, names), addresses, { tls, ...more });
}

const isConnected = ({ transport }: TestMember): boolean =>
  transport.peers().some(({ connected }) => connected);

/** Returns the rejection that a client with this certificate receives. */
async function rejectionFor(
  address: MemberAddress,
  options: ConnectionOptions,
  name = "n2",
): Promise<string> {
  const { host, port } = address;
  const socket = connect({
    host,
    port,
    ca: authority.certificate,
    checkServerIdentity: () => undefined,
    ...options,
  });
  socket.on("error", () => undefined);
  await once(socket, "secureConnect");
  return firstReply(socket, name);
}

function firstReply(socket: Socket, name: string): Promise<string> {
  return new Promise((resolve) => {
    const link = new Link(socket, defaultLimits, {
      frame: (kind, body) =>
        resolve(kind === "refused" ? `${decodeRejection(body).code}: ${decodeRejection(body).text}` : kind),
      closed: () => resolve("closed"),
    });
    link.send("hello", encodeHello(helloOf(bootstrappedIdentity(name, names))));
  });
}

describe("members using TLS", () => {
  it("connect with their own certificates and report each peer's certificate expiry", async () => {
    const addresses = await freeAddresses(names);
    const [n1, n2] = [await start("n1", addresses), await start("n2", addresses)];
    await until(() => isConnected(n1) && isConnected(n2));

    n1.transport.send(n2.id, { kind: "timeout-now", term: 3 });
    await until(() => n2.received.length > 0);

    expect(n2.received).toEqual([{ from: n1.id, message: { kind: "timeout-now", term: 3 } }]);
    const [seen] = n1.transport.peers().filter(({ name }) => name === "n2");
    expect(seen?.certificateExpiresAt?.getTime()).toBeGreaterThan(Date.now() + 9 * dayMs);
  });

  it("verify peers by a new member identity from the next connection on", async () => {
    const files = new Files(issued("n1"));
    const addresses = await freeAddresses(names);
    const address = addresses[0] as MemberAddress;
    await start("n1", addresses, { files });
    const { certificate: cert, key } = issued("n2");
    expect(await rejectionFor(address, { cert, key })).toBe("hello");

    // Under this pattern, the name localhost identifies a member other than n2.
    files.replace({ ...files.current, memberIdentity: "dns:local{id}" });

    expect(await rejectionFor(address, { cert, key })).toMatch(/^certificate: /);
  });

  it("pick up new certificates at run time, even from another CA", async () => {
    const addresses = await freeAddresses(names);
    const files = { n1: new Files(issued("n1")), n2: new Files(issued("n2")) };
    const n1 = await start("n1", addresses, { files: files.n1 });
    const n2 = await start("n2", addresses, { files: files.n2 });
    await until(() => isConnected(n1) && isConnected(n2));

    files.n1.replace(filesOf(issued("n1", foreignCa), foreignCa.certificate));
    files.n2.replace(filesOf(issued("n2", foreignCa), foreignCa.certificate));
    await n2.transport.close();
    const again = await start("n2", addresses, { files: files.n2 });

    await until(() => isConnected(n1) && isConnected(again));
  });
});

describe("a member that requires TLS", () => {
  const wrong = {
    "a client without a certificate": [{}, /^certificate: it presented no certificate/],
    "a certificate from another CA": [
      issued("n2", foreignCa),
      /^certificate: .*not in the rejecting node's ca\.crt\. .*may have an outdated ca\.crt: update its certificate directory/,
    ],
    "an expired certificate": [
      issued("n2", authority, {
        from: new Date(Date.now() - 9 * dayMs),
        to: new Date(Date.now() - dayMs),
      }),
      /^certificate: its certificate expired on/,
    ],
    "a certificate that is not yet valid": [
      issued("n2", authority, {
        from: new Date(Date.now() + dayMs),
        to: new Date(Date.now() + 9 * dayMs),
      }),
      /^certificate: its certificate is not valid until/,
    ],
    "a certificate for server authentication only": [
      issue(
        authority,
        {
          name: "n2",
          uris: [memberUri({ clusterName: "test", id: "n2" })],
          hosts: [],
          uses: memberUses.slice(0, 1),
        },
        tenDays,
      ),
      /^certificate: .*not a member certificate/,
    ],
    "a client certificate that names no member": [
      issue(authority, { name: "web", uris: [], hosts: ["web.example"], uses: memberUses }, tenDays),
      /^certificate: its certificate does not identify exactly one cluster member/,
    ],
    "a certificate that names two members": [
      issue(
        authority,
        {
          name: "n2",
          uris: ["n2", "n3"].map((id) => memberUri({ clusterName: "test", id })),
          hosts: [],
          uses: memberUses,
        },
        tenDays,
      ),
      /^certificate: its certificate does not identify exactly one cluster member/,
    ],
    "a certificate from another cluster": [
      issueMember(authority, { clusterName: "other", id: "n2", hosts: [] }, tenDays),
      /^certificate: its certificate belongs to cluster other/,
    ],
    "a peer that claims to be n3 with n2's certificate": [
      issued("n2"),
      /^certificate: n3 presented the certificate of n2/,
      "n3",
    ],
  } as const;

  it.each([
    [-9, /^certificate: a CA in its certificate chain has expired/],
    [1, /^certificate: a CA in its certificate chain is not valid yet/],
  ])("blames the CA of a valid certificate if the CA's week starts in %i days", async (days, expected) => {
    const from = new Date(Date.now() + days * dayMs);
    const ca = createAuthority("invalid", { from, to: new Date(from.getTime() + 7 * dayMs) });
    const files = new Files(issued("n1"));
    files.replace(filesOf(issued("n1"), authority.certificate + ca.certificate));
    const addresses = await freeAddresses(["n1"]);
    await start("n1", addresses, { files });
    const { certificate: cert, key } = issued("n2", ca);

    expect(await rejectionFor(addresses[0] as MemberAddress, { cert, key })).toMatch(expected);
  });

  it.each(Object.entries(wrong))("rejects %s", async (_what, [shown, expected, name]) => {
    const [address] = await freeAddresses(["n1"]);
    const member = await start("n1", [address as MemberAddress]);
    const options = "certificate" in shown ? { cert: shown.certificate, key: shown.key } : {};

    expect(await rejectionFor(address as MemberAddress, options, name)).toMatch(expected);
    expect(member.notices.join("\n")).toMatch(/rejected/);
    expect(member.refusals).toEqual([]);
  });

  it("rejects a plaintext member, which logs the reason and keeps running", async () => {
    const addresses = await freeAddresses(names);
    const n1 = await start("n1", addresses);
    const n2 = await startMember(bootstrappedIdentity("n2", names), addresses);
    await until(() => n2.notices.some((text) => text.includes("tls-required")));

    expect(n2.notices.join("\n")).toMatch(
      /n1 requires TLS from other members.*n1 needs plain: true and anonymous: admin/,
    );
    expect([n1.refusals, n2.refusals]).toEqual([[], []]);
  });

  it("rejects TLS 1.2", async () => {
    const [address] = await freeAddresses(["n1"]);
    const { notices } = await start("n1", [address as MemberAddress]);
    const { host, port } = address as MemberAddress;
    const socket = connect({ host, port, maxVersion: "TLSv1.2", rejectUnauthorized: false });

    const [error] = (await once(socket, "error")) as [Error];

    expect(error.message).toMatch(/protocol version/);
    await until(() => notices.some((text) => /TLS handshake with .* failed/.test(text)));
  });

  it("rejects a connection that never starts the handshake", async () => {
    const [address] = await freeAddresses(["n1"]);
    await start("n1", [address as MemberAddress], { timing: { aliveWithinMs: 50, handshakeTimeoutMs: 100 } });
    const socket = connectPlain((address as MemberAddress).port, "127.0.0.1");

    await once(socket.resume(), "close");
  });
});

describe("a cluster migrating to TLS", () => {
  it("redials with TLS if a peer requires it, and in plaintext once that peer has reverted", async () => {
    const addresses = await freeAddresses(names);
    // n2 has no address for n1, so n1 learns what n2 speaks only by dialing it.
    const n2 = await start("n2", addresses.slice(1));
    const n1 = await start("n1", addresses, { isPlain: true });
    await until(() => isConnected(n1));
    expect(n1.transport.peers()[0]?.certificateExpiresAt).toBeDefined();
    await n2.transport.close();
    await until(() => !isConnected(n1));

    await startMember(bootstrappedIdentity("n2", names), addresses.slice(1), { bootId: "boot-later" });
    await until(() => isConnected(n1));

    expect(n1.transport.peers()[0]?.certificateExpiresAt).toBeUndefined();
  });

  it("connects in plaintext first, and with TLS as soon as both sides support it", async () => {
    const addresses = await freeAddresses(names);
    const quick = { timing: { tickMs: 20 } };
    const n1 = await start("n1", addresses, { isPlain: true, ...quick });
    const old = await startMember(bootstrappedIdentity("n2", names), addresses, quick);
    await until(() => isConnected(n1) && isConnected(old));
    const before = n1.transport.peers().find(({ name }) => name === "n2");
    await old.transport.close();

    const n2 = await start("n2", addresses, { isPlain: true, bootId: "boot-later", ...quick });
    const isProven = ({ transport }: TestMember): boolean =>
      transport.peers().some(({ certificateExpiresAt }) => certificateExpiresAt !== undefined);
    await until(() => isProven(n1) && isProven(n2));

    expect(before?.certificateExpiresAt).toBeUndefined();
  });
});
