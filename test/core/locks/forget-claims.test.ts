/** `forget-claims` against a naive model, and the memory counters that the leader bases it on. */

import { expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { Bench } from "./bench.ts";
import { RandomLog } from "./random-logs.ts";

it("forgets exactly the oldest numbered claims without a barrier, and grants none of them again", () => {
  let total = 0;
  for (const seed of testSeeds(scaled(400, 20))) {
    const log = new RandomLog(createPrng(seed, "forget"), newestVersion);
    const { bench } = log;
    const { state } = bench;
    bench.do({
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
      bench.advance(0);
      bench.startTerm();
      const before = Array.from(state.remembered.ids(), (id) => bench.claim(id));
      const forgotten = before
        .filter(
          ({ id, session, grant }) =>
            id.startsWith(`${session.ref}_`) && !state.barriers.has(grant?.fence ?? 0),
        )
        .slice(0, round);

      bench.do({ kind: "forget-claims", count: round });

      const kept = before.filter((claim) => !forgotten.includes(claim));
      expect([...state.remembered.ids()], `seed ${seed}`).toEqual(kept.map(({ id }) => id));
      for (const { id, session } of forgotten)
        expect(bench.acquire(session.id, id).kind, `seed ${seed}`).toMatch(/claim-conflict|session-ended/);
      total += forgotten.length;
    }

    bench.do({ kind: "set-settings", changes: [["rememberedClaims", 0]] });
    bench.do({ kind: "forget-claims", count: 0 });
    expect(state.remembered, `seed ${seed}`).toMatchObject({ bytes: 0, numberedBytes: 0, numberedSize: 0 });
  }
  expect(total).toBeGreaterThan(0);
});

it("no memory stays charged once all sessions, claims and lock-delays have ended", () => {
  const b = new Bench();
  b.raiseVersion();
  const realm = b.token("ci");
  b.open("s", { realm, metadata: [["a", "b"]] });
  b.acquire("s", "c", { owner: "o", lockDelayMs: 60_000 });
  b.advance(50_000);
  expect([...b.state.consumers]).toEqual([[realm, { bytes: 1_000, textLength: 0 }]]);

  b.advance(100_000);

  expect([b.state.consumers.size, b.state.idleHolds.sizeOf(realm)]).toEqual([0, 0]);
  expect(b.state.recordBytes).toEqual({ sessions: 0, claims: 0, barriers: 0 });
});
