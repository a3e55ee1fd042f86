/**
 * Reads one node's certificates from its directory (`<security.tls>/<id>`). Loading is all-or-nothing: a
 * partially copied directory or a mismatched key is rejected. The error names the file and the fix.
 *
 *     ca.crt               the CAs that members trust; two during a CA rotation
 *     node.crt  node.key   this member's identity, presented to peers and clients
 *     http.crt  http.key   optional: presented to clients instead of node.crt
 *     admin.hash           SHA-256 of the initial admin token
 *     sequencer.key        signs sequencers; the same on all nodes
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { basename, join } from "node:path";
import { createSecureContext } from "node:tls";
import { memberUses, publicKeyOf } from "./issue.ts";
import { memberIn } from "./verify-peer.ts";

export interface CertificatePair {
  /** PEM. The leaf certificate may be followed by the rest of its chain. */
  readonly certificate: string;
  readonly key: string;
  readonly expiresAt: Date;
}

export interface NodeCertificates {
  readonly ca: string;
  /** The earliest expiry among the CAs in `ca`. */
  readonly caExpiresAt: Date;
  readonly member: CertificatePair;
  /** The certificate presented to clients. */
  readonly http: CertificatePair;
  /** Hex-encoded SHA-256 of the initial admin token, or undefined if `admin.hash` does not exist. */
  readonly adminHash: string | undefined;
  /** The PEM key that signs sequencers, or undefined if `sequencer.key` does not exist. */
  readonly sequencerKey: string | undefined;
}

/** Thrown if the certificate directory is unusable. `message` names the file, the problem and the fix. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
  readonly code = "certificate";
  readonly exitCode = 78;

  constructor(file: string, problem: string, remedy = remedyFor(file)) {
    super(`${file} ${problem}. ${remedy}.`);
  }
}

/**
 * Returns the default advice for fixing an invalid file. `holdfast cert` creates all files except http.crt
 * and http.key.
 */
function remedyFor(file: string): string {
  return basename(file).startsWith("http.")
    ? "Get http.crt and http.key from the certificate's issuer and install both together, or remove both to present node.crt to clients"
    : "Regenerate it with `holdfast cert --config FILE` on the host that has ca.key, then copy the node's whole directory here";
}

/**
 * `holdfast cert` does not replace an expired CA automatically, because that CA signed every certificate in
 * use.
 */
const rotateRemedy =
  "Run `holdfast cert --config FILE --rotate` three times on the host that has ca.key, then copy each node's directory to that node";

/** Reads and validates a node's certificate directory. Throws CertificateError. */
export function readNodeFolder(
  folder: string,
  self: { readonly clusterName: string; readonly id: string },
  now: Date,
): NodeCertificates {
  const caFile = join(folder, "ca.crt");
  const ca = readTextFile(caFile);
  const authorities = certificatesIn(caFile, ca);
  for (const authority of authorities) checkDates(caFile, authority, now);
  const member = readPair(folder, "node", now);
  const memberFile = join(folder, "node.crt");
  const certificate = new X509Certificate(member.certificate);
  const signer = authorities.find(
    (authority) => certificate.checkIssued(authority) && certificate.verify(authority.publicKey),
  );
  if (signer === undefined)
    throw new CertificateError(memberFile, "is not signed by any CA in the ca.crt next to it");
  const named = memberIn(certificate);
  if (named?.clusterName !== self.clusterName || named.id !== self.id) {
    const identity =
      named === undefined
        ? "does not identify a member"
        : `belongs to ${named.id} of cluster ${named.clusterName}`;
    throw new CertificateError(
      memberFile,
      `${identity}, but this node is ${self.id} of cluster ${self.clusterName}`,
    );
  }
  const uses: readonly string[] = certificate.keyUsage ?? [];
  if (!memberUses.every((use) => uses.includes(use)))
    throw new CertificateError(
      memberFile,
      "is not a member certificate: it must allow both server and client authentication",
    );
  const hasOwnHttp = exists(join(folder, "http.crt")) || exists(join(folder, "http.key"));
  const expiries = authorities.map(({ validTo }) => new Date(validTo).getTime());
  return {
    ca,
    caExpiresAt: new Date(Math.min(...expiries)),
    member,
    http: hasOwnHttp ? readPair(folder, "http", now) : member,
    adminHash: readAdminHash(join(folder, "admin.hash")),
    sequencerKey: readSequencerKey(join(folder, "sequencer.key")),
  };
}

