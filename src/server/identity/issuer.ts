/**
 * Keeps one issuer's keys up to date, with at most one fetch in flight. A failed fetch changes nothing, so
 * the known keys stay in use throughout an outage. While its own fetches fail, a node takes the keys from the
 * other members.
 */
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { IssuerConfig } from "../config/types.ts";
import { encodeKeySet, type KeySet, mergeShared } from "./key-set.ts";
import { isLive, mergeKeys, type SigningKey } from "./keys.ts";
import type { TrustedIssuer } from "./verify.ts";

export interface IssuerHost {
  readonly log: Logger;
  fetchKeys(config: IssuerConfig, signal: AbortSignal): Promise<readonly SigningKey[]>;
  onKeysChanged(): void;
  /** Requests the other members' keys. */
  requestKeys(issuer: Issuer, isUrgent: boolean): void;
  /** Sends the issuer's keys to the other members. */
  shareKeys(issuer: Issuer): void;
}

/** Short enough that followers, which see few JWTs, usually know a new key before they become leader. */
const refreshMs = 300_000;
/** The delay after a failed fetch, and the minimum interval between fetches that callers can cause. */
const retryMs = 10_000;
const fetchTimeoutMs = 5_000;

export class Issuer implements TrustedIssuer {
  readonly config: IssuerConfig;
  #known: KeySet;
  readonly #host: IssuerHost;
  #timer: NodeJS.Timeout | undefined;
  #fetching: AbortController | undefined;
  /** True if a JWT with an unknown key has arrived since the last fetch began. */
  #isWanted = false;
  #nextWantedAtMs = 0;
  /** Kept so that each failure is logged only once. */
  #lastError = "";
  /** True if the last fetch withdrew a key. The response may have been stale, so the next fetch comes early. */
  #hasWithdrawn = false;
  #isClosed = false;

  constructor(config: IssuerConfig, known: KeySet, host: IssuerHost) {
    this.config = config;
    this.#known = known;
    this.#host = host;
    void this.#refresh();
  }

  get keys(): readonly SigningKey[] {
    return this.#known.keys;
  }

  get known(): KeySet {
    return this.#known;
  }

  /** True if the last fetch failed. */
  get isFailing(): boolean {
    return this.#lastError !== "";
  }

  handleShared({ keys, fetchedWallMs }: KeySet): void {
    if (!this.isFailing || this.#isClosed) return;
    // A time from a clock that is ahead would shut out the other members' updates.
    const shared = { keys, fetchedWallMs: Math.min(fetchedWallMs, Date.now()) };
    if (!this.#update(mergeShared(this.#known, shared))) return;
    const fields = { issuer: this.config.url, keys: this.keys.filter(isLive).length, shared: true };
    this.#host.log("info", "issuer-keys", fields);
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
    const regularMs = this.isFailing || this.#hasWithdrawn ? retryMs : refreshMs;
    const delayMs = this.#isWanted ? Math.max(0, this.#nextWantedAtMs - performance.now()) : regularMs;
    this.#timer = setTimeout(() => void this.#refresh(), delayMs).unref();
  }

  async #refresh(): Promise<void> {
    const isUrgent = this.#isWanted;
    const wasFailing = this.isFailing;
    const startWallMs = Date.now();
    // Do not wait for a fetch that will probably time out again.
    if (wasFailing) this.#host.requestKeys(this, isUrgent);
    if (isUrgent) this.#nextWantedAtMs = performance.now() + retryMs;
    this.#isWanted = false;
    const fetching = new AbortController();
    this.#fetching = fetching;
    this.#timer = setTimeout(() => fetching.abort(), fetchTimeoutMs).unref();
    try {
      const published = await this.#host.fetchKeys(this.config, fetching.signal);
      if (!this.#isClosed) this.#accept(published, startWallMs);
    } catch (error) {
      if (!this.#isClosed) this.#reportFailure(errorMessageOf(error));
    }
    if (this.isFailing && !wasFailing) this.#host.requestKeys(this, isUrgent);
    this.#fetching = undefined;
    this.#schedule();
  }

  /** Returns true if the keys have changed, apart from their order. */
  #update(known: KeySet): boolean {
    const hasChanged = fingerprintOf(known) !== fingerprintOf(this.#known);
    this.#known = known;
    if (hasChanged) this.#host.onKeysChanged();
    return hasChanged;
  }

  #accept(published: readonly SigningKey[], fetchedWallMs: number): void {
    const nowMs = Date.now();
    const keys = mergeKeys(this.keys, published, nowMs);
    const hasChanged = this.#update({ keys, fetchedWallMs });
    this.#hasWithdrawn = hasChanged && keys.some(({ withdrawnWallMs }) => withdrawnWallMs === nowMs);
    if (hasChanged) this.#host.shareKeys(this);
    if (published.length === 0)
      return this.#reportFailure("the JWKS has no RS256 or ES256 signing key with a kid");
    if (hasChanged || this.isFailing)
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

function fingerprintOf({ keys }: KeySet): string {
  return encodeKeySet({ keys, fetchedWallMs: 0 })
    .map((row) => JSON.stringify(row))
    .sort()
    .join();
}
