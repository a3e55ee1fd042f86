/** Compares the estimates behind the memory budget with the heap. */
import { randomUUID } from "node:crypto";
import { expect, it } from "vitest";
import { liveBytes, retainedBytes } from "../../../../src/core/locks/limits/memory-usage.ts";
import { heapUsed } from "../../../support/garbage.ts";
import { type AcquireOptions, TestMachine } from "../test-machine.ts";

const count = 30_000;
/** A flat string, like a decoded one. */
const unique = (length = 36) => Buffer.from(randomUUID().padEnd(length, "x")).toString();

function acquire(b: TestMachine, options: AcquireOptions = {}): string {
  const id = unique();
  b.acquire("s", id, { lock: unique(), ...options });
  return id;
}

function openWithMetadata(b: TestMachine): string {
  const id = unique();
  b.open(id, { metadata: [..."abcdefghijklmnopqrst"].map((key) => [key, unique()]) });
  return id;
}

function usedBytes(): number {
  // The buffers that one collection finds are freed by the next.
  heapUsed();
  return heapUsed() + process.memoryUsage().arrayBuffers;
}

it.each<[string, (b: TestMachine, i: number) => unknown]>([
  ["idle holds", (b) => acquire(b)],
  ["holds with long names", (b) => acquire(b, { lock: unique(250) })],
  ["holds with owners", (b) => acquire(b, { owner: unique() })],
  ["holds with metadata", (b) => acquire(b, { metadata: [..."abcde"].map((key) => [key, unique()]) })],
  ["holds with a maximum hold time", (b) => acquire(b, { maxHoldMs: 60_000, owner: unique() })],
  ["permits", (b) => acquire(b, { semaphore: unique(), capacity: 2 })],
  ["waiters", (b, i) => acquire(b, { lock: `l${i >> 1}`, waitMs: 60_000, owner: unique() })],
  [
    "shared holds whose owners wait",
    (b, i) => {
      const owner = unique();
      acquire(b, { mode: "shared", owner });
      acquire(b, { lock: `l${i >> 4}`, waitMs: 60_000, owner });
    },
  ],
  ["barriers", (b) => b.release("s", acquire(b, { minHoldMs: 1_000 }))],
  ["remembered claims", (b) => b.release("s", acquire(b, { owner: unique() }))],
  ["remembered claims with equal terms", (b) => b.release("s", acquire(b))],
  ["remembered claims with long names", (b) => b.release("s", acquire(b, { lock: unique(250) }))],
  ["remembered rejections", (b) => acquire(b, { lock: "busy", owner: unique() })],
  ["remembered equal rejections", (b) => acquire(b, { lock: "busy" })],
  ["remembered early releases", (b) => b.release("s", unique())],
  [
    "Redis keys",
    (b) =>
      b.do({
        kind: "change-keys",
        keys: [{ name: unique(), seen: 0, effect: "new", value: [["value", unique()]], leaseMs: 60_000 }],
      }),
  ],
  ["persistent semaphores", (b) => b.do({ kind: "set-semaphore", name: unique(), capacity: 1 })],
  ["sessions", (b) => b.open(unique())],
  ["sessions with metadata", (b) => openWithMetadata(b)],
  ["ended sessions", (b) => b.close(openWithMetadata(b))],
])("the memory of %s is close to its estimate", (kind, add) => {
  const b = new TestMachine({
    claimsPerSession: count,
    rememberedClaimsPerSession: count,
    tombstones: count,
  });
  b.checksEach = false;
  b.raiseVersion();
  b.open("s");
  const before = usedBytes();

  for (let i = 0; i < count; i++) add(b, i);
  b.log.length = 0;

  const ratio = (usedBytes() - before) / (liveBytes(b.state) + retainedBytes(b.state));
  expect(ratio).toBeGreaterThan(0.5);
  // V8 boxes a field in all records once it has held anything but a small integer, also in an earlier test file.
  // Ended sessions measure 1.07 in a new process, and 1.18 with all twelve numeric fields boxed.
  expect(ratio).toBeLessThan(kind === "ended sessions" ? 1.22 : 1.15);
});
