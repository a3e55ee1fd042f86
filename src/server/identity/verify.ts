/**
 * Decides whether a JWT (RFC 7519) is valid, and for which token. Synchronous, and does no I/O. Until the
 * signature is verified, the JWT only selects among the configured issuers and their known keys: header
 * parameters that carry a key or a URL are never read (RFC 8725 §3.10).
 */
import { isUtf8 } from "node:buffer";
import { type JsonObject, parseObject } from "../../base/json.ts";
import { claimAt, tokenNameOf } from "../config/token-template.ts";
import type { IssuerConfig } from "../config/types.ts";
import type { JwtCheck, JwtVerdict } from "./contract.ts";
import { isLive, type SigningKey } from "./keys.ts";

export interface TrustedIssuer {
  readonly config: IssuerConfig;
  readonly keys: readonly SigningKey[];
  /** Called for a JWT that none of the published keys has signed. */
  handleUnknownKey(): void;
}

const jwtBytesMax = 16_384;
const subjectLengthMax = 256;
/** How far an issuer's clock may be ahead. */
const clockSkewMs = 60_000;
/** The end of the year 9999. Later times cannot be formatted. */
const secondsMax = 253_402_300_799;

export function verifyJwt(
  jwt: string,
  issuers: ReadonlyMap<string, TrustedIssuer>,
  nowMs: number,
): JwtVerdict {
  if (jwt.length > jwtBytesMax)
    return rejected("malformed", `The JWT exceeds ${jwtBytesMax} bytes. Request one with fewer claims.`);
  const parts = jwt.split(".");
  const [header, claims] = parts.slice(0, 2).map(decodeObject);
  if (parts.length !== 3 || header === undefined || claims === undefined || !decodeBytes(parts[2] ?? ""))
    return rejected("malformed", "The JWT cannot be decoded. Check that it was not truncated.");
  const { alg, kid } = header;
  if (alg !== "RS256" && alg !== "ES256")
    return rejected("algorithm", "The JWT's algorithm is not supported. Use RS256 or ES256.");
  if (typeof kid !== "string" || "crit" in header)
    return rejected("malformed", "The JWT's header must have a kid, and no crit.");
  const issuer = typeof claims["iss"] === "string" ? issuers.get(claims["iss"]) : undefined;
  if (issuer === undefined)
    return rejected(
      "issuer",
      "The JWT's issuer is not trusted. Its iss claim must equal a url in security.issuers.",
    );
  const candidates = issuer.keys.filter(({ jwk }) => jwk["kid"] === kid);
  const key = candidates.find((one) => one.algorithm === alg && one.hasSigned(jwt));
  // A key may only seem withdrawn, because the last JWKS came from a lagging replica.
  if (key === undefined || !isLive(key)) issuer.handleUnknownKey();
  if (key !== undefined) return checkClaims(claims, issuer.config, key, nowMs);
  if (candidates.length === 0) return { kind: "unknown-key", issuer: issuer.config.url };
  return rejected("signature", "The JWT's signature is invalid. Get a new JWT from its issuer.");
}

function checkClaims(claims: JsonObject, config: IssuerConfig, key: SigningKey, nowMs: number): JwtVerdict {
  const { aud, sub, exp, nbf = 0, iat = 0 } = claims;
  if (typeof sub !== "string" || !isTime(exp) || !isTime(nbf) || !isTime(iat))
    return rejected("malformed", "The JWT must have sub and exp claims, and its times must be Unix seconds.");
  if (!(Array.isArray(aud) ? aud : [aud]).includes(config.audience))
    return rejected("audience", `The JWT is for another audience. Request one for "${config.audience}".`);
  if (Math.ceil(nbf) * 1_000 > nowMs + clockSkewMs)
    return rejected(
      "not-yet-valid",
      "The JWT is not valid yet. Check the clocks of this node and the issuer.",
    );
  const { withdrawnWallMs = Infinity } = key;
  const expiresWallMs = Math.min(Math.floor(exp) * 1_000, withdrawnWallMs);
  const untilWallMs = expiresWallMs + config.expiredGraceMs;
  if (untilWallMs <= nowMs) {
    const what =
      expiresWallMs === withdrawnWallMs ? "The JWT's signing key was withdrawn" : "The JWT has expired";
    return rejected("expired", `${what}. Get a new JWT from its issuer.`);
  }
  for (const [name, required] of Object.entries(config.require)) {
    const value = claimAt(claims, name);
    if (value === undefined || typeof value === "object" || String(value) !== required)
      return rejected(
        "claims",
        `The JWT's claim ${name} does not have the value that security.issuers requires.`,
      );
  }
  const naming = tokenNameOf(config.token, claims);
  if (naming.kind === "unnamed")
    return rejected("claims", `The JWT does not fit the token name ${config.token}: ${naming.why}`);
  const subject = sub.slice(0, subjectLengthMax);
  return { kind: "accepted", tokenName: naming.name, subject, expiresWallMs, untilWallMs };
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= secondsMax;
}

function decodeObject(part: string): JsonObject | undefined {
  const bytes = decodeBytes(part);
  if (bytes === undefined || !isUtf8(bytes)) return undefined;
  return parseObject(bytes.toString());
}

/** Accepts only canonical base64url. `Buffer.from` alone skips whatever it cannot decode. */
function decodeBytes(part: string): Buffer | undefined {
  const bytes = Buffer.from(part, "base64url");
  return bytes.toString("base64url") === part ? bytes : undefined;
}

function rejected(check: JwtCheck, detail: string): JwtVerdict {
  return { kind: "rejected", check, detail };
}
