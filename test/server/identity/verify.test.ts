/** Tests each check of a JWT, and compares the verifier with `jose`. */
import { createHmac, createPublicKey } from "node:crypto";
import fc from "fast-check";
import { createLocalJWKSet, type JSONWebKeySet, jwtVerify } from "jose";
import { describe, expect, it } from "vitest";
import { tokenNameOf } from "../../../src/server/config/token-template.ts";
import type { JwtVerdict } from "../../../src/server/identity/contract.ts";
import { keysMax, mergeKeys, parseJwks } from "../../../src/server/identity/keys.ts";
import { verifyJwt } from "../../../src/server/identity/verify.ts";
import { claimsAt, encodePart, issuerConfig, Signer } from "../../support/jwt.ts";
import { check } from "../../support/prop.ts";
import { scaled } from "../../support/scale.ts";

const now = 1_800_000_000;
const nowMs = now * 1_000;
const claims = claimsAt(nowMs);
const ec = new Signer("ec");
const rsa = new Signer("rsa", 2_048);
const untrusted = new Signer("ec");
const jwks = { keys: [ec.jwk, rsa.jwk] };
const published = parseJwks(jwks);

function verify(jwt: string, keys = published): JwtVerdict {
  const issuer = { config: issuerConfig, keys, handleUnknownKey: (): void => {} };
  return verifyJwt(jwt, new Map([[issuerConfig.url, issuer]]), nowMs);
}

function signedWithPublicKey(): string {
  const pem = createPublicKey({ key: rsa.jwk, format: "jwk" }).export({ type: "spki", format: "pem" });
  const input = `${encodePart({ alg: "HS256", kid: "rsa" })}.${encodePart(claims)}`;
  return `${input}.${createHmac("sha256", pem).update(input).digest("base64url")}`;
}

