/**
 * Tests named holder sessions (Guarantees §9). `model.test.ts` checks random cases against the naive model.
 */
import { expect, it } from "vitest";
import type { Session } from "../../../src/core/locks/records.ts";
import { TestMachine } from "./test-machine.ts";

const name = `as.${"a".repeat(40)}`;

const waits = { waitMs: 50_000 } as const;
const lock = (of: string) => ({ kind: "lock", name: of, mode: "exclusive" }) as const;
const alreadyHeld = (id: string) => ({ kind: "already-held", claim: { id } });

function machine(): TestMachine {
  const b = new TestMachine({ lockDelayMs: 0 });
  b.raiseVersion();
  b.open(name, { ttlMs: 60_000, label: "first" });
  return b;
}

function ended(b: TestMachine): Session["end"] {
  return b.session(name).end;
}

it("reopening a named holder's session while it has claims renews the session and ignores the new options", () => {
  const b = machine();
  b.acquire(name, "c");
  b.advance(30_000);

  expect(b.open(name, { ttlMs: 7_000, label: "second" })).toMatchObject({ kind: "session", created: false });
  expect(b.session(name)).toMatchObject({ ttlMs: 60_000, label: "first", expiresAt: 90_000 });
});

it("reopening a named holder's session when it has no claims applies the new options but never shortens the lease", () => {
  const b = machine();

  expect(b.open(name, { ttlMs: 7_000, label: "second" })).toMatchObject({ kind: "session", created: true });
  expect(b.session(name)).toMatchObject({ ttlMs: 7_000, label: "second", expiresAt: 60_000 });
  b.close(name);
  b.open(name, { ttlMs: 7_000 });
  expect(b.session(name)).toMatchObject({ end: undefined, expiresAt: 60_000 });
});

it("a reopened named holder remembers its old claims, so a delayed duplicate grants nothing", () => {
  const b = machine();
  b.acquire(name, "c");
  b.close(name);
  b.open(name);

  expect(b.acquire(name, "c")).toMatchObject({ kind: "claim-ended" });
});

it("a named holder's session that expired while holding locks must be closed before it can be reopened", () => {
  const b = machine();
  b.acquire(name, "c");
  b.advance(60_000);

  expect([b.open(name).kind, ended(b)]).toMatchObject([
    "session-ended",
    { reason: "expired", lost: "untold" },
  ]);
  expect([b.close(name).kind, b.close(name).kind]).toEqual(["session-ended", "session-ended"]);
  expect(b.open(name)).toMatchObject({ kind: "session", created: true });
});

it("an expired named holder cannot be reopened if a max-hold loss is still unreported", () => {
  const b = machine();
  b.acquire(name, "c", { maxHoldMs: 10_000 });
  b.advance(70_000);

  expect([b.open(name).kind, ended(b)?.lost]).toEqual(["session-ended", "untold"]);
});

it("closing a named holder ends its hand-backs and unblocks waiters", () => {
  const b = machine();
  b.open("other", { ttlMs: 90_000 });
  b.acquire(name, "c", { maxHoldMs: 10_000 });
  b.acquire("other", "next", { waitMs: 80_000 });
  b.advance(10_000);
  const before = b.claim("next").state;
  b.close(name);

  expect([before, b.claim("next").state]).toEqual(["waiting", "held"]);
});

it("an expired named holder can be reopened immediately if it has no unreported loss", () => {
  const b = machine();
  b.acquire(name, "c", { maxHoldMs: 10_000 });
  b.advance(10_000);
  b.keepAlive(name, b.session(name).lastRenewal);
  b.keepAlive(name, b.session(name).lastRenewal);
  b.advance(70_000);

  expect([ended(b)?.reason, ended(b)?.lost]).toEqual(["expired", undefined]);
  expect([b.close(name).kind, b.open(name).kind]).toEqual(["session-closed", "session"]);
});

it("opening a named holder reports a max-hold loss instead of recreating the session", () => {
  const b = machine();
  b.acquire(name, "c", { maxHoldMs: 10_000 });
  b.advance(10_000);

  expect(b.open(name, { label: "second" })).toMatchObject({
    created: false,
    session: { unseenEnds: [{ id: "c" }] },
  });
});

it("a named holder can reacquire a lost lock only after acknowledging the loss", () => {
  const b = machine();
  b.acquire(name, "c", { maxHoldMs: 10_000 });
  b.advance(10_000);

  expect(b.acquire(name, "d")).toMatchObject({ kind: "claim-lost", reason: "max-hold", claim: { id: "c" } });
  b.keepAlive(name, 0);
  b.keepAlive(name, b.session(name).lastRenewal);
  expect(b.acquire(name, "d")).toMatchObject({ kind: "claim", claim: { state: "held" } });
});

it("a delayed close request for an earlier incarnation does not end a reopened named holder", () => {
  const b = machine();
  b.acquire(name, "c");
  const { createdWallMs } = b.session(name);
  b.close(name, createdWallMs);
  b.open(name);
  b.acquire(name, "d");

  expect(b.close(name, createdWallMs).kind).toBe("session-unknown");
  expect(b.claim("d").state).toBe("held");
  expect(b.close(name, b.session(name).createdWallMs).kind).toBe("session-closed");
});

it("a named holder's request for an already held lock returns the existing hold, even if others are queued", () => {
  const b = machine();
  b.open("other", { ttlMs: 90_000 });
  b.acquire(name, "c", { resources: [lock("a"), lock("b")] });
  b.acquire("other", "next", { ...waits, lock: "b" });

  expect(b.acquire(name, "d", { ...waits, lock: "b", mode: "shared" })).toMatchObject(alreadyHeld("c"));
});

