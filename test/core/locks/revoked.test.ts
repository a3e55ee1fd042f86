/** Tests how renewals report holds that an operator has revoked with a grace period. */
import { expect, it } from "vitest";
import { Source } from "../../../src/core/codec/fields.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../src/core/codec/image.ts";
import type { Session } from "../../../src/core/locks/records.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../src/core/locks/snapshot/image-reader.ts";
import { revokesOf } from "../../../src/server/frontend/handlers/render/views.ts";
import { scaled } from "../../support/scale.ts";
import { TestMachine } from "./test-machine.ts";

/**
 * Creates sessions `s` and `t`, and revokes the holds `c0`, `c1`, … of session `s` with a one-hour grace
 * period.
 */
function revoked(holds: number, note: string): TestMachine {
  const b = new TestMachine();
  b.raiseVersion();
  b.checksEach = false;
  for (const id of ["s", "t"]) b.open(id, { ttlMs: 60_000 });
  for (let i = 0; i < holds; i++) {
    b.acquire("s", `c${i}`, { lock: `l${i}` });
    b.do({ kind: "revoke", claimId: `c${i}`, inMs: 3_600_000, note, isGone: false });
  }
  return b;
}

it("a renewal does not read the revoked holds of other sessions", () => {
  const b = revoked(20, "maintenance");
  let reads = 0;
  for (let i = 0; i < 20; i++) {
    const claim = b.claim(`c${i}`);
    const { session } = claim;
    Object.defineProperty(claim, "session", { get: () => (reads++, session) });
  }

  const revokes = revokesOf(b.session("t"), { state: b.state, clusterTimeMs: 0, revision: 1 });

  expect([revokes, reads]).toEqual([[], 0]);
});

it("a keepalive response lists every pending revocation, and its size stays bounded even if the reasons are long", () => {
  const holds = scaled(5_000, 1_600);
  const b = revoked(holds, "x".repeat(1_000));

  const revokes = revokesOf(b.session("s"), { state: b.state, clusterTimeMs: 0, revision: 1 });

  expect(new Set(revokes.map(({ claimId }) => claimId)).size).toBe(holds);
  expect(revokes[0]?.reason).toHaveLength(1_000);
  expect(JSON.stringify(revokes).length).toBeLessThan(1_500_000);
});

it("a named holder is still notified of a revocation after the claim is evicted and the state is restored from a snapshot", () => {
  const b = new TestMachine({ rememberedClaimsPerSession: 1 });
  const name = `as.${"0".repeat(40)}`;
  b.raiseVersion();
  b.open(name, { ttlMs: 60_000 });
  b.acquire(name, "revoked");
  b.revoke("revoked", 0);
  b.keepAlive(name);
  b.keepAlive(name, b.session(name).lastRenewal);
  for (const id of ["k1", "k2"]) b.release(name, id);
  expect(b.state.claims.get("revoked")).toBeUndefined();

  const reader = new ImageReader();
  reader.begin(b.state.version);
  for (const record of imageOf(b.state))
    reader.add(decodeImageRecord(new Source(encodeImageRecord(record).slice())));
  const state = reader.end();

  const view = { state, clusterTimeMs: state.now, revision: state.revision };
  expect(revokesOf(state.sessions.get(name) as Session, view)).toMatchObject([
    { claimId: "revoked", leftMs: 0 },
  ]);
});