describe("a JWT", () => {
  it.each([ec, rsa])("signed with $header.alg names its token", (signer) => {
    expect(verify(signer.sign({ ...claims, aud: ["other", "locks"] }))).toEqual({
      kind: "accepted",
      tokenName: "ci.12.deploy",
      subject: "project:12",
      expiresWallMs: nowMs + 300_000,
      untilWallMs: nowMs + 3_900_000,
    });
  });

  it.each([
    ["malformed", "two parts", ec.sign(claims).replace(/\.[^.]*$/, "")],
    ["malformed", "more than 16 KiB", ec.sign({ ...claims, more: "x".repeat(12_288) })],
    ["malformed", "a critical extension", ec.sign(claims, { crit: ["b64"], b64: true })],
    ["malformed", "no expiry", ec.sign({ ...claims, exp: undefined })],
    ["malformed", "an expiry beyond any date", ec.sign({ ...claims, exp: 1e300 })],
    ["algorithm", "no algorithm", `${encodePart({ alg: "none", kid: "ec" })}.${encodePart(claims)}.`],
    ["algorithm", "the public key as an HMAC secret", signedWithPublicKey()],
    ["signature", "another key type's algorithm", ec.sign(claims, { alg: "RS256" })],
    ["signature", "an empty signature", ec.sign(claims).replace(/[^.]*$/, "")],
    ["signature", "its own key in the header", untrusted.sign(claims, { jwk: untrusted.jwk })],
    ["issuer", "another issuer", ec.sign({ ...claims, iss: `${issuerConfig.url}/` })],
    ["audience", "another audience", ec.sign({ ...claims, aud: "locks2" })],
    ["not-yet-valid", "a future start", ec.sign({ ...claims, nbf: now + 61 })],
    ["expired", "its grace period over", ec.sign({ ...claims, exp: now - 3_600 })],
    ["claims", "another required value", ec.sign({ ...claims, owner: "8" })],
    ["claims", "the required value in a list", ec.sign({ ...claims, owner: ["7"] })],
    ["claims", "a missing claim", ec.sign({ ...claims, job: {} })],
    ["claims", "an empty claim", ec.sign({ ...claims, project: "" })],
    ["claims", "too long a name", ec.sign({ ...claims, project: "x".repeat(384) })],
  ])("fails the check %s with %s", (failed, _name, jwt) => {
    expect(verify(jwt)).toMatchObject({ kind: "rejected", check: failed });
  });

  it("with an unknown key ID is neither accepted nor rejected", () => {
    expect(verify(untrusted.sign(claims, { kid: "new" })).kind).toBe("unknown-key");
  });

  it("expires when its key is first seen withdrawn, and recovers if the key returns", () => {
    const withdrawn = mergeKeys(mergeKeys(published, [], nowMs - 1_000), [], nowMs);
    const jwt = ec.sign(claims);

    expect(verify(jwt, withdrawn)).toMatchObject({ expiresWallMs: nowMs - 1_000 });
    expect(verify(jwt, mergeKeys(published, [], nowMs - 3_600_000))).toMatchObject({ check: "expired" });
    expect(verify(jwt, mergeKeys(withdrawn, published, nowMs))).toMatchObject({
      expiresWallMs: nowMs + 300_000,
    });
  });

  it("is accepted after any mutation only if jose accepts it", async () => {
    const oracle = createLocalJWKSet(jwks as JSONWebKeySet);
    const value = fc.oneof(
      fc.constantFrom<unknown>(
        undefined,
        null,
        "none",
        "HS256",
        "RS256",
        "ES256",
        "PS256",
        "ec",
        "rsa",
        ["b64"],
        ["locks"],
        `${now}`,
      ),
      fc.constantFrom(-3_601, -3_599.5, -61, -1, 0, 59.5, 60, 60.5, 61).map((seconds) => now + seconds),
      fc.jsonValue({ maxDepth: 1 }),
    );
    const changes = (...names: readonly string[]): fc.Arbitrary<object> =>
      fc.dictionary(fc.constantFrom(...names), value, { maxKeys: 1 });
    const edit = fc.record({
      // Negative positions reach the signature.
      at: fc.integer({ min: -90, max: 300 }),
      removed: fc.nat(2),
      inserted: fc.constantFrom("", "A", "B", "_", "=", ".", " ", "+"),
    });
    const mutated = fc
      .tuple(
        fc.constantFrom(ec, rsa, untrusted),
        changes("alg", "kid", "crit", "b64", "typ", "jwk", "x5c"),
        changes("iss", "aud", "sub", "exp", "nbf", "iat"),
        fc.option(edit, { freq: 2 }),
      )
      .map(([signer, header, changed, edited]) => {
        const characters = [...signer.sign({ ...claims, ...changed }, header)];
        if (edited !== null) characters.splice(edited.at, edited.removed, edited.inserted);
        return characters.join("");
      });
    const property = fc.asyncProperty(mutated, async (jwt) => {
      const verdict = verify(jwt);
      if (verdict.kind !== "accepted") return;
      const { payload } = await jwtVerify(jwt, oracle, {
        issuer: issuerConfig.url,
        audience: issuerConfig.audience,
        algorithms: ["RS256", "ES256"],
        requiredClaims: ["exp", "sub"],
        currentDate: new Date(nowMs),
        clockTolerance: verdict.expiresWallMs > nowMs ? 60 : 3_600,
      });
      expect(verdict.expiresWallMs).toBeLessThanOrEqual((payload.exp ?? 0) * 1_000);
    });

    await fc.assert(property, {
      numRuns: scaled(3_000, 300),
      examples: [[ec.sign(claims)], [rsa.sign(claims)]],
    });
  });
});

it("two different identities never map to one token name", () => {
  const part = fc.oneof(
    fc.string({ unit: fc.constantFrom("1", ".", "-", "%2E", "\ud800", "\ufffd"), maxLength: 2 }),
    fc.constant(1),
  );
  const identity = fc.tuple(fc.constantFrom("a.{x}.{y}", "a-.{x}.{y}", "aa.{x}.{y}"), part, part);
  check(
    fc.property(fc.array(identity, { minLength: 300, maxLength: 300 }), (identities) => {
      const owners = new Map<string, unknown>();
      for (const one of identities) {
        const naming = tokenNameOf(one[0], { x: one[1], y: one[2] });
        if (naming.kind !== "named") continue;
        expect(owners.get(naming.name) ?? one).toEqual(one);
        owners.set(naming.name, one);
      }
    }),
  );
});

describe("a JWKS", () => {
  it("yields only public signing keys of sufficient strength", () => {
    const unusable = [
      { use: "enc" },
      { key_ops: ["encrypt"] },
      { alg: "ES384" },
      { kid: 1 },
      { x: "" },
      { d: "AA" },
    ];
    const others = [null, { kty: "oct", k: "AA", kid: "a" }, new Signer("weak", 1_024).jwk];

    const keys = parseJwks({
      keys: [...unusable.map((change) => ({ ...ec.jwk, ...change })), ...others, rsa.jwk],
    });

    expect(keys.map(({ jwk }) => jwk)).toEqual([rsa.jwk]);
  });

  it("is rejected if it has too many keys", () => {
    expect(() => parseJwks({ keys: Array(keysMax + 1).fill(ec.jwk) })).toThrow(/more than 100 keys/);
  });
});
