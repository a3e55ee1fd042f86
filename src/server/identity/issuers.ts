/**
 * The issuers that a node trusts. Their public keys are cached in the data directory, so that a node that
 * restarts during an issuer's outage still accepts the JWTs of current holders.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { IssuerConfig } from "../config/types.ts";
import { replaceFileAsync } from "../storage/files.ts";
import type { JwtVerdict, JwtVerifier } from "./contract.ts";
import { fetchKeys } from "./fetch-keys.ts";
import { Issuer } from "./issuer.ts";
import { parseKey, type SigningKey } from "./keys.ts";
import { verifyJwt } from "./verify.ts";

/** The contents of `issuer-keys.json`: the keys by issuer URL. */
type KeyCache = Readonly<Record<string, readonly Pick<SigningKey, "jwk" | "withdrawnWallMs">[]>>;

export class Issuers implements JwtVerifier {
  readonly #file: string;
  readonly #log: Logger;
  #byUrl: ReadonlyMap<string, Issuer> = new Map();
  #revision = 0;
  /** Resolves when all writes of the cache file so far have ended. */
  #written = Promise.resolve();

  constructor(dataPath: string, log: Logger) {
    this.#file = join(dataPath, "issuer-keys.json");
    this.#log = log;
  }

  get revision(): number {
    return this.#revision;
  }

  verify(jwt: string, nowMs: number): JwtVerdict {
    return verifyJwt(jwt, this.#byUrl, nowMs);
  }

  /** Stops fetching. The known keys stay usable, for requests that are still in flight. */
  close(): void {
    for (const issuer of this.#byUrl.values()) issuer.close();
  }

  /** Replaces the issuers, and fetches their keys in the background. */
  configure(configs: readonly IssuerConfig[]): void {
    const before = this.#byUrl;
    this.close();
    const host = { log: this.#log, fetchKeys, onKeysChanged: (): void => this.#handleKeysChanged() };
    this.#byUrl = new Map(
      configs.map((config) => {
        const keys = before.get(config.url)?.keys ?? this.#readCache(config.url);
        return [config.url, new Issuer(config, keys, host)];
      }),
    );
    this.#revision++;
  }

  #readCache(url: string): readonly SigningKey[] {
    try {
      const cache = JSON.parse(readFileSync(this.#file, "utf8")) as KeyCache;
      return (cache[url] ?? []).map(({ jwk, withdrawnWallMs }) => {
        const key = parseKey(jwk);
        if (key === undefined || !Number.isSafeInteger(withdrawnWallMs ?? 0)) throw new Error("invalid key");
        return { ...key, withdrawnWallMs };
      });
    } catch (error) {
      const text = `ignoring ${this.#file}: ${errorMessageOf(error)}. The keys will be fetched again`;
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        this.#log("warn", "issuer-failed", { issuer: url, text });
      return [];
    }
  }

  #handleKeysChanged(): void {
    this.#revision++;
    this.#written = this.#written.then(() => this.#writeCache());
  }

  async #writeCache(): Promise<void> {
    const cache: KeyCache = Object.fromEntries(
      Array.from(this.#byUrl, ([url, { keys }]) => [
        url,
        keys.map(({ jwk, withdrawnWallMs }) => ({ jwk, withdrawnWallMs })),
      ]),
    );
    try {
      await replaceFileAsync(this.#file, Buffer.from(JSON.stringify(cache)));
    } catch (error) {
      const text = `cannot write ${this.#file}: ${errorMessageOf(error)}. After a restart, the keys must be fetched again`;
      this.#log("warn", "issuer-failed", { text });
    }
  }
}
