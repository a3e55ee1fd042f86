/**
 * Fetches an issuer's JWKS: from a file, from a URL, or by OpenID Connect Discovery. Uses only HTTPS, follows
 * no redirects, and bounds the size of each document. The caller's signal bounds the time.
 */
import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import { errorMessageOf } from "../../base/error-message.ts";
import type { IssuerConfig } from "../config/types.ts";
import { getJson, readJson } from "../outbound.ts";
import { isJsonObject, parseJwks, type SigningKey } from "./keys.ts";

export async function fetchKeys(issuer: IssuerConfig, signal: AbortSignal): Promise<readonly SigningKey[]> {
  const { file, url } = issuer.keys;
  if (file !== undefined) return parseJwks(await readJson(createReadStream(file), signal));
  return parseJwks(await getDocument(url ?? (await discoverKeysUrl(issuer, signal)), issuer, signal));
}

/** Follows OpenID Connect Discovery 1.0, section 4. */
async function discoverKeysUrl(issuer: IssuerConfig, signal: AbortSignal): Promise<string> {
  const url = `${issuer.url.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const document = await getDocument(url, issuer, signal);
  const { issuer: named, jwks_uri: keysUrl } = isJsonObject(document)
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
