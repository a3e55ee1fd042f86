/**
 * Manages the directory that holds a cluster's CA and one subdirectory per member. `holdfast cert` writes
 * these files:
 *
 *    ca.key                    CA private key; must not be copied to any node
 *    ca.crt                    CA certificate, for clients; also copied to each member's directory
 *    ca-next.key ca-next.crt   the next CA, during a rotation
 *    admin.token               the initial admin token, with all permissions
 *    curl                      options for `curl -K`: CA, token, redirects
 *    sequencer.key             only with an external CA; otherwise it is derived from ca.key
 *    sequencer.pub             for resources that verify signed sequencers
 *    n1/                       ca.crt node.crt node.key admin.hash sequencer.key (read by folder.ts)
 */
import { createHash, generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tokenBytes, tokenOf } from "../../api/tokens.ts";
import { publicKeyBlock, publicPartOf, sequencerKeyOf } from "../../fencing/signature.ts";
import { coversHost, readPair } from "./folder.ts";
import {
  createAuthority,
  type IssuedCertificate,
  issueMember,
  type MemberNames,
  memberUri,
  validFor,
} from "./issue.ts";
import { CertificateError, certificateBlock, pemOf } from "./pem.ts";

const authorityDays = 3_650;
const memberDays = 400;

export interface CertificateRenewal {
  /** True if this call created the CA. */
  readonly isNew: boolean;
  /** The members whose directories changed, each with the reason for the change. */
  readonly issued: readonly { readonly id: string; readonly why: string; readonly expiresAt: Date }[];
  /** The CA rotation step that was performed, or undefined if no rotation was requested. */
  readonly rotation: Rotation | undefined;
  /** True if this call created the admin token. */
  readonly isNewAdmin: boolean;
  /** The members whose certificates were left unchanged. */
  readonly kept: readonly { readonly id: string; readonly expiresAt: Date }[];
}

/**
 * A CA rotation has three steps: trust both CAs, sign with the new one, and stop trusting the old one. The
 * operator copies the directories to the nodes after each step. Every node therefore always trusts all of its
 * peers' certificates.
 */
export type Rotation = "both-trusted" | "new-signs" | "old-gone";

/**
 * Creates missing files and renews certificates that are due for renewal. If `isForced` is set, renews all
 * member certificates. Throws CertificateError.
 */
export function renewCertificates(
  folder: string,
  members: readonly MemberNames[],
  {
    now,
    isForced = false,
    isNewAdmin: isReplacing = false,
    isRotating = false,
  }: {
    readonly now: Date;
    readonly isForced?: boolean;
    readonly isNewAdmin?: boolean;
    readonly isRotating?: boolean;
  },
): CertificateRenewal {
  const clusterName = members[0]?.clusterName ?? "";
  for (const path of [folder, ...members.map(({ id }) => join(folder, id))]) checkNotWritableByOthers(path);
  if (readIfExists(join(folder, "sequencer.key")) !== undefined)
    throw new CertificateError(
      folder,
      "is set up for an external CA, whose certificates this command would overwrite",
      "Add --external, or pass another directory with --to",
    );
  const opened = openAuthority(folder, members, now);
  const rotation = isRotating ? rotate(folder, clusterName, now) : undefined;
  const { authority, isNew } = isRotating ? openAuthority(folder, members, now) : opened;
  const { hash, isNewAdmin } = openAdmin(folder, isReplacing);
  const sequencerKey = sequencerKeyOf(authority.key);
  writePublicKeys(folder, authority.certificate, publicPartOf(sequencerKey));
  const issued: CertificateRenewal["issued"][number][] = [];
  const kept: CertificateRenewal["kept"][number][] = [];
  for (const member of members) {
    const memberDir = join(folder, member.id);
    const before = readCertificate(join(memberDir, "node.crt"));
    const why = isForced
      ? "requested"
      : (reasonToRenew(before, member, authority, now) ?? damageOf(memberDir, now));
    const hashFile = join(memberDir, "admin.hash");
    const hasHashChanged = readIfExists(hashFile)?.trim() !== hash;
    createFolder(memberDir);
    if (hasHashChanged) write(hashFile, `${hash}\n`, false);
    if (readIfExists(join(memberDir, "sequencer.key")) !== sequencerKey)
      write(join(memberDir, "sequencer.key"), sequencerKey, true);
    const hasTrustChanged = readIfExists(join(memberDir, "ca.crt")) !== authority.certificate;
    if (hasTrustChanged) write(join(memberDir, "ca.crt"), authority.certificate, false);
    if (why === undefined && (hasHashChanged || hasTrustChanged)) {
      const changed = hasHashChanged ? "admin token changed" : "trusted CAs changed";
      issued.push({ id: member.id, why: changed, expiresAt: new Date(before?.validTo ?? 0) });
      continue;
    }
    if (why === undefined) {
      kept.push({ id: member.id, expiresAt: new Date(before?.validTo ?? 0) });
      continue;
    }
    const validity = validFor(memberDays, now);
    const { certificate, key } = issueMember(authority, member, validity);
    // Write the key last. A node that reloads between the two writes sees a mismatched certificate and key,
    // and keeps using the old pair.
    write(join(memberDir, "node.crt"), certificate, false);
    write(join(memberDir, "node.key"), key, true);
    issued.push({ id: member.id, why, expiresAt: validity.to });
  }
  return { isNew, isNewAdmin, rotation, issued, kept };
}

