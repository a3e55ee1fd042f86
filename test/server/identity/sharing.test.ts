/** A member that cannot fetch an issuer's keys gets them from the other members. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { decodeKeySet, type KeySet, mergeShared, noKeys } from "../../../src/server/identity/key-set.ts";
import { isLive, mergeKeys, parseJwks } from "../../../src/server/identity/keys.ts";
import { LazyIssuers } from "../../../src/server/identity/lazy-issuers.ts";
import { verifyJwt } from "../../../src/server/identity/verify.ts";
import { claimsAt, issuerConfig, Signer } from "../../support/jwt.ts";
import { until } from "../../support/wait.ts";

const [a, b] = [new Signer("a"), new Signer("b")];
const jwksOf = (signers: readonly Signer[]) => ({ keys: signers.map(({ jwk }) => jwk) });

describe("merging shared keys", () => {
  const fetched = (before: KeySet, fetchedWallMs: number, ...signers: Signer[]): KeySet => ({
    keys: mergeKeys(before.keys, parseJwks(jwksOf(signers)), fetchedWallMs),
    fetchedWallMs,
  });
  const liveIn = ({ keys }: KeySet) =>
    keys
      .filter(isLive)
      .map(({ jwk }) => jwk["kid"])
      .sort();
  const both = fetched(noKeys, 1, a, b);
  const withdrawn = fetched(both, 2, b);

  it("keeps the time of a withdrawal, from which the grace period runs", () => {
    const merged = [withdrawn, fetched(both, 9, b)].reduce(mergeShared, both);

    expect(merged.keys.map(({ withdrawnWallMs }) => withdrawnWallMs)).toEqual([undefined, 2]);
  });

  it("does not revive a key from an older set, even one that this member never knew", () => {
    expect(liveIn(mergeShared(fetched(noKeys, 2, b), both))).toEqual(["b"]);
  });

  it("does not revive a key from a member that never saw it withdrawn", () => {
    expect(liveIn([fetched(noKeys, 3, b), fetched(both, 4, a, b)].reduce(mergeShared, withdrawn))).toEqual([
      "b",
    ]);
  });

  it("restores a key that the issuer has published again, but not after a second withdrawal", () => {
    const restored = fetched(fetched(withdrawn, 3, a, b), 4, a, b);

    expect(liveIn(mergeShared(withdrawn, restored))).toEqual(["a", "b"]);
    expect(liveIn(mergeShared(fetched(restored, 5, b), fetched(restored, 6, a, b)))).toEqual(["b"]);
  });

  it("drops a key that a newer set lacks", () => {
    expect(liveIn(mergeShared(both, fetched(noKeys, 2, b)))).toEqual(["b"]);
  });

  it("combines the undated caches of release 0.4.0", () => {
    const caches = [a, b].map(({ jwk }) => decodeKeySet([{ jwk }]));

    expect(liveIn([...caches, noKeys].reduce(mergeShared))).toEqual(["a", "b"]);
  });

  it("bounds the number of keys", () => {
    const sets = [undefined, undefined, 1, 1].map((withdrawnWallMs, set) =>
      decodeKeySet(
        Array.from({ length: 60 }, (_, i) => ({ jwk: { ...a.jwk, kid: `${set}.${i}` }, withdrawnWallMs })),
      ),
    );

    expect(sets.reduce(mergeShared).keys).toHaveLength(200);
  });
});

describe("members", () => {
  const members = new Map<string, LazyIssuers>();
  let directory: string;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "holdfast-keys-"));
  });

  afterEach(async () => {
    for (const member of members.values()) await member.close();
    members.clear();
    rmSync(directory, { recursive: true });
  });

  /** Sets the JWKS that the member `name` fetches. Without one, its fetches fail. */
  function publish(name: string, ...signers: Signer[]): void {
    writeFileSync(join(directory, `${name}.json`), JSON.stringify(jwksOf(signers)));
  }

  async function start(name: string) {
    const log = vi.fn();
    mkdirSync(join(directory, name), { recursive: true });
    const issuers = new LazyIssuers(join(directory, name), log, (message, to) => {
      if (!members.has(name)) return;
      for (const [id, other] of members)
        if (id !== name && id === (to ?? id)) other.loaded?.handleMessage(name, message);
    });
    const config = { ...issuerConfig, expiredGraceMs: 0, keys: { file: join(directory, `${name}.json`) } };
    await issuers.configure([config]);
    await until(() => log.mock.calls.length > 0);
    members.set(name, issuers);
    const verdictOf = (signer: Signer) =>
      issuers.loaded?.verify(signer.sign(claimsAt(Date.now())), Date.now()).kind;
    return { issuers, log, verdictOf };
  }

  it("supply a member that cannot fetch when it connects, and when it meets a new key", async () => {
    publish("n1", a);
    await start("n1");
    const { issuers, verdictOf } = await start("n2");
    expect(issuers.problems()).toEqual(["issuer-keys"]);

    issuers.loaded?.handleConnected();
    expect([verdictOf(a), issuers.problems()]).toEqual(["accepted", []]);
    expect(issuers.loaded?.statuses()).toMatchObject([{ isFailing: true }]);
    publish("n1", b);
    await until(() => verdictOf(b) === "accepted");
    expect(verdictOf(a)).toBe("rejected");

    await issuers.close();
    members.delete("n2");
    expect([a, b].map((await start("n2")).verdictOf)).toEqual(["rejected", "accepted"]);
  });

  it("that can fetch take no keys from the others", async () => {
    for (const name of ["n1", "n2"]) publish(name, a);
    const [n1, n2] = [await start("n1"), await start("n2")];

    publish("n1", b);
    await until(() => n1.verdictOf(b) === "accepted");

    expect([a, b].map(n2.verdictOf)).toEqual(["accepted", "unknown-key"]);
  });

  it.each(["{", "{}", "[null]", '[{"jwk":{}}]', JSON.stringify([{ jwk: a.jwk, withdrawnWallMs: "1" }])])(
    "ignore malformed keys (%#)",
    async (text) => {
      const { issuers, log } = await start("n1");

      issuers.loaded?.handleMessage("n2", {
        kind: "keys",
        issuer: issuerConfig.url,
        json: Buffer.from(text),
      });

      expect(log.mock.lastCall?.[2].text).toMatch(/^ignoring the keys from n2/);
    },
  );
});

it("a JWT of a withdrawn key causes a fetch, and that of a live key does not", () => {
  const { keys } = decodeKeySet([{ jwk: a.jwk }, { jwk: b.jwk, withdrawnWallMs: 1 }]);
  const issuer = { config: issuerConfig, keys, handleUnknownKey: vi.fn() };

  const fetches = [a, b].map((signer) => {
    verifyJwt(signer.sign(claimsAt(2)), new Map([[issuerConfig.url, issuer]]), 2);
    return issuer.handleUnknownKey.mock.calls.length;
  });

  expect(fetches).toEqual([0, 1]);
});
