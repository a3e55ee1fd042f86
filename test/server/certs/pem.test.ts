/** A certificate file that cannot be used is reported with the cause. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readCertificates } from "../../../src/server/certs/pem.ts";
import { authority } from "../../support/certificates.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const blockOf = (label: string): string => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----\n`;

it.each([
  ["certificate 2 cannot be parsed", `${authority.certificate}\n${blockOf("CERTIFICATE")}`],
  ["it is a PKCS#7 bundle", blockOf("PKCS7")],
])("a certificate file is rejected if %s", (cause, text) => {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  writeFileSync(join(path, "ca.crt"), text);

  expect(() => readCertificates(join(path, "ca.crt"))).toThrow(cause);
});

it("a certificate path that cannot be read is not reported as missing", () => {
  expect(() => readCertificates(import.meta.dirname)).toThrow("cannot be read");
});
