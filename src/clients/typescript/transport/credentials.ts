/**
 * Loads a client's credentials: the CA certificate for verifying nodes (`ca.crt`) and the access token
 * (docs/operations/security.md). Applications and the CLI both take them from the library's options or from
 * the environment. Files are reloaded when they change, because a process may outlive its certificates and
 * tokens.
 */
import { X509Certificate } from "node:crypto";
import { extractCertificates } from "./certificates.ts";
import { contentOf, reloadFile } from "./credential-files.ts";
import type { ClientHttpResponse } from "./http-types.ts";
import { TokenFallback } from "./token-fallback.ts";

/** The last result for each CA, because every request needs it and parsing is slow. */
const loadedCas = new Map<string, { readonly text: string; readonly pem: string }>();

/** A token that an application's function supplies. */
export interface TokenSource {
  /** Undefined until the first `refresh` has succeeded. */
  readonly current: string | undefined;
  readonly fallback: TokenFallback;
  /**
   * Calls the function, and waits at most `timeoutMs` for it. Rejects only if there is no earlier token to keep.
   */
  refresh(timeoutMs?: number): Promise<void>;
  /** Starts a refresh in the background if the token is a JWT that is about to expire. */
  maybeRefresh(): void;
}

/** Makes `caFor(given)` return the file's current contents. Never rejects. */
export function reloadCa(given: string | undefined): Promise<void> {
  return reloadFile(given ?? process.env["HOLDFAST_CA"] ?? "", validateCa);
}

/** Makes `tokenFor(given)` return the file's current contents. Never rejects. */
export async function reloadToken(given: string | TokenSource | undefined): Promise<void> {
  if (!given) await reloadFile(process.env["HOLDFAST_TOKEN_FILE"] ?? "", validateToken);
}

/**
 * Returns the PEM certificates. `given` is either the PEM data or a file path. If `given` is invalid, throws
 * an Error that suggests a fix.
 */
function loadCa(given: string, source: string): string {
  const text = given.includes("-----BEGIN") ? given : contentOf(given, source, validateCa);
  const loaded = loadedCas.get(given);
  if (loaded?.text === text) return loaded.pem;
  // Node.js silently ignores a block that it cannot parse, and all blocks after it.
  const pem = extractCertificates(text).filter(isX509).join("");
  if (pem === "") throw new Error(`${source} ${noCertificate}`);
  loadedCas.set(given, { text, pem });
  return pem;
}

const noCertificate = "contains no valid PEM certificate: use the cluster's ca.crt";

function validateCa(text: string): string | undefined {
  return extractCertificates(text).some(isX509) ? undefined : noCertificate;
}

function isX509(pem: string): boolean {
  try {
    new X509Certificate(pem);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns the CA from the library option `given` or from HOLDFAST_CA. Returns undefined if neither is set, in
 * which case Node.js's default CAs apply.
 */
export function caFor(given: string | undefined): string | undefined {
  if (given !== undefined) return loadCa(given, "the `ca` option");
  const file = process.env["HOLDFAST_CA"] ?? "";
  return file === "" ? undefined : loadCa(file, "HOLDFAST_CA");
}

/**
 * Returns the token from the library option `given`, HOLDFAST_TOKEN, or the file at HOLDFAST_TOKEN_FILE, in
 * that order. Error messages never contain the token.
 */
export function tokenFor(given: string | TokenSource | undefined): string | undefined {
  const newest = newestToken(given);
  return newest && (fallbackOf(given)?.choose(newest) ?? newest);
}

/** Returns true if the options or the environment give a CA, an access token or a token function. */
export function hasCredentials({
  ca,
  token,
}: {
  readonly ca?: string | undefined;
  readonly token?: string | TokenSource | undefined;
}): boolean {
  return typeof token === "object" || (tokenFor(token) ?? caFor(ca)) !== undefined;
}

/**
 * Records the response to a request that carried `sent`, which `tokenFor(given)` had returned. Returns the
 * response for the caller.
 */
export function recordTokenResult(
  given: string | TokenSource | undefined,
  sent: string | undefined,
  response: ClientHttpResponse,
): ClientHttpResponse {
  if (sent === undefined || response.headers["holdfast-node"] === undefined) return response;
  return fallbackOf(given)?.record(sent, response) ?? response;
}

const environmentFallback = new TokenFallback();

export function fallbackOf(given: string | TokenSource | undefined): TokenFallback | undefined {
  if (typeof given === "string") return undefined;
  return given?.fallback ?? environmentFallback;
}

function newestToken(given: string | TokenSource | undefined): string | undefined {
  if (typeof given === "object") return given.current;
  const source = given === undefined ? "HOLDFAST_TOKEN" : "the `token` option";
  const token = (given ?? process.env["HOLDFAST_TOKEN"] ?? "").trim();
  if (token !== "") return checkedToken(token, source);
  const file = process.env["HOLDFAST_TOKEN_FILE"] ?? "";
  return file === "" ? undefined : contentOf(file, "HOLDFAST_TOKEN_FILE", validateToken).trim();
}

export function checkedToken(token: string, source: string): string {
  const problem = validateToken(token);
  if (problem === undefined) return token;
  throw new Error(`${source} ${problem}`);
}

/**
 * Rejects only strings that cannot be sent in an HTTP header. The cluster decides whether the token is valid.
 */
function validateToken(text: string): string | undefined {
  return /^[!-~]+$/.test(text.trim())
    ? undefined
    : "does not contain a token: expected a single word starting with hft_, as printed by `holdfast token set`";
}

/** Returns the TLS options for a result of `caFor`. Each of its certificates is a trust anchor, even an intermediate one. */
export function trustOptions(ca: string | undefined): {
  readonly ca?: string;
  readonly allowPartialTrustChain?: true;
} {
  return ca ? { ca, allowPartialTrustChain: true } : {};
}
