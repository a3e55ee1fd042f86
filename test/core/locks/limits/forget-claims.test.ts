/** `forget-claims` against a naive model, and the memory counters that the leader bases it on. */
import { expect, it } from "vitest";
import { createPrng } from "../../../../src/base/prng.ts";
import { realmBytes, recordBytes } from "../../../../src/core/locks/limits/memory-usage.ts";
import { newestVersion } from "../../../../src/core/locks/machine.ts";
import type { Claim } from "../../../../src/core/locks/records.ts";
import { imageOf } from "../../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../../src/core/locks/snapshot/image-reader.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeeds } from "../../../support/seed.ts";
import { RandomLog } from "../random-logs.ts";
import { TestMachine } from "../test-machine.ts";

it("forgets exactly the oldest claims of each kind without a barrier, and grants no numbered one again", () => {
  let total = 0;
  for (const seed of testSeeds(scaled(400, 20))) {
    const log = new RandomLog(createPrng(seed, "forget"), newestVersion);
    const { machine } = log;
    const { state } = machine;
    machine.do({
      kind: "set-settings",
      changes: [
        ["rememberedClaims", 1_000],
        ["tombstones", 1_000],
        ["tombstoneMs", 86_400_000],
      ],
    });
    for (let round = 0; round < 8; round++) {
      for (let i = 0; i < 30; i++) log.step();
      // Handles all due deadlines, which would otherwise end more claims in the same entry.
      machine.advance(0);
      machine.startTerm();
      const before = Array.from(state.remembered.ids(), (id) => machine.claim(id));
      const unneeded = before.filter(({ grant }) => !state.barriers.has(grant?.fence ?? 0));
      const isNumbered = ({ id, session }: Claim): boolean => id.startsWith(`${session.ref}_`);
      const forgotten = unneeded.filter(isNumbered).slice(0, round);
      const freeForm = unneeded.filter((claim) => !isNumbered(claim)).slice(0, round % 3);

      machine.do({ kind: "forget-claims", count: round, freeFormCount: round % 3 });

      const kept = before.filter((claim) => !forgotten.includes(claim) && !freeForm.includes(claim));
      expect([...state.remembered.ids()], `seed ${seed}`).toEqual(kept.map(({ id }) => id));
      for (const { id, session } of forgotten)
        expect(machine.acquire(session.id, id).kind, `seed ${seed}`).toMatch(/claim-conflict|session-ended/);
      total += forgotten.length;
    }

    machine.do({ kind: "set-settings", changes: [["rememberedClaims", 0]] });
    machine.do({ kind: "forget-claims", count: 0 });
    expect(state.remembered, `seed ${seed}`).toMatchObject({ bytes: 0, numberedBytes: 0, numberedSize: 0 });
  }
  expect(total).toBeGreaterThan(0);
});

it("a duplicate of a forgotten free-form claim is a new claim, which cannot displace a holder", () => {
  const b = new TestMachine();
  b.raiseVersion();
  b.open("s");
  b.open("other");
  b.acquire("s", "old");
  b.release("s", "old");
  b.acquire("other", "current");
  b.do({ kind: "forget-claims", count: 0, freeFormCount: 1 });

  b.acquire("s", "old", { waitMs: 1_000 });
  expect([b.claim("old").state, b.claim("current").state]).toEqual(["waiting", "held"]);
  b.release("other", "current");

  expect(b.claim("old").grant?.fence).toBeGreaterThan(b.claim("current").grant?.fence ?? Infinity);
});

it("a repeated kill still ends the hand-backs of a session whose waiter was forgotten", () => {
  const b = new TestMachine();
  b.raiseVersion();
  b.open("other");
  b.acquire("other", "c", { lock: "busy" });
  b.open("s");
  const { ref } = b.session("s");
  b.acquire("s", `${ref}_1`, { lock: "held", lockDelayMs: 0 });
  b.acquire("s", `${ref}_2`, { lock: "busy", waitMs: 60_000 });
  b.kill("s");
  b.do({ kind: "forget-claims", count: 2 });
  expect([...b.state.remembered.ids()]).toEqual([`${ref}_1`]);

  expect([b.kill("s", true).kind, b.barriers("held")]).toEqual(["session-killed", []]);
});

it.each(["acknowledges", "closes"])("a token is charged for an unseen end until its session %s", (how) => {
  const b = new TestMachine();
  b.raiseVersion();
  const realm = b.token("ci");
  b.open("s", { realm });
  const idle = realmBytes(b.state, realm);
  b.acquire("s", "c", { lockDelayMs: 0 });
  b.revoke("c", 0, true);
  b.keepAlive("s");
  const note = b.claim("c").revocation?.note;
  const reader = new ImageReader();
  reader.begin(newestVersion);
  for (const record of imageOf(b.state)) reader.add(record);
  for (const state of [b.state, reader.end()])
    expect(realmBytes(state, realm)).toBe(idle + recordBytes.unpackedClaim + 2 * `ca${note}`.length);

  if (how === "closes") b.close("s");
  else b.keepAlive("s", b.session("s").lastRenewal);

  expect(realmBytes(b.state, realm)).toBe(how === "closes" ? 0 : idle);
});

it("no memory stays charged once all sessions, claims and lock-delays have ended", () => {
  const b = new TestMachine();
  b.raiseVersion();
  const realm = b.token("ci");
  b.open("s", { realm, metadata: [["a", "b"]] });
  b.acquire("s", "c", { owner: "o", lockDelayMs: 60_000 });
  b.advance(50_000);
  expect([...b.state.realmMemory]).toEqual([[realm, { bytes: 1_002, textLength: 0 }]]);

  b.advance(100_000);

  expect([b.state.realmMemory.size, b.state.idleHolds.sizeOf(realm)]).toEqual([0, 0]);
  expect(b.state.recordBytes).toMatchObject({ sessions: 0, claims: 0, barriers: 0 });
});
