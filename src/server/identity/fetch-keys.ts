/**
 * Fetches an issuer's JWKS: from a file, from a URL, or by OpenID Connect Discovery. Uses only HTTPS, follows
 * no redirects, and bounds the size of each document. The caller's signal bounds the time.
 */
import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { addAbortSignal, type Readable } from "node:stream";
import { errorMessageOf } from "../../base/error-message.ts";
import type { IssuerConfig } from "../config/types.ts";
import { isJsonObject, parseJwks, type SigningKey } from "./keys.ts";

const documentBytesMax = 262_144;

export async function fetchKeys(issuer: IssuerConfig, signal: AbortSignal): Promise<readonly SigningKey[]> {
  const { file, url } = issuer.keys;
  if (file !== undefined) return parseJwks(await readJson(createReadStream(file), signal));
  return parseJwks(await getJson(url ?? (await discoverKeysUrl(issuer, signal)), issuer, signal));
}

/** Follows OpenID Connect Discovery 1.0, section 4. */
async function discoverKeysUrl(issuer: IssuerConfig, signal: AbortSignal): Promise<string> {
  const url = `${issuer.url.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const document = await getJson(url, issuer, signal);
  const { issuer: named, jwks_uri: keysUrl } = isJsonObject(document)
    ? document
    : ({} as Record<string, unknown>);
  if (named !== issuer.url) throw new Error(`${url} names another issuer`);
  if (typeof keysUrl === "string" && /^https:\/\/[!-~]{1,2048}$/.test(keysUrl)) return keysUrl;
  throw new Error(`${url} has no https:// jwks_uri`);
}

async function getJson(url: string, { keys }: IssuerConfig, signal: AbortSignal): Promise<unknown> {
  // Read both files every time, because Kubernetes rotates them.
  const ca = keys.ca === undefined ? undefined : await readFile(keys.ca, { encoding: "utf8", signal });
  const bearer = keys.tokenFile && (await readFile(keys.tokenFile, { encoding: "utf8", signal })).trim();
  const headers = {
    accept: "application/json, application/jwk-set+json",
    "user-agent": "holdfast",
    ...(bearer && { authorization: `Bearer ${bearer}` }),
  };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { ca, headers, signal, agent: false }, resolve).on("error", reject);
    });
    if (response.statusCode === 200) return await readJson(response, signal);
    response.destroy();
    throw new Error(`status ${response.statusCode}`);
  } catch (error) {
    throw new Error(`GET ${url}: ${signal.aborted ? "timed out" : errorMessageOf(error)}`, { cause: error });
  }
}

async function readJson(stream: Readable, signal: AbortSignal): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of addAbortSignal(signal, stream) as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > documentBytesMax) throw new Error(`the document exceeds ${documentBytesMax} bytes`);
    chunks.push(chunk);
  }
  try {
    return JSON.parse(new TextDecoder().decode(Buffer.concat(chunks)));
  } catch {
    // The parser's own message quotes the input, which may be a secret file given by mistake.
    throw new Error("the document is not JSON");
  }
}
