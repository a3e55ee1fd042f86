/**
 * Reloads certificates while the node is running. Rereads the files periodically and on a signal, and
 * compares their contents to detect changes. File system events are not used, because they miss files
 * replaced through symlinks, such as mounted secrets. If the new files are invalid, the reloader keeps the
 * old certificates and logs the reason.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../../base/logger.ts";
import type { MemberProblem } from "../../base/member-problems.ts";
import {
  CertificateError,
  type FolderOwner,
  firstToExpire,
  type Lifetime,
  mismatchedNames,
  type NodeCertificates,
  readNodeFolder,
} from "./folder.ts";
import { handshakeErrorOf } from "./handshake.ts";
import { type NameMismatch, nameMismatchOf } from "./names.ts";

/** The TLS settings of one port. */
export interface PortTls {
  readonly certificates: Pick<CertificateReloader, "current" | "follow">;
  /** Returns true while a running cluster is migrating to TLS and still accepts plaintext connections. */
  readonly isPlainAllowed: () => boolean;
}

export interface ReloaderOptions {
  readonly folder: string;
  readonly self: FolderOwner;
  /**
   * The host part of this node's `http` address in the cluster file. Other nodes redirect clients to this
   * host.
   */
  readonly host: string;
  /** `security.hosts`. */
  readonly hosts?: readonly string[];
  readonly log: Logger;
}

const dayMs = 86_400_000;
/** Expiry warnings start in the last sixth of a certificate's lifetime, but at most this long before its end. */
const expiryWarningMsMax = 30 * dayMs;
const rereadDelaysMs = [50, 250, 1_000];

/**
 * Loads a node's certificates when it starts, which may be in the middle of a renewal. Rejects with
 * CertificateError if the files stay invalid.
 */
export async function loadCertificates(options: ReloaderOptions): Promise<CertificateReloader> {
  const reloader = await readSettled(options);
  // Only a warning, because a single node can run on a chain that peers would reject.
  const rejection = await handshakeErrorOf(options.folder, reloader.current);
  if (rejection !== undefined) options.log("warn", "tls-chain", { text: rejection.message });
  return reloader;
}

/** A renewal replaces the key and the certificate one after the other, so they can briefly mismatch. */
async function readSettled(options: ReloaderOptions): Promise<CertificateReloader> {
  for (const delayMs of rereadDelaysMs) {
    try {
      return new CertificateReloader(options);
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
    }
    await sleep(delayMs);
  }
  return new CertificateReloader(options);
}

export class CertificateReloader {
  #current: NodeCertificates;
  readonly #options: ReloaderOptions;
  readonly #subscribers: ((certificates: NodeCertificates) => void)[] = [];
  /** The most recent reload error, kept so that it is logged only once. */
  #lastError = "";
  #hosts: readonly string[];
  #mismatch: NameMismatch | undefined;
  /** Serializes reloads, so that older files never replace newer ones. */
  #reloading: Promise<unknown> = Promise.resolve();
  #self: FolderOwner;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  /** Throws CertificateError if the initial load fails. */
  constructor(options: ReloaderOptions) {
    this.#options = options;
    this.#self = options.self;
    this.#hosts = options.hosts ?? [];
    this.#current = this.#read();
    this.#checkHost();
    this.#maybeWarnExpiry();
  }

  get current(): NodeCertificates {
    return this.#current;
  }