it("a named holder reuses its existing permits if they satisfy a request, and otherwise gets new slots", () => {
  const b = machine();
  const slots = (permits: number) =>
    ({ kind: "semaphore", name: "phones", permits, capacity: 3, isNumbered: true }) as const;
  b.acquire(name, "c", { resources: [slots(1)] });

  expect(b.acquire(name, "d", { resources: [slots(1)] })).toMatchObject(alreadyHeld("c"));
  expect(b.acquire(name, "e", { resources: [slots(2)] })).toMatchObject({
    claim: { resources: [{ slots: [1, 2] }] },
  });
});

it("a named holder's clients with distinct owners get separate permits, limited by the capacity", () => {
  const b = machine();
  const phone = { kind: "semaphore", name: "phones", permits: 1, capacity: 2, isNumbered: true } as const;
  const take = (id: string, owner?: string) =>
    b.acquire(name, id, { ...waits, resources: [phone], ...(owner !== undefined && { owner }) });
  const slotsOf = (id: string) => b.claim(id).resources.map((part) => "slots" in part && part.slots);

  take("c", "run-1");
  take("d", "run-2");
  take("e", "run-3");
  expect([slotsOf("c"), slotsOf("d"), b.stateOf("e")]).toEqual([[[0]], [[1]], "waiting"]);
  b.release(name, "c");
  b.release(name, "d");
  expect([b.stateOf("e"), take("all")]).toMatchObject(["held", { claim: { state: "held" } }]);
  expect(take("f", "run-4")).toMatchObject(alreadyHeld("all"));
});

it("a named holder's multi-lock request that overlaps an existing hold gets already-held", () => {
  const b = machine();
  b.acquire(name, "c", { lock: "b" });
  b.acquire(name, "both", { resources: [lock("x"), { ...lock("y"), mode: "shared" }] });

  expect(b.acquire(name, "d", { ...waits, resources: [lock("a"), lock("b")] })).toMatchObject(
    alreadyHeld("c"),
  );
  // This request is rejected as a deadlock instead. After already-held, the client would mistake the existing
  // hold on both locks for the requested hold.
  expect(b.acquire(name, "e", { ...waits, resources: [lock("x"), lock("y")] })).toMatchObject({
    claim: { end: { rejection: { reason: "deadlock" } } },
  });
});

it("a named holder's clients queue independently, and the first grant serves all of them", () => {
  const b = machine();
  b.open("other", { ttlMs: 90_000 });
  b.acquire("other", "held");
  b.acquire(name, "first", waits);
  b.acquire("other", "between", waits);
  b.acquire(name, "second", waits);
  const free = b.acquire(name, "free", { lock: "b" });
  b.release("other", "held");

  expect(free).toMatchObject({ claim: { state: "held" } });
  expect(["first", "between", "second"].map((id) => b.stateOf(id))).toEqual([
    "held",
    "waiting",
    "ended: cancelled",
  ]);
  expect(b.acquire(name, "second", waits)).toMatchObject(alreadyHeld("first"));
});

it("an upgrade of a named holder's shared lock is rejected as a deadlock", () => {
  const b = machine();
  b.acquire(name, "c", { mode: "shared" });

  expect(b.acquire(name, "d", waits)).toMatchObject({
    claim: { end: { rejection: { reason: "deadlock" } } },
  });
  expect(b.acquire(name, "e", { ...waits, resources: [lock("a"), lock("b")] })).toMatchObject({
    claim: { end: { rejection: { reason: "deadlock" } } },
  });
});

it("a named holder's session uses the longest TTL that any of its clients requested", () => {
  const b = machine();
  b.acquire(name, "c");
  b.open(name, { ttlMs: 7_200_000 });
  b.open(name, { ttlMs: 7_000 });

  expect(b.session(name)).toMatchObject({ ttlMs: 7_200_000, expiresAt: 7_200_000 });
});

it("an owner in a named holder's session may have only one waiting claim in version 5, and several in later versions", () => {
  const b = new TestMachine();
  b.do({ kind: "raise-version", version: 5 });
  b.open("other", { ttlMs: 90_000 });
  b.open(name, { ttlMs: 60_000 });
  b.acquire("other", "held");
  b.acquire(name, "first", { ...waits, owner: "x" });
  const before = b.acquire(name, "second", { ...waits, lock: "b", owner: "x" }).kind;
  b.raiseVersion();

  expect([before, b.acquire(name, "third", { lock: "b", owner: "x" }).kind]).toEqual([
    "already-waiting",
    "claim",
  ]);
  b.release("other", "held");
  expect(b.stateOf("first")).toBe("held");
});

it("a named holder's session is an ordinary session before version 5", () => {
  const b = new TestMachine();
  b.open(name, { ttlMs: 60_000 });

  expect(b.open(name, { ttlMs: 7_000 }).kind).toBe("session-conflict");
  b.close(name);
  expect(b.open(name, { ttlMs: 60_000 }).kind).toBe("session-ended");
});

it("a maximum TTL of three weeks is accepted only after the cluster version is raised", () => {
  const weeks = { kind: "set-settings", changes: [["ttlMsMax", 21 * 86_400_000]] } as const;
  const [older, newer] = [
    new TestMachine({ ttlMsMax: 86_400_000 }),
    new TestMachine({ ttlMsMax: 86_400_000 }),
  ];
  newer.raiseVersion();

  expect([older.do(weeks).kind, newer.do(weeks).kind]).toEqual(["settings-refused", "settings"]);
});