/**
 * Writes the files that an external CA does not supply: the admin token and the sequencer keys. Keeps those
 * that exist, so that a cluster can change its CA without changing either. Throws CertificateError.
 */
export function prepareForExternalCa(
  folder: string,
  ids: readonly string[],
  { isNewAdmin: isReplacing = false }: { readonly isNewAdmin?: boolean },
): { readonly isNewAdmin: boolean } {
  const memberDirs = ids.map((id) => join(folder, id));
  for (const path of [folder, ...memberDirs]) checkNotWritableByOthers(path);
  const hasAdmin = memberDirs.some((path) => readIfExists(join(path, "admin.hash")) !== undefined);
  if (hasAdmin && !isReplacing && readIfExists(join(folder, "admin.token")) === undefined)
    throw new CertificateError(
      join(folder, "admin.token"),
      "is missing, but the members already have an admin token",
      "Run this command on the host that has the file, or replace the token with --new-admin",
    );
  const [sequencerKey = pemOf(generateKeyPairSync("ed25519").privateKey)] = [folder, ...memberDirs].flatMap(
    (path) => readIfExists(join(path, "sequencer.key")) ?? [],
  );
  createFolder(folder);
  const { hash, isNewAdmin } = openAdmin(folder, isReplacing);
  write(join(folder, "sequencer.key"), sequencerKey, true);
  const publicKey = publicPartOf(sequencerKey);
  if (readIfExists(join(folder, "sequencer.pub"))?.includes(publicKey.trim()) !== true)
    write(join(folder, "sequencer.pub"), publicKey, false);
  for (const path of memberDirs) {
    createFolder(path);
    write(join(path, "admin.hash"), `${hash}\n`, false);
    write(join(path, "sequencer.key"), sequencerKey, true);
  }
  return { isNewAdmin };
}

/**
 * Throws if the directory is group- or world-writable, because anyone who can replace its `admin.hash` gains
 * admin access. Nodes do not run this check, because Kubernetes mounts secret volumes with a world-writable
 * mode even though they are read-only.
 */
function checkNotWritableByOthers(path: string): void {
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  if (process.platform === "win32" || (mode & 0o022) === 0) return;
  throw new CertificateError(
    path,
    "is writable by other users, who may have planted files in it",
    `Remove any files that are not yours, then run: chmod go-w ${path}`,
  );
}

function openAuthority(
  folder: string,
  members: readonly MemberNames[],
  now: Date,
): { readonly authority: IssuedCertificate; readonly isNew: boolean } {
  const certificateFile = join(folder, "ca.crt");
  const keyFile = join(folder, "ca.key");
  const certificate = readIfExists(certificateFile);
  const key = readIfExists(keyFile);
  if (certificate !== undefined && key !== undefined)
    return { authority: { certificate, key }, isNew: false };
  if (certificate !== undefined || key !== undefined) {
    const missing = key === undefined ? keyFile : certificateFile;
    const remedy =
      "Run this command on the host where the CA was created, or pass another directory with --to to create a new CA";
    throw new CertificateError(missing, "is missing, but the CA needs both ca.crt and ca.key", remedy);
  }
  // This host may be a node that has only its own certificate directory. If a new CA were created here, the
  // other members would reject the node.
  const signed = members
    .map(({ id }) => join(folder, id, "node.crt"))
    .find((file) => readIfExists(file) !== undefined);
  if (signed !== undefined)
    throw new CertificateError(
      signed,
      "was issued by a CA whose ca.key is not in the parent directory",
      "Run this command on the host that has ca.key. If the key is lost, pass another directory with --to to create a new CA, and copy it to all nodes at the same time. Clients cannot connect until they have the new ca.crt",
    );
  const authority = createAuthority(members[0]?.clusterName ?? "", validFor(authorityDays, now));
  createFolder(folder);
  write(keyFile, authority.key, true);
  write(certificateFile, authority.certificate, false);
  return { authority, isNew: true };
}

