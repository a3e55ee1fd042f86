/**
 * The issuers that a node trusts. Their public keys are cached in the data directory, so that a node that
 * restarts during an issuer's outage still accepts the JWTs of current holders.
 */
import { createReadStream, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import { isObject } from "../../base/json.ts";
import type { Logger } from "../../base/logger.ts";
import type { KeysMessage } from "../../core/codec/message.ts";
import type { IssuerConfig } from "../config/types.ts";
import { getJson, readJson } from "../outbound.ts";
import { replaceFileAsync } from "../storage/files.ts";
import type { IssuerStatus, JwtVerdict, JwtVerifier, SendKeys } from "./contract.ts";
import { Issuer, type IssuerHost } from "./issuer.ts";
import { decodeKeySet, encodeKeySet, type KeySet, noKeys } from "./key-set.ts";
import { isLive, parseJwks, type SigningKey } from "./keys.ts";
import { verifyJwt } from "./verify.ts";

/** The contents of `issuer-keys.json`: the keys by issuer URL. */
type KeyCache = Readonly<Record<string, unknown>>;

export class Issuers implements JwtVerifier {
  readonly #file: string;
  readonly #log: Logger;
  readonly #send: SendKeys;
  #byUrl: ReadonlyMap<string, Issuer> = new Map();
  #revision = 0;
  /** Resolves when all writes of the cache file so far have ended. */
  #written = Promise.resolve();

  constructor(dataPath: string, log: Logger, send: SendKeys) {
    this.#file = join(dataPath, "issuer-keys.json");
    this.#log = log;
    this.#send = send;
  }

  get revision(): number {
    return this.#revision;
  }

  verify(jwt: string, nowMs: number): JwtVerdict {
    return verifyJwt(jwt, this.#byUrl, nowMs);
  }

  statuses(): readonly IssuerStatus[] {
    return Array.from(this.#byUrl, ([url, { isFailing, keys }]) => ({
      url,
      isFailing,
      hasKeys: keys.some(isLive),
    }));
  }

  /** Repeats the requests that a newly connected member has missed. */
  handleConnected(): void {
    for (const issuer of this.#byUrl.values()) if (issuer.isFailing) this.#request(issuer, false);
  }

  handleMessage(from: string, message: KeysMessage): void {
    const issuer = this.#byUrl.get(message.issuer);
    if (issuer === undefined) return;
    if (message.kind === "keys-request") {
      // Two failing members would otherwise keep urging each other.
      if (message.isUrgent && !issuer.isFailing) issuer.handleUnknownKey();
      return this.#share(issuer, from);
    }
    try {
      issuer.handleShared(decodeKeySet(JSON.parse(new TextDecoder().decode(message.json))));
    } catch (error) {
      const text = `ignoring the keys from ${from}: ${errorMessageOf(error)}`;
      this.#log("warn", "issuer-failed", { issuer: message.issuer, text });
    }
  }

  #request({ config }: Issuer, isUrgent: boolean): void {
    this.#send({ kind: "keys-request", issuer: config.url, isUrgent });
  }

  #share({ config, known }: Issuer, to?: string): void {
    this.#send(
      { kind: "keys", issuer: config.url, json: Buffer.from(JSON.stringify(encodeKeySet(known))) },
      to,
    );
  }

  /** Stops fetching, and resolves once the cache is written. The keys stay usable for requests in flight. */
  close(): Promise<void> {
    for (const issuer of this.#byUrl.values()) issuer.close();
    return this.#written;
  }

  /** Replaces the issuers, and fetches their keys in the background. */
  configure(configs: readonly IssuerConfig[]): void {
    const before = this.#byUrl;
    void this.close();
    const host: IssuerHost = {
      log: this.#log,
      fetchKeys,
      onKeysChanged: () => this.#handleKeysChanged(),
      requestKeys: (issuer, isUrgent) => this.#request(issuer, isUrgent),
      shareKeys: (issuer) => this.#share(issuer),
    };
    this.#byUrl = new Map(
      configs.map((config) => {
        const known = before.get(config.url)?.known ?? this.#readCache(config.url);
        return [config.url, new Issuer(config, known, host)];
      }),
    );
    this.#revision++;
  }

  #readCache(url: string): KeySet {
    try {
      const cache = JSON.parse(readFileSync(this.#file, "utf8")) as KeyCache;
      return decodeKeySet(cache[url] ?? []);
    } catch (error) {
      const text = `ignoring ${this.#file}: ${errorMessageOf(error)}. The keys will be fetched again`;
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        this.#log("warn", "issuer-failed", { issuer: url, text });
      return noKeys;
    }
  }

  #handleKeysChanged(): void {
    this.#revision++;
    this.#written = this.#written.then(() => this.#writeCache());
  }

  async #writeCache(): Promise<void> {
    const cache: KeyCache = Object.fromEntries(
      Array.from(this.#byUrl, ([url, { known }]) => [url, encodeKeySet(known)]),
    );
    try {
      await replaceFileAsync(this.#file, Buffer.from(JSON.stringify(cache)));
    } catch (error) {
      const text = `cannot write ${this.#file}: ${errorMessageOf(error)}. After a restart, the keys must be fetched again`;
      this.#log("warn", "issuer-failed", { text });
    }
  }
}

/**
 * Fetches an issuer's JWKS: from a file, from a URL, or by OpenID Connect Discovery. Uses only HTTPS, follows
 * no redirects, and bounds the size of each document. The caller's signal bounds the time.
 */
export async function fetchKeys(issuer: IssuerConfig, signal: AbortSignal): Promise<readonly SigningKey[]> {
  const { file, url } = issuer.keys;
  if (file !== undefined) return parseJwks(await readJson(createReadStream(file), signal));
  return parseJwks(await getDocument(url ?? (await discoverKeysUrl(issuer, signal)), issuer, signal));
}

/** Follows OpenID Connect Discovery 1.0, section 4. */
async function discoverKeysUrl(issuer: IssuerConfig, signal: AbortSignal): Promise<string> {
  const url = `${issuer.url.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const document = await getDocument(url, issuer, signal);
  const { issuer: named, jwks_uri: keysUrl } = isObject(document)
    ? document
    : ({} as Record<string, unknown>);
  if (named !== issuer.url) throw new Error(`${url} names another issuer`);
  if (typeof keysUrl === "string" && /^https:\/\/[!-~]{1,2048}$/.test(keysUrl)) return keysUrl;
  throw new Error(`${url} has no https:// jwks_uri`);
}

async function getDocument(url: string, { keys }: IssuerConfig, signal: AbortSignal): Promise<unknown> {
  // Read both files every time, because Kubernetes rotates them.
  const ca = keys.ca === undefined ? undefined : await readFile(keys.ca, { encoding: "utf8", signal });
  const bearer = keys.tokenFile && (await readFile(keys.tokenFile, { encoding: "utf8", signal })).trim();
  const headers = {
    accept: "application/json, application/jwk-set+json",
    ...(bearer && { authorization: `Bearer ${bearer}` }),
  };
  try {
    // `Issuer` schedules the later retries.
    return await getJson(new URL(url), { ca, headers, signal, attemptsMax: 2 });
  } catch (error) {
    throw new Error(`GET ${url}: ${errorMessageOf(error)}`, { cause: error });
  }
}
