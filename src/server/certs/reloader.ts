/**
 * Reloads certificates while the node is running. Rereads the files periodically and on a signal, and
 * compares their contents to detect changes. File system events are not used, because they miss files
 * replaced through symlinks, such as mounted secrets. If the new files are invalid, the reloader keeps the
 * old certificates and logs the reason.
 */

import { join } from "node:path";
import type { Logger } from "../../base/logger.ts";
import {
  CertificateError,
  firstToExpire,
  mismatchedNames,
  type NodeCertificates,
  readNodeFolder,
} from "./folder.ts";

/** The TLS settings of one port. */
export interface PortTls {
  readonly certificates: Pick<CertificateReloader, "current" | "follow">;
  /** Returns true while a running cluster is migrating to TLS and still accepts plaintext connections. */
  readonly isPlainAllowed: () => boolean;
}

export interface ReloaderOptions {
  readonly folder: string;
  readonly self: { readonly clusterName: string; readonly id: string };
  /**
   * The host part of this node's `http` address in the cluster file. Other nodes redirect clients to this
   * host.
   */
  readonly host: string;
  readonly log: Logger;
}

const dayMs = 86_400_000;
/** A daily expiry warning is logged starting this many days before a certificate expires. */
const expiryWarningDays = 30;

export class CertificateReloader {
  #current: NodeCertificates;
  readonly #options: ReloaderOptions;
  readonly #subscribers: ((certificates: NodeCertificates) => void)[] = [];
  /** The most recent reload error, kept so that it is logged only once. */
  #lastError = "";
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  /** Throws CertificateError if the initial load fails. */
  constructor(options: ReloaderOptions) {
    this.#options = options;
    this.#current = this.#read();
    this.#maybeWarnNames();
    this.#maybeWarnExpiry();
  }

  get current(): NodeCertificates {
    return this.#current;
  }

  #read(): NodeCertificates {
    return readNodeFolder(this.#options.folder, this.#options.self, new Date());
  }

  /** Calls `use` immediately, and again whenever new certificates are loaded. */
  follow(use: (certificates: NodeCertificates) => void): void {
    this.#subscribers.push(use);
    use(this.#current);
  }

  /** Rereads the files and switches to them if they have changed and are valid. */
  reload(): void {
    this.#maybeWarnExpiry();
    let loaded: NodeCertificates;
    try {
      loaded = this.#read();
      this.#checkNames(loaded);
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
    const { file, at } = firstToExpire(loaded);
    this.#options.log("info", "tls-renewed", { expiresAt: at.toISOString(), file });
    this.#maybeWarnNames();
  }

  /** Throws CertificateError if the current certificate covers this node's host but the new one does not. */
  #checkNames(loaded: NodeCertificates): void {
    const { folder, host } = this.#options;
    const names = mismatchedNames(loaded, host);
    if (names === undefined || mismatchedNames(this.#current, host) !== undefined) return;
    throw new CertificateError(
      join(folder, "http.crt"),
      `is valid for ${names}, but clients connect to ${host}`,
      `Get a certificate that also covers ${host}. If no client connects by that name, restart the node to load the new certificate anyway`,
    );
  }

  /**
   * Logs a warning instead of failing, because a node behind a proxy may not need its own name in the
   * certificate.
   */
  #maybeWarnNames(): void {
    const { folder, host } = this.#options;
    const names = mismatchedNames(this.#current, host);
    if (names === undefined) return;
    const text = `${join(folder, "http.crt")} is valid for ${names}: clients that connect to ${host}, the address in the cluster file, will reject it. Get a certificate that also covers ${host}`;
    this.#options.log("warn", "tls-names", { text });
  }

  #maybeWarnExpiry(): void {
    const nowMs = Date.now();
    const { file, at } = firstToExpire(this.#current);
    const remainingMs = at.getTime() - nowMs;
    if (remainingMs > expiryWarningDays * dayMs || nowMs - this.#warnedAtMs < dayMs) return;
    this.#warnedAtMs = nowMs;
    const days = Math.max(0, Math.floor(remainingMs / dayMs));
    const text = `${join(this.#options.folder, file)} expires in ${days} days: ${renewalHints[file]}; no restart is needed`;
    this.#options.log("warn", "tls-ends", { days, text });
  }
}

const renewalHints: Readonly<Record<ReturnType<typeof firstToExpire>["file"], string>> = {
  "node.crt":
    "run `holdfast cert --config FILE` on the host that has ca.key, then copy the node's directory here",
  "http.crt": "get a new certificate from its issuer and install it here with its http.key",
  "ca.crt":
    "rotate the CA in three steps with `holdfast cert --config FILE --rotate` on the host that has ca.key",
};