/** Returns the file whose certificate expires first, with its expiry time. */
export function firstToExpire({ caExpiresAt, member, http }: NodeCertificates): {
  readonly file: "node.crt" | "http.crt" | "ca.crt";
  readonly at: Date;
} {
  const expiries = [
    { file: "node.crt", at: member.expiresAt },
    { file: "http.crt", at: http.expiresAt },
    { file: "ca.crt", at: caExpiresAt },
  ] as const;
  return expiries.reduce((first, one) => (one.at < first.at ? one : first));
}

/**
 * Returns the names in the certificate that is presented to clients, if none of them matches `host`. Clients
 * that connect to `host` would reject such a certificate.
 */
export function mismatchedNames({ http }: NodeCertificates, host: string): string | undefined {
  const certificate = new X509Certificate(http.certificate);
  if (coversHost(certificate, host)) return undefined;
  return certificate.subjectAltName ?? certificate.subject.replaceAll("\n", ", ");
}

/**
 * Returns true if the certificate is valid for `host`, a DNS name or an IP address. Supports wildcard
 * certificates.
 */
export function coversHost(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

function readSequencerKey(file: string): string | undefined {
  if (!exists(file)) return undefined;
  const key = readSecretFile(file);
  try {
    if (createPrivateKey(key).asymmetricKeyType === "ed25519") return key;
  } catch {
    // The error is reported below, as it is for a key of the wrong type.
  }
  throw new CertificateError(file, "is not a PEM-encoded Ed25519 key");
}

function readAdminHash(file: string): string | undefined {
  if (!exists(file)) return undefined;
  const text = readTextFile(file).trim();
  if (/^[0-9a-f]{64}$/.test(text)) return text;
  throw new CertificateError(file, "is not a token hash: expected 64 lowercase hex digits");
}

/** Reads and validates a certificate and its private key. Throws CertificateError. */
export function readPair(folder: string, name: "node" | "http", now: Date): CertificatePair {
  const certificateFile = join(folder, `${name}.crt`);
  const keyFile = join(folder, `${name}.key`);
  const certificate = readTextFile(certificateFile);
  const key = readSecretFile(keyFile);
  const first = certificatesIn(certificateFile, certificate)[0] as X509Certificate;
  checkDates(certificateFile, first, now);
  let isMatchingKey: boolean;
  try {
    isMatchingKey = publicKeyOf(key).equals(first.publicKey);
  } catch {
    throw new CertificateError(keyFile, "is not an unencrypted PEM private key");
  }
  if (!isMatchingKey)
    throw new CertificateError(keyFile, `does not match ${name}.crt: one of the two is out of date`);
  try {
    // Parses the whole chain and rejects anything too weak for TLS.
    createSecureContext({ cert: certificate, key });
  } catch (error) {
    throw new CertificateError(certificateFile, `cannot be used for TLS (${(error as Error).message})`);
  }
  return { certificate, key, expiresAt: new Date(first.validTo) };
}

function checkDates(file: string, { validFrom, validTo }: X509Certificate, now: Date): void {
  if (new Date(validTo) <= now)
    throw new CertificateError(
      file,
      `expired on ${validTo}`,
      basename(file) === "ca.crt" ? rotateRemedy : remedyFor(file),
    );
  if (new Date(validFrom) > now)
    throw new CertificateError(
      file,
      `is not valid until ${validFrom}`,
      `Check this host's clock. If it is correct, the file is invalid. ${remedyFor(file)}`,
    );
}

export const certificateBlock = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Parses the certificates in a PEM file. Throws CertificateError if there are none. */
function certificatesIn(file: string, text: string): readonly X509Certificate[] {
  const blocks = text.match(certificateBlock) ?? [];
  try {
    if (blocks.length > 0) return blocks.map((one) => new X509Certificate(one));
  } catch {
    // The error is reported below, as it is for a file without certificates.
  }
  throw new CertificateError(file, "does not contain a PEM certificate");
}

function readTextFile(file: string): string {
  try {
    return readFileSync(file, "utf8");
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

/** Reads a secret file. Throws CertificateError if it is world-readable. */
function readSecretFile(file: string): string {
  const text = readTextFile(file);
  if (process.platform === "win32" || (statSync(file).mode & 0o004) === 0) return text;
  throw new CertificateError(
    file,
    "is world-readable",
    `Restrict its permissions: chmod o-rwx ${file} (for a Kubernetes secret, set defaultMode: 0440)`,
  );
}

/**
 * Returns true if the file exists, or if stat fails for another reason. In the latter case, the subsequent
 * read reports the error.
 */
function exists(file: string): boolean {
  try {
    return statSync(file, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return true;
  }
}
