/** An issuer's signing keys: parses a JWKS (RFC 7517), and remembers keys that the issuer has withdrawn. */
import { createPublicKey, type JsonWebKey } from "node:crypto";
import { createVerifier } from "fast-jwt";
import { isObject } from "../../base/json.ts";

export interface SigningKey {
  /** The public parameters, with `kid`. */
  readonly jwk: JsonWebKey;
  /** Follows from the type of the key, never from a JWT. */
  readonly algorithm: "RS256" | "ES256";
  /** When a member first saw a JWKS without the key. */
  readonly withdrawnWallMs?: number | undefined;
  /** The `withdrawnWallMs` of the last withdrawal that the issuer undid, by publishing the key again. */
  readonly undoneWallMs?: number | undefined;
  hasSigned(jwt: string): boolean;
}

/** The limit for an issuer's published keys, and again for its withdrawn ones. */
export const keysMax = 100;

/** Skips keys of other types and uses, as RFC 7517 §5 recommends. Throws if `jwks` is not a JWKS. */
export function parseJwks(jwks: unknown): readonly SigningKey[] {
  const keys = isObject(jwks) ? jwks["keys"] : undefined;
  if (!Array.isArray(keys)) throw new Error('the JWKS has no "keys" array');
  if (keys.length > keysMax) throw new Error(`the JWKS has more than ${keysMax} keys`);
  return keys.flatMap((jwk) => parseKey(jwk) ?? []);
}

export function parseKey(jwk: unknown): SigningKey | undefined {
  if (!isObject(jwk)) return undefined;
  const { kid, kty, crv, use = "sig", key_ops: operations = ["verify"] } = jwk;
  const algorithm = kty === "RSA" ? "RS256" : kty === "EC" && crv === "P-256" ? "ES256" : undefined;
  if (typeof kid !== "string" || algorithm === undefined || (jwk["alg"] ?? algorithm) !== algorithm)
    return undefined;
  // A key whose private part `d` is published proves nothing.
  if (use !== "sig" || !Array.isArray(operations) || !operations.includes("verify") || "d" in jwk)
    return undefined;
  try {
    const key = createPublicKey({ key: jwk as JsonWebKey, format: "jwk" });
    const bits = key.asymmetricKeyDetails?.modulusLength;
    if (bits !== undefined && (bits < 2_048 || bits > 8_192)) return undefined;
    const hasSigned = signatureCheckOf(key.export({ type: "spki", format: "pem" }).toString(), algorithm);
    return { jwk: { ...key.export({ format: "jwk" }), kid }, algorithm, hasSigned };
  } catch {
    return undefined;
  }
}

function signatureCheckOf(pem: string, algorithm: SigningKey["algorithm"]): SigningKey["hasSigned"] {
  // `verify.ts` checks the times, because an expired JWT keeps some of its rights.
  const verify = createVerifier({
    key: pem,
    algorithms: [algorithm],
    ignoreExpiration: true,
    ignoreNotBefore: true,
  });
  return (jwt) => {
    try {
      verify(jwt);
      return true;
    } catch {
      return false;
    }
  };
}

/**
 * Returns the published keys, followed by the known ones that are no longer published. Those are kept beyond
 * their grace period, so that their JWTs are rejected as expired instead of waiting for an unknown key.
 */
export function mergeKeys(
  known: readonly SigningKey[],
  published: readonly SigningKey[],
  nowMs: number,
): readonly SigningKey[] {
  const before = new Map(known.map((key) => [identityOf(key), key]));
  const live = published.map((key) => {
    const old = before.get(identityOf(key));
    return { ...key, undoneWallMs: old?.withdrawnWallMs ?? old?.undoneWallMs };
  });
  const current = new Set(published.map(identityOf));
  const withdrawn = known
    .filter((key) => !current.has(identityOf(key)))
    .map((key) => ({ ...key, withdrawnWallMs: key.withdrawnWallMs ?? nowMs }));
  return [...live, ...withdrawn.slice(0, keysMax)];
}

/** An issuer may reuse a `kid`, so a key is identified by all of its parameters. */
export function identityOf({ jwk }: SigningKey): string {
  return JSON.stringify(jwk);
}

export function isLive({ withdrawnWallMs }: SigningKey): boolean {
  return withdrawnWallMs === undefined;
}
