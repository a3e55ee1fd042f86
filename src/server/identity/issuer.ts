/**
 * Keeps one issuer's keys up to date, with at most one fetch in flight. A failed fetch changes nothing, so
 * the known keys stay in use throughout an outage.
 */
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { IssuerConfig } from "../config/types.ts";
import { mergeKeys, type SigningKey } from "./keys.ts";
import type { TrustedIssuer } from "./verify.ts";

export interface IssuerHost {
  readonly log: Logger;
  fetchKeys(config: IssuerConfig, signal: AbortSignal): Promise<readonly SigningKey[]>;
  onKeysChanged(): void;
}

/** Short enough that followers, which see few JWTs, usually know a new key before they become leader. */
const refreshMs = 300_000;
/** The delay after a failed fetch, and the minimum interval between fetches that callers can cause. */
const retryMs = 10_000;
const fetchTimeoutMs = 5_000;

export class Issuer implements TrustedIssuer {
  readonly config: IssuerConfig;
  #keys: readonly SigningKey[];
  readonly #host: IssuerHost;
  #timer: NodeJS.Timeout | undefined;
  #fetching: AbortController | undefined;
  /** True if a JWT with an unknown key has arrived since the last fetch began. */
  #isWanted = false;
  #nextWantedAtMs = 0;
  /** Kept so that each failure is logged only once. */
  #lastError = "";
  #isClosed = false;

  constructor(config: IssuerConfig, keys: readonly SigningKey[], host: IssuerHost) {
    this.config = config;
    this.#keys = keys;
    this.#host = host;
    void this.#refresh();
  }

  get keys(): readonly SigningKey[] {
    return this.#keys;
  }

  handleUnknownKey(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    if (this.#fetching === undefined) this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#fetching?.abort();
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#isClosed) return;
    const regularMs = this.#lastError === "" ? refreshMs : retryMs;
    const delayMs = this.#isWanted ? Math.max(0, this.#nextWantedAtMs - performance.now()) : regularMs;
    this.#timer = setTimeout(() => void this.#refresh(), delayMs).unref();
  }

  async #refresh(): Promise<void> {
    if (this.#isWanted) this.#nextWantedAtMs = performance.now() + retryMs;
    this.#isWanted = false;
    const fetching = new AbortController();
    this.#fetching = fetching;
    this.#timer = setTimeout(() => fetching.abort(), fetchTimeoutMs).unref();
    try {
      const published = await this.#host.fetchKeys(this.config, fetching.signal);
      if (!this.#isClosed) this.#accept(published);
    } catch (error) {
      if (!this.#isClosed) this.#reportFailure(errorMessageOf(error));
    }
    this.#fetching = undefined;
    this.#schedule();
  }

  #accept(published: readonly SigningKey[]): void {
    const keys = mergeKeys(this.#keys, published, Date.now());
    const hasChanged = JSON.stringify(keys) !== JSON.stringify(this.#keys);
    this.#keys = keys;
    if (hasChanged) this.#host.onKeysChanged();
    if (published.length === 0)
      return this.#reportFailure("the JWKS has no RS256 or ES256 signing key with a kid");
    if (hasChanged || this.#lastError !== "")
      this.#host.log("info", "issuer-keys", { issuer: this.config.url, keys: published.length });
    this.#lastError = "";
  }

  #reportFailure(why: string): void {
    if (why === this.#lastError) return;
    this.#lastError = why;
    const text = `cannot update the signing keys: ${why}. Retrying; if this persists, check security.issuers`;
    this.#host.log("warn", "issuer-failed", { issuer: this.config.url, text });
  }
}
