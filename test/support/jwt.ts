/** Signs JWTs with any header and claims, including invalid ones. */
import { generateKeyPairSync, type JsonWebKey, type KeyObject, sign } from "node:crypto";
import type { IssuerConfig } from "../../src/server/config/types.ts";

export const issuerConfig: IssuerConfig = {
  url: "https://issuer.test",
  audience: "locks",
  token: "ci.{project}.{/job/name}",
  require: { owner: "7" },
  expiredGraceMs: 3_600_000,
  keys: {},
};

/** Returns claims that `issuerConfig` maps to the token `ci.12.deploy` for five minutes. */
export function claimsAt(nowMs: number): Readonly<Record<string, unknown>> {
  const iat = Math.floor(nowMs / 1_000);
  const standard = { iss: issuerConfig.url, aud: "locks", sub: "project:12", iat, exp: iat + 300 };
  return { ...standard, owner: "7", project: "12", job: { name: "deploy" } };
}

export function encodePart(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

export class Signer {
  readonly jwk: JsonWebKey;
  readonly header: { readonly alg: string; readonly kid: string };
  readonly #key: KeyObject;

  constructor(kid: string, rsaBits?: number) {
    const { privateKey, publicKey } =
      rsaBits === undefined
        ? generateKeyPairSync("ec", { namedCurve: "P-256" })
        : generateKeyPairSync("rsa", { modulusLength: rsaBits });
    this.#key = privateKey;
    this.jwk = { ...publicKey.export({ format: "jwk" }), kid };
    this.header = { alg: rsaBits === undefined ? "ES256" : "RS256", kid };
  }

  sign(claims: object, header: object = {}): string {
    const input = `${encodePart({ ...this.header, ...header })}.${encodePart(claims)}`;
    const signature = sign("sha256", Buffer.from(input), { key: this.#key, dsaEncoding: "ieee-p1363" });
    return `${input}.${signature.toString("base64url")}`;
  }
}
