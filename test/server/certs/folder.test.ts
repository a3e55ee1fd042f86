/**
 * Tests writing and loading the certificate directory. `holdfast cert` writes the directory, and a node loads
 * either all of its files or none.
 */
import { X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { encodeSequencer } from "../../../src/api/sequencer.ts";
import { createVerifier, signSequencer } from "../../../src/fencing/signature.ts";
import { renewCertificates } from "../../../src/server/certs/authority.ts";
import { CertificateError, readNodeFolder } from "../../../src/server/certs/folder.ts";
import {
  createAuthority,
  issue,
  issueMember,
  type MemberNames,
  memberUses,
  validFor,
} from "../../../src/server/certs/issue.ts";
import { CertificateReloader } from "../../../src/server/certs/reloader.ts";

const dayMs = 86_400_000;
const now = new Date();
const inDays = (days: number): Date => new Date(now.getTime() + days * dayMs);
const self = { clusterName: "test", id: "n1" };
const members = ["n1", "n2"].map((id): MemberNames => ({ clusterName: "test", id, hosts: ["127.0.0.1"] }));
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-certs-"));
});

afterEach(() => rmSync(folder, { recursive: true }));

const file = (name: string): string => join(folder, name);

/** Gives n1 a client-facing certificate signed by a third-party CA. */
function writeHttp(hosts: readonly string[], days = 90): void {
  const validity = validFor(days, now);
  const subject = { name: "company", uris: [], hosts, uses: memberUses };
  const { certificate, key } = issue(createAuthority("company", validity), subject, validity);
  writeFileSync(file("n1/http.key"), key, { mode: 0o600 });
  writeFileSync(file("n1/http.crt"), certificate);
}

