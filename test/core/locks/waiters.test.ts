/**
 * The cost of an entry must not grow with the number of claims waiting for other resources. The tests count
 * property reads instead of measuring time.
 */
import { expect, it } from "vitest";
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import type { Claim } from "../../../src/core/locks/records.ts";
import { TestMachine } from "./test-machine.ts";

const hour = { waitMs: 3_600_000 } as const;
const shared = Array.from(
  { length: 8 },
  (_, i): ResourceRequest => ({ kind: "lock", name: `shared ${i}`, mode: "shared" }),
);
const busy: ResourceRequest = { kind: "lock", name: "busy", mode: "exclusive" };
const permit: ResourceRequest = { kind: "semaphore", name: "permits", permits: 1, capacity: 1 };

/** Counts how often the lock machine reads the `resources` of these claims. */
function countReads(claims: readonly Claim[]): () => number {
  let reads = 0;
  for (const claim of claims) {
    let { resources } = claim;
    Object.defineProperty(claim, "resources", {
      get: () => {
        reads++;
        return resources;
      },
      set: (next: Claim["resources"]) => {
        resources = next;
      },
    });
  }
  return () => reads;
}

/** Entries to apply while `size` claims wait for `blocked` and for eight available shared locks. */
const entries = {
  "queuing another multi-lock wait": (b, wanted) => b.acquire("t", "new", { ...hour, resources: wanted }),
  "queuing another multi-lock wait with an owner": (b, wanted) =>
    b.acquire("t", "new", { ...hour, resources: wanted, owner: "x" }),
  "a multi-lock try-lock": (b, wanted) => b.acquire("t", "new", { resources: wanted }),
  "acquiring one of the shared locks": (b) => b.acquire("t", "new", { lock: "shared 3", mode: "shared" }),
  "waiting for one of the shared locks exclusively": (b) =>
    b.acquire("t", "new", { ...hour, lock: "shared 3" }),
  "releasing the shared locks": (b) => b.release("t", "reader"),
  "a release that grants the oldest waiter": (b) => b.release("t", "holder"),
  "cancelling a wait in the middle of the queue": (b) => b.release("s", "w9"),
  "cancelling the oldest wait": (b) => b.release("s", "w0"),
  "a wait timeout": (b) => b.advance(1_000),
  "killing a session": (b) => b.kill("t"),
} satisfies Readonly<Record<string, (b: TestMachine, wanted: readonly ResourceRequest[]) => unknown>>;

function readsOf(
  act: (b: TestMachine, wanted: readonly ResourceRequest[]) => unknown,
  blocked: ResourceRequest,
  size: number,
): number {
  const b = new TestMachine({ claimsPerSession: 10_000 }, true, { idleEntries: Infinity });
  b.raiseVersion();
  for (const id of ["s", "t"]) b.open(id, { ttlMs: 60_000, lockDelayMs: 0 });
  b.checksEach = false;
  const wanted = [...shared, blocked];
  b.acquire("t", "holder", { resources: [blocked] });
  b.acquire("t", "reader", { resources: shared });
  for (let i = 0; i < size; i++) b.acquire("s", `w${i}`, { ...hour, resources: wanted });
  for (let i = 0; i < 5; i++) b.acquire("s", `due${i}`, { waitMs: 1_000, resources: wanted });
  const reads = countReads(Array.from({ length: size }, (_, i) => b.claim(`w${i}`)));

  act(b, wanted);

  return reads();
}

for (const [name, act] of Object.entries(entries))
  it(`${name} scans no more waiters in a queue of 400 than in a queue of 20`, () => {
    for (const blocked of [busy, permit]) {
      const few = readsOf(act, blocked, 20);

      expect(readsOf(act, blocked, 400)).toBe(few);
    }
  });

it("a session's claims with `beside` scan the lock's other shared holders only the first time", () => {
  const b = new TestMachine({}, true, { idleEntries: Infinity });
  b.raiseVersion();
  for (const id of ["s", "t"]) b.open(id, { ttlMs: 60_000 });
  for (let i = 0; i < 100; i++) b.acquire("t", `r${i}`, { lock: "dir", mode: "shared" });
  b.acquire("s", "first", { lock: "dir", mode: "shared" });
  b.acquire("t", "writer", { ...hour, lock: "dir" });
  b.acquire("s", "second", { lock: "dir", mode: "shared", beside: "first" });
  b.checksEach = false;
  let reads = 0;
  for (let i = 0; i < 100; i++) {
    const claim = b.claim(`r${i}`);
    const { session } = claim;
    Object.defineProperty(claim, "session", {
      get: () => {
        reads++;
        return session;
      },
    });
  }

  b.acquire("s", "third", { lock: "dir", mode: "shared", beside: "first" });

  expect([b.stateOf("second"), b.stateOf("third"), reads]).toEqual(["held", "held", 0]);
});
