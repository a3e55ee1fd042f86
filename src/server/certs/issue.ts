/**
 * Creates a cluster's CA and issues member certificates (RFC 5280). Always uses ECDSA with P-256 and SHA-256.
 */
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import {
  bits,
  boolean,
  type Der,
  integer,
  numbered,
  objectId,
  octets,
  sequence,
  set,
  time,
  utf8,
} from "./der.ts";
import { pemOf } from "./pem.ts";

/** A certificate and its private key, both PEM-encoded. */
export interface IssuedCertificate {
  readonly certificate: string;
  readonly key: string;
}

export interface Validity {
  readonly from: Date;
  readonly to: Date;
}

const dayMs = 86_400_000;

/** Returns a validity period that is backdated by one day to tolerate clock skew. */
export function validFor(days: number, now: Date): Validity {
  return { from: new Date(now.getTime() - dayMs), to: new Date(now.getTime() + days * dayMs) };
}

/** Creates a self-signed CA for the cluster. */
export function createAuthority(clusterName: string, validity: Validity): IssuedCertificate {
  const { privateKey, publicKey } = generateKeys();
  const id = keyId(publicKey);
  // Include the key ID, because the old and the new CA need distinct names during a rotation.
  const name = nameOf(`Holdfast ${clusterName} ${id.toString("hex").slice(0, 8)}`);
  const extensions = [
    extension("2.5.29.19", sequence(boolean(true)), true),
    // Key usage: keyCertSign and cRLSign.
    extension("2.5.29.15", bits(Uint8Array.of(0x06), 1), true),
    extension("2.5.29.14", octets(id)),
  ];
  return signCertificate(
    { subject: name, issuer: name, validity, publicKey, extensions },
    privateKey,
    privateKey,
  );
}

export interface MemberNames {
  readonly clusterName: string;
  readonly id: string;
  /** The host names and IP addresses at which clients and peers reach the member. */
  readonly hosts: readonly string[];
}

/** Returns the URI that identifies a member in its certificate. */
export function memberUri({ clusterName, id }: Pick<MemberNames, "clusterName" | "id">): string {
  return `holdfast://${clusterName}/${id}`;
}

/** Issues a member certificate that is valid on both ports, for server and client authentication. */
export function issueMember(
  authority: IssuedCertificate,
  names: MemberNames,
  validity: Validity,
): IssuedCertificate {
  const { id, hosts } = names;
  return issue(authority, { name: id, uris: [memberUri(names)], hosts, uses: memberUses }, validity);
}

/** serverAuth and clientAuth (RFC 5280 §4.2.1.12). */
export const memberUses: readonly string[] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];

export interface CertificateSubject {
  readonly name: string;
  readonly uris: readonly string[];
  readonly hosts: readonly string[];
  readonly uses: readonly string[];
}

export function issue(
  authority: IssuedCertificate,
  { name, uris, hosts, uses }: CertificateSubject,
  validity: Validity,
): IssuedCertificate {
  const signer = new X509Certificate(authority.certificate);
  const { privateKey, publicKey } = generateKeys();
  const extensions = [
    extension("2.5.29.19", sequence(), true),
    // Key usage: digitalSignature.
    extension("2.5.29.15", bits(Uint8Array.of(0x80), 7), true),
    extension("2.5.29.37", sequence(...uses.map(objectId))),
    extension("2.5.29.17", sequence(...uris.map(uriName), ...hosts.map(hostName))),
    extension("2.5.29.14", octets(keyId(publicKey))),
    extension("2.5.29.35", sequence(numbered(0, keyId(signer.publicKey)))),
  ];
  const issuer = nameOf(signer.subject.replace(/^CN=/, ""));
  const template = { subject: nameOf(name), issuer, validity, publicKey, extensions };
  return signCertificate(template, createPrivateKey(authority.key), privateKey);
}

function generateKeys(): { readonly privateKey: KeyObject; readonly publicKey: KeyObject } {
  return generateKeyPairSync("ec", { namedCurve: "P-256" });
}

interface CertificateTemplate {
  readonly subject: Der;
  readonly issuer: Der;
  readonly validity: Validity;
  readonly publicKey: KeyObject;
  readonly extensions: readonly Der[];
}

const ecdsaWithSha256 = sequence(objectId("1.2.840.10045.4.3.2"));

function signCertificate(
  template: CertificateTemplate,
  signer: KeyObject,
  key: KeyObject,
): IssuedCertificate {
  const { subject, issuer, validity, publicKey, extensions } = template;
  const serial = randomBytes(16);
  // Ensure that the serial number is positive and has no leading zero byte.
  serial[0] = ((serial[0] ?? 0) & 0x7f) | 0x40;
  const content = sequence(
    numbered(0, integer(Uint8Array.of(2)), true),
    integer(serial),
    ecdsaWithSha256,
    issuer,
    sequence(time(validity.from), time(validity.to)),
    subject,
    publicKey.export({ type: "spki", format: "der" }),
    numbered(3, sequence(...extensions), true),
  );
  const signed = sequence(content, ecdsaWithSha256, bits(sign("sha256", content, signer)));
  return {
    certificate: new X509Certificate(signed).toString(),
    key: pemOf(key),
  };
}

function extension(id: string, content: Der, isCritical = false): Der {
  return sequence(objectId(id), ...(isCritical ? [boolean(true)] : []), octets(content));
}

function nameOf(commonName: string): Der {
  return sequence(set(sequence(objectId("2.5.4.3"), utf8(commonName))));
}

function uriName(uri: string): Der {
  return numbered(6, Buffer.from(uri, "latin1"));
}

function hostName(host: string): Der {
  return isIP(host) === 0 ? numbered(2, Buffer.from(host, "latin1")) : numbered(7, addressBytes(host));
}

/** Returns the 4 bytes of an IPv4 address or the 16 bytes of an IPv6 address. */
function addressBytes(address: string): Uint8Array {
  if (isIP(address) === 4) return Uint8Array.from(address.split(".").map(Number));
  // URL normalizes an IPv6 address to hex groups with at most one `::`.
  const [before = "", after] = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const groups = (text: string): readonly string[] => (text === "" ? [] : text.split(":"));
  const head = groups(before);
  const tail = groups(after ?? "");
  const gap = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return Uint8Array.from(
    [...head, ...gap, ...tail].flatMap((group) => {
      const value = Number.parseInt(group, 16);
      return [value >> 8, value & 0xff];
    }),
  );
}

function keyId(key: KeyObject): Buffer {
  return createHash("sha256")
    .update(key.export({ type: "spki", format: "der" }))
    .digest()
    .subarray(0, 20);
}