describe("cluster certificates", () => {
  it("are issued only once and can be loaded by a node", () => {
    const first = renewCertificates(folder, members, { now });
    const again = renewCertificates(folder, members, { now });

    expect(first.issued.map(({ id }) => id)).toEqual(["n1", "n2"]);
    expect(again).toMatchObject({ isNew: false, isNewAdmin: false, issued: [] });
    const { member, adminHash } = readNodeFolder(file("n1"), self, now);
    expect(member.expiresAt.getTime()).toBeGreaterThan(inDays(398).getTime());
    expect(adminHash).toMatch(/^[0-9a-f]{64}$/);
  });

  it("are reissued when the cluster changes or two thirds of their lifetime has passed", () => {
    renewCertificates(folder, members, { now });
    const [n1, n2] = members as [MemberNames, MemberNames];
    const moved = { ...n1, hosts: ["127.0.0.1", "n1.example"] };
    const why = (result: ReturnType<typeof renewCertificates>) =>
      result.issued.map((one) => [one.id, one.why]);

    expect(why(renewCertificates(folder, [moved, n2, { ...n2, id: "n3" }], { now }))).toEqual([
      ["n1", "names changed"],
      ["n3", "new"],
    ]);
    expect(why(renewCertificates(folder, [n2], { now: inDays(200) }))).toEqual([]);
    expect(why(renewCertificates(folder, [n2], { now: inDays(280) }))).toMatchInlineSnapshot(`
      [
        [
          "n2",
          "less than a third of its lifetime remains",
        ],
      ]
    `);
    expect(why(renewCertificates(folder, [n2], { now, isForced: true }))).toEqual([["n2", "requested"]]);
  });

  it("rotate to a new CA in three steps, with all nodes trusting each other throughout", () => {
    const read = (id: string) => readNodeFolder(file(id), { ...self, id }, now);
    const trusts = (a: string, b: string): boolean =>
      (read(a).ca.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? []).some((authority) =>
        new X509Certificate(read(b).member.certificate).verify(new X509Certificate(authority).publicKey),
      );
    renewCertificates(folder, members, { now });
    const old = read("n1").ca;
    const unsigned = encodeSequencer({ clusterId: "c", mode: "shared", fence: 7, claimId: "a", name: "x" });
    const signed = [signSequencer(unsigned, read("n1").sequencerKey ?? "")];
    const isKnown = (): readonly boolean[] =>
      signed.map(createVerifier(readFileSync(file("sequencer.pub"), "utf8")));
    const steps = ["both-trusted", "new-signs", "old-gone"].map((step) => {
      // n1 is updated first, so n2 still has the files from the previous step.
      const [, n2] = members as [MemberNames, MemberNames];
      const { rotation } = renewCertificates(folder, [members[0] as MemberNames], { now, isRotating: true });
      expect([step, trusts("n1", "n2"), trusts("n2", "n1")]).toEqual([step, true, true]);
      signed.push(signSequencer(unsigned, read("n1").sequencerKey ?? ""));
      // Sequencers signed under the old CA pass verification for as long as members trust that CA.
      const isOldGone = step === "old-gone";
      expect([step, isKnown()]).toEqual([step, signed.map((_, at) => !isOldGone || at > 1)]);
      renewCertificates(folder, [n2], { now });
      return rotation;
    });

    expect(steps).toEqual(["both-trusted", "new-signs", "old-gone"]);
    expect(read("n1").ca).toBe(read("n2").ca);
    expect(read("n1").ca).not.toContain(old.trim());
  });

  it("can be rotated to replace an expired CA, as the node's error message advises", () => {
    renewCertificates(folder, members, { now });
    const later = inDays(4_000);
    expect(() => readNodeFolder(file("n1"), self, later)).toThrow(
      /ca\.crt expired on .*--rotate` three times/,
    );

    for (let step = 1; step <= 3; step++)
      renewCertificates(folder, members, { now: later, isRotating: true });

    expect(readNodeFolder(file("n1"), self, later).authority.expiresAt.getTime()).toBeGreaterThan(
      later.getTime(),
    );
  });

  it("are reissued only for a node whose files are unusable", () => {
    renewCertificates(folder, members, { now });
    rmSync(file("n1/node.key"));

    expect(renewCertificates(folder, members, { now }).issued).toMatchObject([{ id: "n1", why: "damaged" }]);
    expect(readNodeFolder(file("n1"), self, now).adminHash).toBeDefined();
    expect(renewCertificates(folder, members, { now }).issued).toEqual([]);
  });

  it("are updated in every node directory when the admin token is replaced", () => {
    renewCertificates(folder, members, { now });
    const before = readFileSync(file("n2/admin.hash"), "utf8");

    const { issued } = renewCertificates(folder, members, { now, isNewAdmin: true });

    expect(issued.map(({ why }) => why)).toEqual(["admin token changed", "admin token changed"]);
    expect(readFileSync(file("n2/admin.hash"), "utf8")).not.toBe(before);
  });

  it.skipIf(process.platform === "win32")(
    "store keys and tokens in files that only the owner can access",
    () => {
      renewCertificates(folder, members, { now });

      for (const name of ["ca.key", "admin.token", "curl", "n1/node.key"])
        expect([name, statSync(file(name)).mode & 0o077]).toEqual([name, 0]);
    },
  );

  it("are not reissued under a new CA when ca.key is missing", () => {
    renewCertificates(folder, members, { now });
    rmSync(file("ca.key"));

    expect(() => renewCertificates(folder, members, { now })).toThrow(
      /ca\.key is missing.*where the CA was created/,
    );
  });

  it("are not reissued on a host that has its node directory but no CA key", () => {
    renewCertificates(folder, members, { now });
    for (const name of ["ca.key", "ca.crt", "n1"]) rmSync(file(name), { recursive: true });
    const before = readFileSync(file("n2/node.crt"), "utf8");

    expect(() => renewCertificates(folder, members, { now })).toThrow(
      /n2\/node\.crt was issued by a CA.*Run this command on the host that has ca\.key/,
    );
    expect([existsSync(file("ca.key")), readFileSync(file("n2/node.crt"), "utf8")]).toEqual([false, before]);
  });
});

describe("loading an invalid certificate directory", () => {
  beforeEach(() => void renewCertificates(folder, members, { now }));

  const read = (at = now): unknown => readNodeFolder(file("n1"), self, at);
  const other = (): { certificate: string; key: string } => {
    const authority = {
      certificate: readFileSync(file("ca.crt"), "utf8"),
      key: readFileSync(file("ca.key"), "utf8"),
    };
    return issueMember(authority, members[0] as MemberNames, validFor(10, now));
  };

  it.each<readonly [string, () => void, RegExp]>([
    [
      "a missing certificate",
      () => rmSync(file("n1/node.crt")),
      /node\.crt is missing\. Regenerate it with `holdfast cert --config FILE` on the host that has ca\.key/,
    ],
    [
      "a key that does not match the certificate",
      () => writeFileSync(file("n1/node.crt"), other().certificate),
      /node\.key does not match node\.crt/,
    ],
    [
      "a CA file without a certificate",
      () => writeFileSync(file("n1/ca.crt"), "hello"),
      /ca\.crt does not contain a PEM certificate/,
    ],
    [
      "a key file without a private key",
      () => writeFileSync(file("n1/node.key"), "hello"),
      /node\.key is not an unencrypted PEM private key/,
    ],
    [
      "a world-readable key",
      () => chmodSync(file("n1/node.key"), 0o644),
      /node\.key is world-readable.*chmod o-rwx/,
    ],
    [
      "a client-facing certificate with a truncated chain",
      () => {
        const { certificate, key } = other();
        writeFileSync(file("n1/http.crt"), certificate + certificate.slice(0, 200));
        writeFileSync(file("n1/http.key"), key, { mode: 0o600 });
      },
      /http\.crt is truncated/,
    ],
    [
      "a client-facing certificate without its key",
      () => {
        writeHttp(["127.0.0.1"]);
        rmSync(file("n1/http.key"));
      },
      /http\.key is missing\. Get http\.crt and http\.key from the certificate's issuer/,
    ],
    [
      "a malformed admin token hash",
      () => writeFileSync(file("n1/admin.hash"), "hft_secret"),
      /admin\.hash is not a token hash/,
    ],
  ])("rejects %s", (_name, corrupt, message) => {
    corrupt();

    expect(read).toThrow(CertificateError);
    expect(read).toThrow(message);
  });

  it("rejects another node's directory, and certificates that are expired or not yet valid", () => {
    expect(() => readNodeFolder(file("n2"), self, now)).toThrow(
      /belongs to n2 of cluster test, but this node is n1/,
    );
    expect(() => read(inDays(500))).toThrow(/node\.crt expired on/);
    expect(() => read(inDays(-30))).toThrow(/is not valid until.*clock/);
  });

  it("rejects a certificate signed by another CA", () => {
    const otherFolder = mkdtempSync(join(tmpdir(), "holdfast-certs-"));
    renewCertificates(otherFolder, members, { now });
    writeFileSync(file("n1/ca.crt"), readFileSync(join(otherFolder, "ca.crt")));
    rmSync(otherFolder, { recursive: true });

    expect(read).toThrow(/node\.crt is not signed by any CA in the ca\.crt/);
  });
});

describe("certificate reloading", () => {
  const logged: { readonly event: string; readonly [field: string]: unknown }[] = [];
  const events = () => logged.map(({ event }) => event);
  const startReloader = (host = "127.0.0.1"): CertificateReloader =>
    new CertificateReloader({
      folder: file("n1"),
      self,
      host,
      log: (_level, event, fields) => void logged.push({ event, ...fields }),
    });

  beforeEach(() => void logged.splice(0));

  it("loads valid files, but logs invalid files once and keeps the old certificates", async () => {
    renewCertificates(folder, members, { now });
    const reloader = startReloader();
    const first = reloader.current;
    const used: string[] = [];
    reloader.follow(({ member }) => void used.push(member.certificate));

    writeFileSync(file("n1/node.key"), "half a k");
    await reloader.reload();
    await reloader.reload();
    expect(reloader.current).toBe(first);
    renewCertificates(folder, members, { now, isForced: true });
    await reloader.reload();
    await reloader.reload();

    expect(events()).toEqual(["tls-kept", "tls-renewed"]);
    expect(used).toEqual([first.member.certificate, readFileSync(file("n1/node.crt"), "utf8")]);
  });

  it("logs a warning a month before a certificate expires", () => {
    renewCertificates(folder, members, { now: inDays(-380) });

    startReloader();

    expect(events()).toEqual(["tls-ends"]);
  });

  it("logs the earliest certificate expiry", async () => {
    renewCertificates(folder, members, { now });
    const reloader = startReloader();
    writeHttp(["127.0.0.1"], 0.1);
    await reloader.reload();

    expect(logged).toMatchObject([
      { event: "tls-renewed", file: "http.crt", expiresAt: reloader.current.http.expiresAt.toISOString() },
      {
        event: "tls-ends",
        text: expect.stringMatching(/http\.crt expires in \d+ minutes: .*from its issuer/),
      },
    ]);
  });

  it("rejects a client-facing certificate that does not cover the node's host", async () => {
    renewCertificates(folder, [{ ...self, hosts: ["n1.locks.example"] }], { now });
    const reloader = startReloader("n1.locks.example");
    const first = reloader.current;
    writeHttp(["locks.example", "10.0.0.1"]);
    await reloader.reload();
    expect(reloader.current).toBe(first);
    writeHttp(["*.locks.example"]);
    await reloader.reload();

    expect(reloader.current.http).not.toBe(reloader.current.member);
    expect(logged).toMatchObject([
      {
        event: "tls-kept",
        text: expect.stringMatching(
          /http\.crt is valid for DNS:locks\.example, IP Address:10\.0\.0\.1, but clients connect to n1\.locks\.example\./,
        ),
      },
      { event: "tls-renewed" },
    ]);
  });

  it("reports a node.crt that does not cover the node's host, until one that does is installed", async () => {
    renewCertificates(folder, members, { now });
    const reloader = startReloader("n1.locks.example");
    expect(reloader.problems()).toEqual(["certificate-name"]);
    expect(logged[0]?.["text"]).toMatch(/node\.crt is valid for .*This node is not ready until/);

    renewCertificates(folder, [{ ...self, hosts: ["n1.locks.example"] }], { now });
    await reloader.reload();

    expect(reloader.problems()).toEqual([]);
  });

  it("only warns about a certificate that covers a name in security.hosts instead", async () => {
    renewCertificates(folder, members, { now });
    writeHttp(["locks.example"]);
    const reloader = startReloader("n1.internal");

    await reloader.reload({ hosts: ["other.example"] });
    expect(reloader.problems()).toEqual(["certificate-name"]);
    await reloader.reload({ hosts: ["other.example", "locks.example"] });
    await reloader.reload();

    expect(reloader.problems()).toEqual([]);
    expect(logged.filter(({ event }) => event === "tls-names")).toMatchObject([
      { text: expect.stringContaining("This node is not ready") },
      { text: expect.stringContaining("They must connect through locks.example") },
    ]);
  });

  it("reports a certificate that expires while the node runs", () => {
    renewCertificates(folder, members, { now });
    const reloader = startReloader();
    expect(reloader.problems()).toEqual([]);

    const clock = vi.spyOn(Date, "now").mockReturnValue(reloader.current.member.expiresAt.getTime());
    const problems = reloader.problems();
    clock.mockRestore();

    expect(problems).toEqual(["certificate-expired"]);
  });

  it("loads certificates despite a host mismatch that existed at startup, and warns on each load", async () => {
    renewCertificates(folder, members, { now });
    writeHttp(["locks.example"]);
    const reloader = startReloader("10.0.0.1");
    writeHttp(["locks.example"]);
    await reloader.reload();

    expect(events()).toEqual(["tls-names", "tls-renewed", "tls-names"]);
    expect(logged[0]?.["text"]).toMatch(
      /is valid for DNS:locks\.example: clients that connect to 10\.0\.0\.1/,
    );
  });
});

it("a node that is reachable only through `security.hosts` keeps its certificate if the new one covers no name", async () => {
  renewCertificates(folder, members, { now });
  writeHttp(["a.example"]);
  const log = vi.fn();
  const reloader = new CertificateReloader({
    folder: file("n1"),
    self,
    host: "127.0.0.1",
    hosts: ["a.example"],
    log,
  });
  const before = reloader.current;

  writeHttp(["b.example"]);
  await reloader.reload();

  expect(reloader.problems()).toEqual([]);
  expect(reloader.current).toBe(before);
  expect(log).toHaveBeenCalledWith("warn", "tls-kept", { text: expect.stringContaining("a.example") });
  await reloader.reload({ hosts: ["a.example", "b.example"] });
  expect(reloader.current).not.toBe(before);
});

it("no certificates are written to a directory that other users can write to", () => {
  chmodSync(folder, 0o777);

  expect(() => renewCertificates(folder, members, { now })).toThrow("is writable by other users");
});

it("a certificate that cannot be parsed is reissued", () => {
  renewCertificates(folder, members, { now });
  writeFileSync(file("n1/node.crt"), "damaged");

  expect(renewCertificates(folder, members, { now }).issued).toMatchObject([{ id: "n1" }]);
});

it("a sequencer key of another type is rejected", () => {
  renewCertificates(folder, members, { now });
  writeFileSync(file("n1/sequencer.key"), readFileSync(file("n1/node.key")));

  expect(() => readNodeFolder(file("n1"), self, now)).toThrow("is not a PEM-encoded Ed25519 key");
});