/** Performs the next step of a CA rotation. The first certificate in `ca.crt` is the signing CA. */
function rotate(folder: string, clusterName: string, now: Date): Rotation {
  const file = (name: string): string => join(folder, name);
  const trusted = (readIfExists(file("ca.crt")) ?? "").match(certificateBlock) ?? [];
  const next = { certificate: readIfExists(file("ca-next.crt")), key: readIfExists(file("ca-next.key")) };
  if (next.certificate !== undefined && next.key !== undefined) {
    const others = trusted.filter((one) => one.trim() !== next.certificate?.trim());
    write(file("ca.key"), next.key, true);
    write(file("ca.crt"), [next.certificate.trim(), ...others, ""].join("\n"), false);
    rmSync(file("ca-next.key"));
    rmSync(file("ca-next.crt"));
    return "new-signs";
  }
  const [signer = ""] = trusted;
  if (trusted.length > 1) {
    write(file("ca.crt"), `${signer}\n`, false);
    return "old-gone";
  }
  const created = createAuthority(clusterName, validFor(authorityDays, now));
  write(file("ca-next.key"), created.key, true);
  write(file("ca-next.crt"), created.certificate, false);
  write(file("ca.crt"), `${signer}\n${created.certificate}`, false);
  return "both-trusted";
}

/**
 * Writes `sequencer.pub`, which contains one public sequencer key derived from each trusted CA. Resources can
 * then accept sequencers signed under any of those CAs.
 */
function writePublicKeys(folder: string, trusted: string, own: string): void {
  const file = join(folder, "sequencer.pub");
  const next = readIfExists(join(folder, "ca-next.key"));
  const isChanging = (trusted.match(certificateBlock) ?? []).length > 1;
  const before = isChanging ? (readIfExists(file)?.match(publicKeyBlock) ?? []) : [];
  const keys = [own, ...(next === undefined ? [] : [publicPartOf(sequencerKeyOf(next))]), ...before];
  write(file, `${[...new Set(keys.map((key) => key.trim()))].join("\n")}\n`, false);
}

/**
 * Loads or creates the admin token. When creating it, also writes a curl config file that sends the token.
 */
function openAdmin(
  folder: string,
  isReplacing: boolean,
): { readonly hash: string; readonly isNewAdmin: boolean } {
  const file = join(folder, "admin.token");
  const before = isReplacing ? undefined : readIfExists(file)?.trim();
  const token = before ?? tokenOf(randomBytes(tokenBytes));
  if (before === undefined) {
    write(file, `${token}\n`, true);
    const options = [
      `cacert = "${join(folder, "ca.crt")}"`,
      `header = "Holdfast-Token: ${token}"`,
      "location",
      "silent",
      "show-error",
    ];
    write(join(folder, "curl"), `${options.join("\n")}\n`, true);
  }
  return { hash: createHash("sha256").update(token).digest("hex"), isNewAdmin: before === undefined };
}

/** Returns why the certificate must be renewed, or undefined if it is not due for renewal yet. */
function reasonToRenew(
  before: X509Certificate | undefined,
  member: MemberNames,
  authority: IssuedCertificate,
  now: Date,
): string | undefined {
  if (before === undefined) return "new";
  if (!before.verify(new X509Certificate(authority.certificate).publicKey)) return "issued by another CA";
  const from = new Date(before.validFrom).getTime();
  const to = new Date(before.validTo).getTime();
  if (now.getTime() > to - (to - from) / 3) return "less than a third of its lifetime remains";
  const names = before.subjectAltName ?? "";
  const isNamed = names.split(", ").includes(`URI:${memberUri(member)}`);
  const coversHosts = member.hosts.every((host) => coversHost(before, host));
  return isNamed && coversHosts ? undefined : "names changed";
}

/**
 * Returns a renewal reason if the node would fail to load its certificate and key. Otherwise returns
 * undefined.
 */
function damageOf(memberDir: string, now: Date): string | undefined {
  try {
    readPair(memberDir, "node", now);
    return undefined;
  } catch (error) {
    if (error instanceof CertificateError) return "damaged";
    throw error;
  }
}

function readCertificate(file: string): X509Certificate | undefined {
  const text = readIfExists(file);
  if (text === undefined) return undefined;
  try {
    return new X509Certificate(text);
  } catch {
    return undefined;
  }
}

/** Returns the contents of the file, or undefined if it does not exist. */
function readIfExists(file: string): string | undefined {
  return statSync(file, { throwIfNoEntry: false }) === undefined ? undefined : readFileSync(file, "utf8");
}

function createFolder(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
}

/** Replaces the file atomically, so that readers never see a partial write. */
function write(file: string, text: string, isSecret: boolean): void {
  const tempFile = `${file}.new`;
  writeFileSync(tempFile, text, { mode: isSecret ? 0o600 : 0o644 });
  chmodSync(tempFile, isSecret ? 0o600 : 0o644);
  renameSync(tempFile, file);
}
