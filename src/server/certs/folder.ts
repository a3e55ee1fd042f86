/**
 * Reads one node's certificates from its directory (`<security.tls>/<id>`). Loading is all-or-nothing: a
 * partially copied directory or a mismatched key is rejected. The error names the file and the fix.
 *
 *     ca.crt               the root CAs that members trust; two during a CA rotation
 *     node.crt  node.key   this member's identity and its intermediate CAs, presented to peers and clients
 *     http.crt  http.key   optional: presented to clients instead of node.crt
 *     admin.hash           SHA-256 of the initial admin token
 *     sequencer.key        signs sequencers; the same on all nodes
 */
import { type KeyObject, X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import { isIP } from "node:net";
import { basename, join } from "node:path";
import { createSecureContext } from "node:tls";
import { buildChain, externalIssuerOf, isIssuedBy, isValidAt } from "./chain.ts";
import { memberUses } from "./issue.ts";
import { expectedName, type MemberNaming, memberIn } from "./member-name.ts";
import { CertificateError, pemOf, readCertificates, readPrivateKey, readTextFile } from "./pem.ts";

export { CertificateError };

/** The validity period of one certificate, and where it came from. */
export interface Lifetime {
  readonly file: string;
  readonly startsAt: Date;
  readonly expiresAt: Date;
  /** The issuer's name. Undefined if `holdfast cert` issued the certificate. */
  readonly externalIssuer: string | undefined;
}

export interface CertificatePair extends Lifetime {
  /** PEM. The leaf certificate, followed by its intermediate CAs in order. */
  readonly certificate: string;
  readonly key: string;
}

export interface NodeCertificates {
  readonly ca: string;
  /** The CA that expires first in this member's chain. */
  readonly authority: Lifetime;
  /** The value of `security.memberIdentity` under which these files were accepted. */
  readonly memberIdentity: string | undefined;
  readonly member: CertificatePair;
  /** The certificate presented to clients. */
  readonly http: CertificatePair;
  /** Hex-encoded SHA-256 of the initial admin token, or undefined if `admin.hash` does not exist. */
  readonly adminHash: string | undefined;
  /** The PEM key that signs sequencers, or undefined if `sequencer.key` does not exist. */
  readonly sequencerKey: string | undefined;
}

export interface FolderOwner extends MemberNaming {
  readonly id: string;
}

/** Reads and validates a node's certificate directory. Throws CertificateError. */
export function readNodeFolder(folder: string, self: FolderOwner, now: Date): NodeCertificates {
  try {
    return readFiles(folder, self, now);
  } catch (error) {
    if (!(error instanceof CertificateError) || error.remedy !== undefined) throw error;
    throw new CertificateError(error.file, error.problem, remedyFor(error, externalCaOf(folder, self)));
  }
}

function readFiles(folder: string, self: FolderOwner, now: Date): NodeCertificates {
  const caFile = join(folder, "ca.crt");
  const memberFile = join(folder, "node.crt");
  const trusted = readCertificates(caFile);
  const { leaf, bundle, key } = readKeyAndBundle(folder, "node");
  const roots = trusted.filter((one) => isIssuedBy(one, one));
  const chain = buildChain(leaf, [...trusted, ...bundle], roots, now);
  const top = chain.at(-1) ?? leaf;
  if (!roots.includes(top)) throw incompleteChain(memberFile, top, roots.length > 0);
  const issuers = chain.slice(1);
  const lifetimes = issuers.map((one) =>
    checkedLifetime(trusted.includes(one) ? caFile : memberFile, one, now),
  );
  const member = pairOf(memberFile, chain.slice(0, -1), key, now);
  checkMember(memberFile, leaf, self);
  const hasOwnHttp = exists(join(folder, "http.crt")) || exists(join(folder, "http.key"));
  return {
    // OpenSSL prefers a trusted intermediate, even an expired one, to the renewed one that a peer presents.
    ca: trusted.filter((one) => roots.includes(one) || isValidAt(one, now)).join(""),
    authority: earliestOf(lifetimes),
    memberIdentity: self.memberIdentity,
    member,
    http: hasOwnHttp ? readPair(folder, "http", now) : member,
    adminHash: readAdminHash(join(folder, "admin.hash")),
    sequencerKey: readSequencerKey(join(folder, "sequencer.key")),
  };
}

/** `top` is the last certificate of the partial chain. */
function incompleteChain(file: string, top: X509Certificate, hasRoot: boolean): CertificateError {
  const problem = "is not signed by any CA in the ca.crt next to it";
  const issuer = externalIssuerOf(top);
  if (issuer === undefined) return new CertificateError(file, problem);
  return new CertificateError(
    file,
    `${problem}: ${hasRoot ? "" : "ca.crt contains no self-signed root, and "}the chain ends at the issuer "${issuer}"`,
    "Put the root CA in ca.crt, and every intermediate CA in node.crt",
  );
}

function checkMember(file: string, certificate: X509Certificate, self: FolderOwner): void {
  const named = memberIn(certificate, self);
  if (named === undefined) {
    const setting = self.memberIdentity === undefined ? " (or set security.memberIdentity)" : "";
    throw new CertificateError(
      file,
      `does not identify exactly one member: found ${certificate.subjectAltName ?? "no subject alternative names"}, expected ${expectedName(self, self.id)}${setting}`,
    );
  }
  if (named.clusterName !== self.clusterName || named.id !== self.id)
    throw new CertificateError(
      file,
      `belongs to ${named.id} of cluster ${named.clusterName}, but this node is ${self.id} of cluster ${self.clusterName}: found ${certificate.subjectAltName}, expected ${expectedName(self, self.id)}`,
    );
  // Node.js calls the extended key usage `keyUsage`. A certificate without that extension allows every use.
  const uses: readonly string[] = certificate.keyUsage ?? memberUses;
  if (!memberUses.every((use) => uses.includes(use)))
    throw new CertificateError(
      file,
      "is not a member certificate: it must allow both server and client authentication",
    );
}

/** Describes the external CA that the directory uses. Returns undefined if it uses `holdfast cert`. */
function externalCaOf(folder: string, { memberIdentity }: FolderOwner): string | undefined {
  for (const name of ["node.crt", "ca.crt"]) {
    try {
      const certificates = readCertificates(join(folder, name));
      const first = certificates.find(({ ca }) => !ca) ?? certificates[0];
      const issuer = first && externalIssuerOf(first);
      return issuer === undefined ? undefined : `"${issuer}"`;
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
    }
  }
  return memberIdentity === undefined ? undefined : "your CA";
}

/** Returns the advice for replacing an invalid file, which depends on who issued it. */
function remedyFor({ file, problem }: CertificateError, externalCa: string | undefined): string {
  const name = basename(file);
  if (name.startsWith("http."))
    return "Get http.crt and http.key from the certificate's issuer and install both together, or remove both to present node.crt to clients";
  if (externalCa !== undefined)
    return /^(ca|node)\./.test(name)
      ? `Get new files from ${externalCa}`
      : "Copy it again from the host where you ran `holdfast cert --external`";
  // `holdfast cert` does not replace an expired CA by itself, because that CA signed every certificate in use.
  return name === "ca.crt" && problem.startsWith("expired")
    ? "If the other nodes have a newer CA, copy this node's current directory from the host that has ca.key. Otherwise run " +
        "`holdfast cert --config FILE --rotate` three times there, then copy each node's directory to that node, and ca.crt to all clients"
    : "Regenerate it with `holdfast cert --config FILE` on the host that has ca.key, then copy the node's whole directory here";
}

/** Returns the lifetime of the certificate that expires first, among those that this node depends on. */
export function firstToExpire({ authority, member, http }: NodeCertificates): Lifetime {
  return earliestOf([member, http, authority]);
}

function earliestOf(lifetimes: readonly Lifetime[]): Lifetime {
  return lifetimes.reduce((first, one) => (one.expiresAt < first.expiresAt ? one : first));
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
  const key = readPrivateKey(file);
  if (key.asymmetricKeyType === "ed25519") return pemOf(key);
  throw new CertificateError(file, "is not a PEM-encoded Ed25519 key");
}

function readAdminHash(file: string): string | undefined {
  if (!exists(file)) return undefined;
  const text = readTextFile(file).trim();
  if (/^[0-9a-f]{64}$/.test(text)) return text;
  throw new CertificateError(file, "is not a token hash: expected 64 lowercase hex digits");
}

/** Reads a certificate and its private key, without requiring a trusted root. Throws CertificateError. */
export function readPair(folder: string, name: "node" | "http", now: Date): CertificatePair {
  const { leaf, bundle, key } = readKeyAndBundle(folder, name);
  // Keep certificates outside the chain, because a client may need them to reach another root.
  const ordered = new Set([...buildChain(leaf, bundle, [], now), ...bundle]);
  return pairOf(join(folder, `${name}.crt`), [...ordered], key, now);
}

/** The leaf is the certificate that matches the key, wherever it is in the file. */
function readKeyAndBundle(
  folder: string,
  name: "node" | "http",
): { readonly leaf: X509Certificate; readonly bundle: readonly X509Certificate[]; readonly key: KeyObject } {
  const bundle = readCertificates(join(folder, `${name}.crt`));
  const keyFile = join(folder, `${name}.key`);
  const key = readPrivateKey(keyFile);
  // A renewal may keep the key and leave the old certificate in the file.
  const [leaf] = bundle
    .filter((one) => one.checkPrivateKey(key))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
  if (leaf !== undefined) return { leaf, bundle, key };
  throw new CertificateError(keyFile, `does not match ${name}.crt: one of the two is out of date`);
}

function pairOf(file: string, chain: readonly X509Certificate[], key: KeyObject, now: Date): CertificatePair {
  const lifetime = checkedLifetime(file, chain[0] as X509Certificate, now);
  const pair = { ...lifetime, certificate: chain.join(""), key: pemOf(key) };
  try {
    // Rejects anything too weak for TLS.
    createSecureContext({ cert: pair.certificate, key: pair.key });
  } catch (error) {
    throw new CertificateError(file, `cannot be used for TLS (${(error as Error).message})`);
  }
  return pair;
}

/** Throws CertificateError unless the certificate is valid at `now`. */
function checkedLifetime(file: string, certificate: X509Certificate, now: Date): Lifetime {
  const { validFrom, validTo, ca, subject } = certificate;
  const externalIssuer = externalIssuerOf(certificate);
  const which =
    ca && externalIssuer !== undefined ? `has the CA "${subject.replaceAll("\n", ", ")}", which ` : "";
  const [startsAt, expiresAt] = [new Date(validFrom), new Date(validTo)];
  if (expiresAt <= now) throw new CertificateError(file, `${which}expired on ${validTo}`);
  if (startsAt > now)
    throw new CertificateError(
      file,
      `${which}is not valid until ${validFrom}, unless this host's clock is wrong`,
    );
  return { file: basename(file), startsAt, expiresAt, externalIssuer };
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
