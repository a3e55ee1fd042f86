import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import {
  caFor,
  reloadCa,
  reloadToken,
  tokenFor,
} from "../../../../src/clients/typescript/transport/credentials.ts";
import { createHoldfast } from "../../../../src/index.ts";

const [older = "", newer = ""] = rootCertificates
  .slice(0, 2)
  .map((pem) => new X509Certificate(pem).toString());
const notX509 = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

let directory = "";

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "holdfast-trust-"));
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

/** A counter used to give every write a distinct mtime. */
let writes = 0;

function tokenFile(text: string): void {
  const file = join(directory, "token");
  writeFileSync(file, text);
  utimesSync(file, ++writes, writes);
  vi.stubEnv("HOLDFAST_TOKEN_FILE", file);
}

it.each(["hft_a\n", "\uFEFFhft_a\r\n", "  hft_a  "])(
  "a token file containing %j yields the token",
  (text) => {
    tokenFile(text);

    expect(tokenFor(undefined)).toBe("hft_a");
  },
);

it.each(["", "hft_a\nhft_b\n", "-----BEGIN CERTIFICATE-----\nMII"])(
  "a token file containing %j is rejected at client creation, without printing its contents",
  (text) => {
    tokenFile(text);

    expect(() => createHoldfast()).toThrow(
      /^HOLDFAST_TOKEN_FILE points to \S+\/token, which does not contain a token: /,
    );
  },
);

it("a token containing whitespace is rejected without being printed", () => {
  vi.stubEnv("HOLDFAST_TOKEN", "hft_secret\nx");

  expect(() => tokenFor(undefined)).toThrow(/^HOLDFAST_TOKEN does not contain a token/);
  expect(() => tokenFor("hft_secret x")).toThrow(/^the `token` option does not contain a token(?!.*secret)/);
});

it("the previous token stays in use while the token file is being rewritten", async () => {
  tokenFile("hft_a");
  tokenFor(undefined);
  tokenFile("");
  await reloadToken(undefined);
  expect(tokenFor(undefined)).toBe("hft_a");

  tokenFile("hft_b");
  await reloadToken(undefined);
  expect(tokenFor(undefined)).toBe("hft_b");
  rmSync(join(directory, "token"));
  await reloadToken(undefined);
  expect(tokenFor(undefined)).toBe("hft_b");
});

it("the previous CA stays in use while its file blocks", async () => {
  const file = join(directory, "ca.crt");
  writeFileSync(file, older);
  utimesSync(file, 1, 1);
  caFor(file);
  rmSync(file);
  execFileSync("mkfifo", [file]);

  await reloadCa(file);
  expect(caFor(file)).toBe(older);

  await writeFile(file, newer);
  await expect.poll(() => caFor(file)).toBe(newer);
});

it("a missing or invalid CA file is reported immediately", () => {
  vi.stubEnv("HOLDFAST_CA", join(directory, "ca.crt"));
  expect(() => caFor(undefined)).toThrow(/^HOLDFAST_CA points to \S+ca.crt, which cannot be read: ENOENT/);

  writeFileSync(join(directory, "ca.crt"), "no certificate");
  expect(() => createHoldfast()).toThrow("use the cluster's ca.crt");
});

it.each([
  ["truncated", older.slice(0, 200)],
  ["not X.509", notX509],
  ["a private key", notX509.replaceAll("CERTIFICATE", "PRIVATE KEY")],
])("a CA that is %s is reported with its source, and never replaces a valid one", async (_, text) => {
  const problem = "contains no valid PEM certificate: use the cluster's ca.crt";
  const file = join(directory, "ca.crt");
  writeFileSync(file, text);
  vi.stubEnv("HOLDFAST_CA", text);

  expect(() => createHoldfast()).toThrow(new Error(`HOLDFAST_CA ${problem}`));
  expect(() => createHoldfast({ ca: text })).toThrow(new Error(`the \`ca\` option ${problem}`));
  expect(() => createHoldfast({ ca: file })).toThrow(`${file}, which ${problem}`);

  writeFileSync(file, older);
  utimesSync(file, 1, 1);
  caFor(file);
  writeFileSync(file, text);
  await reloadCa(file);
  expect(caFor(file)).toBe(older);
});

it("a bundle keeps its valid certificates, including OpenSSL's trusted ones", () => {
  const trusted = newer.replaceAll(" CERTIFICATE", " TRUSTED CERTIFICATE");

  expect(caFor(older + notX509 + trusted)).toBe(older + trusted);
});
