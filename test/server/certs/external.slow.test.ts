/** Tests loading certificates that OpenSSL issued, in the forms in which tools and editors save them. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it, vi } from "vitest";
import { planCertificates } from "../../../src/cli/install/certificates.ts";
import type { Target } from "../../../src/cli/install/target.ts";
import { prepareForExternalCa, renewCertificates } from "../../../src/server/certs/authority.ts";
import { type NodeCertificates, readNodeFolder } from "../../../src/server/certs/folder.ts";
import { CertificateReloader, loadCertificates } from "../../../src/server/certs/reloader.ts";
import { OpensslCa } from "../../support/openssl.ts";

const hourMs = 3_600_000;
const directory = mkdtempSync(join(tmpdir(), "holdfast-external-"));
const self = { clusterName: "test", id: "n1", memberIdentity: "dns:{id}.locks.example" };
const names = "DNS:n1.locks.example";
const openssl = new OpensslCa(directory);
const root = openssl.authority("Root");
const upper = openssl.authority("Upper", { by: root });
const issuing = openssl.authority("Issuing", { by: upper, days: 10 });
const leaf = openssl.leaf(names, { by: issuing, days: 3 });
const intermediates = issuing.certificate + upper.certificate;
const chain = leaf.certificate + intermediates;

afterAll(() => rmSync(directory, { recursive: true }));

type Files = Readonly<Record<string, string | Buffer>>;

function folderWith(files: Files): string {
  const folder = mkdtempSync(join(directory, "n1-"));
  const all = { "ca.crt": root.certificate, "node.crt": chain, "node.key": leaf.key, ...files };
  for (const [name, content] of Object.entries(all))
    writeFileSync(join(folder, name), content, { mode: 0o600 });
  return folder;
}

function read(files: Files, hoursLater = 0): NodeCertificates {
  return readNodeFolder(folderWith(files), self, new Date(Date.now() + hoursLater * hourMs));
}

function savedAs(save: (text: string) => string | Buffer): Files {
  return { "ca.crt": save(root.certificate), "node.crt": save(chain), "node.key": save(leaf.key) };
}

function issuedFor(subjectNames: string, uses = "serverAuth,clientAuth"): Files {
  const { certificate, key } = openssl.leaf(subjectNames, { by: issuing, uses });
  return { "node.crt": certificate + intermediates, "node.key": key };
}

describe("certificates from an external CA", () => {
  it.each<readonly [string, Files]>([
    ["in order", {}],
    [
      "in any order",
      { "node.crt": upper.certificate + root.certificate + leaf.certificate + issuing.certificate },
    ],
    [
      "with the intermediates in ca.crt",
      { "node.crt": leaf.certificate, "ca.crt": intermediates + root.certificate },
    ],
    ["with a byte order mark and CRLF", savedAs((text) => `\ufeff${text.replaceAll("\n", "\r\n")}`)],
    ["indented, after a comment", savedAs((text) => `Bag Attributes\n${text.replace(/^/gm, "  ")}`)],
    ["with key and chain in one file", { "node.crt": leaf.key + chain, "node.key": chain + leaf.key }],
    ["with a SEC 1 key", { "node.key": createPrivateKey(leaf.key).export({ type: "sec1", format: "pem" }) }],
  ])("load %s", (_name, files) => {
    expect(read(files).member).toMatchObject({ certificate: chain, key: leaf.key });
  });

  it.each(["pkcs1", "pkcs8"] as const)("load with an RSA key in %s", (type) => {
    const rsa = openssl.leaf(names, { by: root, isRsa: true });
    const key = createPrivateKey(rsa.key).export({ type, format: "pem" });

    expect(read({ "node.crt": rsa.certificate, "node.key": key }).member.key).toBe(rsa.key);
  });

  it("are reordered in http.crt too", () => {
    const files = {
      "http.crt": upper.certificate + issuing.certificate + leaf.certificate,
      "http.key": leaf.key,
    };

    expect(read(files).http.certificate).toBe(chain);
  });

  it("ignore an expired root, but not an expired CA in their own chain", () => {
    const old = openssl.authority("Old", { days: 1 });

    const { authority } = read({ "ca.crt": old.certificate + root.certificate }, 48);

    expect(authority.expiresAt).toEqual(new Date(new X509Certificate(issuing.certificate).validTo));
    expect(() => read({}, 11 * 24)).toThrow(/node\.crt has the CA "O=Example, CN=Issuing", which expired/);
  });

  it("stop trusting an intermediate in ca.crt when it expires", () => {
    const old = openssl.authority("Issuing", { by: upper, days: 1 });
    const files = { "ca.crt": old.certificate + root.certificate };

    expect([read(files).ca, read(files, 48).ca]).toEqual([files["ca.crt"], root.certificate]);
  });

  const encryption = { type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "secret" } as const;
  const byLeaf = openssl.leaf(names, { by: leaf });

  it.each<readonly [string, Files, RegExp]>([
    [
      "a missing intermediate",
      { "node.crt": leaf.certificate },
      /ends at the issuer "O=Example, CN=Issuing"/,
    ],
    ["a missing root", { "ca.crt": intermediates }, /contains no self-signed root.*CN=Root/],
    [
      "another root of the same name",
      { "ca.crt": openssl.authority("Root").certificate },
      /not signed by any CA/,
    ],
    [
      "an issuer that is not a CA",
      { "node.crt": byLeaf.certificate + chain, "node.key": byLeaf.key },
      /not signed by any CA/,
    ],
    [
      "a wildcard",
      issuedFor("DNS:*.locks.example"),
      /found DNS:\*\.locks\.example, expected DNS:n1\.locks\.example\. Get new files from "O=Example, CN=Issuing"/,
    ],
    ["another member's name", issuedFor("DNS:n2.locks.example"), /belongs to n2/],
    ["no client usage", issuedFor(names, "serverAuth"), /both server and client authentication/],
    ["DER", { "node.crt": new X509Certificate(leaf.certificate).raw }, /binary, probably DER/],
    [
      "UTF-16",
      savedAs((text) => Buffer.from(`\ufeff${text}`, "utf16le")),
      /not valid UTF-8\. Save it as UTF-8/,
    ],
    ["base64", { "node.crt": Buffer.from(chain).toString("base64") }, /base64-encoded PEM/],
    ["an empty file", { "node.crt": "" }, /it is empty/],
    ["swapped files", { "node.crt": leaf.key }, /found PRIVATE KEY/],
    [
      "an encrypted key",
      { "node.key": createPrivateKey(leaf.key).export(encryption) },
      /encrypted with a passphrase/,
    ],
  ])("are rejected for %s, without advice to run holdfast cert", (_name, files, message) => {
    expect(() => read(files)).toThrow(message);
    expect(() => read(files)).not.toThrow(/holdfast cert/);
  });

  it("are accepted as a delivery by holdfast install, which warns about a host that they do not cover", async () => {
    const config = { clusterName: "test", security: { memberIdentity: self.memberIdentity, hosts: [] } };
    const target = {
      config,
      self: { ...self, http: { host: "10.0.0.1" } },
      certificatesPath: join(directory, "installed"),
      deliveryPath: folderWith({}),
    };

    const note = vi.fn();

    const steps = await planCertificates(target as unknown as Target, { note });

    expect(note).toHaveBeenCalledWith("warning", expect.stringContaining("clients that connect to 10.0.0.1"));
    expect(steps).toMatchObject([{ text: expect.stringContaining("move the certificates") }]);
  });

  it("cause an expiry warning only in the last sixth of their lifetime", async () => {
    const logged: unknown[] = [];
    const log = (_level: string, _event: string, fields: unknown): void => void logged.push(fields);
    const reloader = new CertificateReloader({ folder: folderWith({}), self, host: "n1.locks.example", log });
    const countAt = async (hoursLeft: number): Promise<number> => {
      const nowMs = reloader.current.member.expiresAt.getTime() - hoursLeft * hourMs;
      const clock = vi.spyOn(Date, "now").mockReturnValue(nowMs);
      await reloader.reload();
      clock.mockRestore();
      return logged.length;
    };

    expect([await countAt(13), await countAt(11), await countAt(10)]).toEqual([0, 1, 1]);
    expect(logged).toMatchObject([{ text: expect.stringMatching(/660 minutes: .*"O=Example, CN=Issuing"/) }]);
  });
});

describe("a renewal under a constrained intermediate", () => {
  function issuedUnder(constraint: string): Files {
    const by = openssl.authority("Constrained", { by: root, constraints: [constraint] });
    const { certificate, key } = openssl.leaf(names, { by });
    return { "node.crt": certificate + by.certificate, "node.key": key };
  }

  async function renew(from: Files, to: Files): Promise<{ events: unknown[]; key: string }> {
    const [folder, log] = [folderWith(from), vi.fn()];
    const reloader = new CertificateReloader({ folder, self, host: "n1.locks.example", log });
    cpSync(folderWith(to), folder, { recursive: true });
    await Promise.all([reloader.reload(), reloader.reload()]);
    return { events: log.mock.calls.map(([, event]) => event), key: reloader.current.member.key };
  }

  it.each([
    "extendedKeyUsage=serverAuth",
    "extendedKeyUsage=clientAuth",
    "nameConstraints=critical,permitted;DNS:other.example",
  ])("is not loaded if peers would reject it: %s", async (constraint) => {
    expect(await renew({}, issuedUnder(constraint))).toEqual({ events: ["tls-kept"], key: leaf.key });
  });

  it("is reported at startup if peers would reject it", async () => {
    const [folder, log] = [folderWith(issuedUnder("extendedKeyUsage=serverAuth")), vi.fn()];

    await loadCertificates({ folder, self, host: "n1.locks.example", log });

    expect(log.mock.calls).toEqual([
      ["warn", "tls-chain", { text: expect.stringContaining("would be rejected") }],
    ]);
  });

  it("is installed only on a single node if peers would reject it", async () => {
    const deliveryPath = folderWith(issuedUnder("extendedKeyUsage=serverAuth"));
    const note = vi.fn();
    const install = (members: readonly object[]) => {
      const target = {
        config: {
          clusterName: "test",
          members,
          security: { memberIdentity: self.memberIdentity, hosts: [] },
        },
        self: { ...self, http: { host: "n1.locks.example" } },
        certificatesPath: join(directory, "installed"),
        deliveryPath,
      };
      return planCertificates(target as unknown as Target, { note });
    };

    await expect(install([{}, {}, {}])).rejects.toThrow("would be rejected");
    expect(await install([{}])).toHaveLength(1);
    expect(note.mock.calls).toEqual([["warning", expect.stringContaining("would be rejected")]]);
  });

  it("is loaded if it meets the constraints", async () => {
    const files = issuedUnder("nameConstraints=critical,permitted;DNS:locks.example");

    expect(await renew({}, files)).toEqual({ events: ["tls-renewed"], key: files["node.key"] });
  });

  it("is loaded if peers would reject the current certificate too", async () => {
    const constraint = "extendedKeyUsage=serverAuth";

    expect((await renew(issuedUnder(constraint), issuedUnder(constraint))).events).toEqual(["tls-renewed"]);
  });
});

describe("a node that starts with a mismatched key", () => {
  const renewed = openssl.leaf(names, { by: issuing });
  const start = (folder: string) =>
    loadCertificates({ folder, self, host: "n1.locks.example", log: vi.fn() });

  it("waits for the rest of a renewal", async () => {
    const folder = folderWith({ "node.key": renewed.key });

    const starting = start(folder);
    writeFileSync(join(folder, "node.crt"), renewed.certificate + intermediates);

    expect((await starting).current.member.key).toBe(renewed.key);
  });

  it("fails if the certificate does not follow", async () => {
    await expect(start(folderWith({ "node.key": renewed.key }))).rejects.toThrow("does not match node.crt");
  });
});

describe("holdfast cert --external", () => {
  const members = [{ clusterName: "test", id: "n1", hosts: [] }];

  it("keeps the admin token and sequencer key of the built-in CA, and then protects the directory", () => {
    const folder = mkdtempSync(join(directory, "tls-"));
    const contents = (id: string): readonly string[] =>
      ["admin.token", "sequencer.pub", `${id}/admin.hash`, `${id}/sequencer.key`].map((name) =>
        readFileSync(join(folder, name), "utf8"),
      );
    renewCertificates(folder, members, { now: new Date() });
    const before = contents("n1");

    prepareForExternalCa(folder, ["n1", "n2"], {});

    expect([contents("n1"), contents("n2")]).toEqual([before, before]);
    expect(() => renewCertificates(folder, members, { now: new Date() })).toThrow(/Add --external/);
  });

  it("completes a new directory, and does not replace a missing admin token by itself", () => {
    const folder = join(directory, "new");
    prepareForExternalCa(folder, ["n1"], {});
    const written = ["admin.hash", "sequencer.key"].map((name) => [
      name,
      readFileSync(join(folder, "n1", name)),
    ]);
    rmSync(join(folder, "admin.token"));

    expect(read(Object.fromEntries(written)).sequencerKey).toContain("PRIVATE KEY");
    expect(() => prepareForExternalCa(folder, ["n1"], {})).toThrow(/--new-admin/);
  });
});
