/** The memory estimate must cover every string that a caller can make the state keep. */
import { expect, it } from "vitest";
import { createPrng } from "../../../../src/base/prng.ts";
import { liveBytes, recordBytes, retainedBytes } from "../../../../src/core/locks/limits/memory-usage.ts";
import { newestVersion } from "../../../../src/core/locks/machine.ts";
import type { ReadableState } from "../../../../src/core/locks/records.ts";
import { imageOf } from "../../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../../src/core/locks/snapshot/image-reader.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeeds } from "../../../support/seed.ts";
import { RandomLog } from "../random-logs.ts";
import { TestMachine } from "../test-machine.ts";

function machine(): TestMachine {
  const b = new TestMachine({ tombstones: 2 });
  b.raiseVersion();
  b.open("s", { ttlMs: 600_000 });
  return b;
}

const twoLocks = (name: string) =>
  [name, "z"].map((name) => ({ kind: "lock", name, mode: "exclusive" }) as const);

it.each<[string, (b: TestMachine, text: string) => unknown]>([
  ["a persistent semaphore's name", (b, name) => b.do({ kind: "set-semaphore", name, capacity: 1 })],
  [
    "an access token's grants",
    (b, name) =>
      b.do({
        kind: "set-token",
        name: "t",
        hash: "0".repeat(64),
        isNewSecret: true,
        grants: [[name, "read"]],
        expiresWallMs: undefined,
      }),
  ],
  ["an ended session's label", (b, label) => [b.open("t", { label }), b.close("t")]],
  [
    "the reason for a kill",
    (b, note) => b.do({ kind: "kill-session", sessionRef: b.session("s").ref, note }),
  ],
  ["a claim's `latest` key", (b, latest) => b.acquire("s", "c", { latest })],
  [
    "the reason for a revocation",
    (b, note) => [
      b.acquire("s", "c"),
      b.do({ kind: "revoke", claimId: "c", inMs: 1_000, note, isGone: false }),
    ],
  ],
  [
    "the names in an unacknowledged loss",
    (b, name) => [b.acquire("s", "c", { resources: twoLocks(name), lockDelayMs: 0 }), b.revoke("c", 0, true)],
  ],
  [
    "the name of a lock in lock-delay",
    (b, lock) => {
      b.do({ kind: "set-settings", changes: [["rememberedClaims", 0]] });
      b.acquire("s", "c", { lock, minHoldMs: 1_000 });
      b.release("s", "c");
    },
  ],
  [
    "the names of a released multi-lock claim",
    (b, name) => [b.acquire("s", "c", { resources: twoLocks(name) }), b.release("s", "c")],
  ],
  [
    "the label of a blocker that is gone",
    (b, label) => {
      b.do({ kind: "set-settings", changes: [["tombstones", 0]] });
      b.open("t", { label });
      b.acquire("t", "held");
      b.acquire("s", "rejected");
      b.close("t");
      b.advance(1);
    },
  ],
])("the estimate includes %s", (_, add) => {
  const [short = 0, long = 0] = [1, 101].map((length) => {
    const b = machine();
    add(b, "n".repeat(length));
    return liveBytes(b.state) + retainedBytes(b.state);
  });

  expect(long - short).toBe(200);
});

it("a hold's report counts until the hold ends", () => {
  const b = machine();
  const idle = liveBytes(b.state);
  b.acquire("s", "c", { maxHoldMs: 60_000 });
  const held = liveBytes(b.state);

  b.do({ kind: "report-job", sessionId: "s", claimId: "c", report: { outcome: "failed" } });
  expect(liveBytes(b.state)).toBe(held + recordBytes.report);
  b.release("s", "c");

  expect(liveBytes(b.state)).toBe(idle);
});

it("killed step leases beyond the limit on ended sessions count as live", () => {
  const b = machine();
  b.acquire("s", "c", { maxHoldMs: 60_000 });
  const before = liveBytes(b.state);

  for (let i = 0; i < 10; i++) {
    b.open(`step${i}`, { stepOf: "c" });
    b.kill(`step${i}`);
  }

  expect(b.state.ended.size).toBe(10);
  expect(liveBytes(b.state) - before).toBeGreaterThan(8 * recordBytes.session);
});

it("the running totals equal those of a member that loads a snapshot", () => {
  const totalsOf = ({ recordBytes, realmMemory }: ReadableState) => ({ recordBytes, realmMemory });
  for (const seed of testSeeds(scaled(10))) {
    const log = new RandomLog(createPrng(seed, "totals"), newestVersion);
    log.machine.checksEach = false;
    for (let i = 0; i < 300; i++) log.step();

    const reader = new ImageReader();
    reader.begin(newestVersion);
    for (const record of imageOf(log.machine.state)) reader.add(record);

    expect(totalsOf(log.machine.state), `seed ${seed}`).toEqual(totalsOf(reader.end()));
  }
});
