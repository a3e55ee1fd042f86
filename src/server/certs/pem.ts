/**
 * Reads certificates and keys from PEM files (RFC 7468), however a tool or an editor saved them. For any
 * other file, the error says what the file contains instead.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { decodeUtf8 } from "../../base/utf8.ts";

/** Thrown if the certificate directory is unusable. `message` names the file, the problem and the fix. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
  readonly code = "certificate";
  readonly exitCode = 78;
  readonly file: string;
  readonly problem: string;
  /** Undefined if the fix depends on who issued the file. `readNodeFolder` then supplies it. */
  readonly remedy: string | undefined;

  constructor(file: string, problem: string, remedy?: string) {
    super(`${file} ${problem}.${remedy === undefined ? "" : ` ${remedy}.`}`);
    this.file = file;
    this.problem = problem;
    this.remedy = remedy;
  }
}

export const certificateBlock = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Returns all certificates in a file, at least one. Throws CertificateError. */
export function readCertificates(file: string): readonly X509Certificate[] {
  const text = readTextFile(file);
  const blocks = text.match(certificateBlock) ?? [];
  if (blocks.length < text.split("-----BEGIN CERTIFICATE-----").length - 1)
    throw new CertificateError(file, "is truncated: a certificate has no END line");
  if (blocks.length === 0) throw wrongContent(file, text, "does not contain a PEM certificate");
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch {
      throw new CertificateError(file, `is damaged: certificate ${i + 1} cannot be parsed`);
    }
  });
}

/** Reads a PKCS#1, SEC 1 or PKCS#8 key. Throws CertificateError, also if the file is world-readable. */
export function readPrivateKey(file: string): KeyObject {
  const text = readTextFile(file);
  if (process.platform !== "win32" && (statSync(file).mode & 0o004) !== 0)
    throw new CertificateError(
      file,
      "is world-readable",
      `Restrict its permissions: chmod o-rwx ${file} (for a Kubernetes secret, set defaultMode: 0440)`,
    );
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text))
    throw new CertificateError(file, "is encrypted with a passphrase", "Decrypt it with `openssl pkey`");
  try {
    return createPrivateKey(text);
  } catch {
    throw wrongContent(file, text, "is not an unencrypted PEM private key");
  }
}

function wrongContent(file: string, text: string, problem: string): CertificateError {
  if (text.startsWith("LS0tLS1CRUdJTi"))
    return new CertificateError(file, `${problem}: it is base64-encoded PEM`, "Decode it with `base64 -d`");
  const label = /-----BEGIN ([A-Z0-9 ]{1,40})-----/.exec(text)?.[1];
  if (label === "PKCS7")
    return new CertificateError(
      file,
      `${problem}: it is a PKCS#7 bundle`,
      "Convert it with `openssl pkcs7 -print_certs`",
    );
  if (label === undefined)
    return new CertificateError(file, `${problem}: it ${text === "" ? "is empty" : "has no BEGIN line"}`);
  const isDamagedKey = problem.endsWith("key") && /^(RSA |EC )?PRIVATE KEY$/.test(label);
  return new CertificateError(file, `${problem}: ${isDamagedKey ? "it is damaged" : `found ${label}`}`);
}

/** Drops indentation and empty lines. Throws CertificateError. */
export function readTextFile(file: string): string {
  const bytes = readBytes(file);
  const text = decodeUtf8(bytes);
  if (text !== undefined)
    return text
      .split(/[\r\n]/)
      .flatMap((line) => line.trim() || [])
      .join("\n");
  if (bytes[0] !== derSequenceTag) throw new CertificateError(file, "is not valid UTF-8", "Save it as UTF-8");
  throw new CertificateError(
    file,
    "is binary, probably DER or PKCS#12",
    "Convert it to PEM with `openssl x509`, `openssl pkey` or `openssl pkcs12`",
  );
}

const derSequenceTag = 0x30;

function readBytes(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") throw new CertificateError(file, "is missing");
    throw new CertificateError(
      file,
      `cannot be read (${message})`,
      "Make it readable by the user that runs the node",
    );
  }
}

export function pemOf(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }).toString();
}