  /** Returns the reasons why clients or peers would reject the current certificates. */
  problems(): readonly MemberProblem[] {
    const isExpired = firstToExpire(this.#current).expiresAt.getTime() <= Date.now();
    return [
      ...(isExpired ? ["certificate-expired" as const] : []),
      ...(this.#mismatch?.isUsable === false ? ["certificate-name" as const] : []),
    ];
  }

  #read(): NodeCertificates {
    return readNodeFolder(this.#options.folder, this.#self, new Date());
  }

  /** Calls `use` immediately, and again whenever new certificates are loaded. */
  follow(use: (certificates: NodeCertificates) => void): void {
    this.#subscribers.push(use);
    use(this.#current);
  }

  /**
   * Rereads the files and switches to them if they have changed and are valid. A new `memberIdentity` takes
   * effect only together with files that are valid under it. Resolves to false if it rejects the files.
   */
  reload(
    {
      memberIdentity,
      hosts = this.#hosts,
    }: Pick<FolderOwner, "memberIdentity"> & Pick<ReloaderOptions, "hosts"> = this.#self,
  ): Promise<boolean> {
    this.#self = { ...this.#self, memberIdentity };
    this.#hosts = hosts;
    const reloaded = this.#reloading.then(async () => {
      await this.#load();
      this.#checkHost();
      this.#maybeWarnExpiry();
      return this.#lastError === "";
    });
    this.#reloading = Promise.allSettled([reloaded]);
    return reloaded;
  }

  async #load(): Promise<void> {
    let loaded: NodeCertificates;
    try {
      loaded = this.#read();
      this.#checkNames(loaded);
      await this.#checkHandshake(loaded);
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      if (error.message !== this.#lastError)
        this.#options.log("warn", "tls-kept", {
          text: `certificate reload failed, keeping the previous certificates: ${error.message}`,
        });
      this.#lastError = error.message;
      return;
    }
    this.#lastError = "";
    if (JSON.stringify(loaded) === JSON.stringify(this.#current)) return;
    this.#current = loaded;
    for (const use of this.#subscribers) use(loaded);
    this.#warnedAtMs = Number.NEGATIVE_INFINITY;
    const { file, expiresAt } = firstToExpire(loaded);
    this.#options.log("info", "tls-renewed", { expiresAt: expiresAt.toISOString(), file });
    // Warn again if the new certificate has the same fault.
    this.#mismatch = undefined;
  }

  /**
   * Throws CertificateError if the new certificate no longer covers this node's host, or no longer covers any name
   * that clients use.
   */
  #checkNames(loaded: NodeCertificates): void {
    const { host } = this.#options;
    const names = mismatchedNames(loaded, host);
    if (names === undefined) return;
    const firstCovered = (certificates: NodeCertificates): string | undefined =>
      [host, ...this.#hosts].find((name) => mismatchedNames(certificates, name) === undefined);
    const used = firstCovered(this.#current);
    if (used === undefined || (used !== host && firstCovered(loaded) !== undefined)) return;
    const setting = used === host ? "this node's http address" : "security.hosts";
    throw new CertificateError(
      join(this.#options.folder, loaded.http.file),
      `is valid for ${names}, but clients connect to ${used}`,
      `Get a certificate that also covers ${used}, or change ${setting} in the cluster file and restart the node`,
    );
  }

  /**
   * Throws CertificateError if peers would reject the new certificate, but accept the current one. A single node
   * can run on a chain that peers would reject, and must still be able to renew it.
   */
  async #checkHandshake(loaded: NodeCertificates): Promise<void> {
    const { folder } = this.#options;
    const current = this.#current;
    if (loaded.ca === current.ca && loaded.member.certificate === current.member.certificate) return;
    const error = await handshakeErrorOf(folder, loaded);
    if (error !== undefined && (await handshakeErrorOf(folder, current)) === undefined) throw error;
  }

  /** A certificate for other names does not stop the node, which can still vote and replicate. */
  #checkHost(): void {
    const { folder, host, log } = this.#options;
    const mismatch = nameMismatchOf(folder, this.#current, { host, hosts: this.#hosts });
    if (mismatch !== undefined && mismatch.text !== this.#mismatch?.text)
      log("warn", "tls-names", { text: mismatch.text });
    this.#mismatch = mismatch;
  }

  /** Warns once a day. */
  #maybeWarnExpiry(): void {
    const nowMs = Date.now();
    if (nowMs - this.#warnedAtMs < dayMs) return;
    const { member, http, authority } = this.#current;
    for (const lifetime of new Set([member, http, authority])) {
      const remainingMs = Math.max(0, lifetime.expiresAt.getTime() - nowMs);
      const lifetimeMs = lifetime.expiresAt.getTime() - lifetime.startsAt.getTime();
      if (remainingMs > Math.min(lifetimeMs / 6, expiryWarningMsMax)) continue;
      this.#warnedAtMs = nowMs;
      const days = Math.floor(remainingMs / dayMs);
      const remaining = days > 0 ? `${days} days` : `${Math.floor(remainingMs / 60_000)} minutes`;
      const what = `${lifetime === authority ? "a CA in " : ""}${join(this.#options.folder, lifetime.file)}`;
      const text = `${what} expires in ${remaining}: ${renewalHintFor(lifetime)}; no restart is needed`;
      this.#options.log("warn", "tls-ends", { days, text });
    }
  }
}

function renewalHintFor({ file, externalIssuer }: Lifetime): string {
  if (file === "http.crt")
    return "get a new certificate from its issuer and install it here with its http.key";
  if (externalIssuer !== undefined)
    return `get a new certificate from "${externalIssuer}" and install it here`;
  return file === "ca.crt"
    ? "rotate the CA in three steps with `holdfast cert --config FILE --rotate` on the host that has ca.key"
    : "run `holdfast cert --config FILE` on the host that has ca.key, then copy the node's directory here";
}
