/**
 * Tests cluster time, sessions, keepalives, grace periods and session termination (Guarantees §1 and §2),
 * with one test per rule.
 */
import { describe, expect, it } from "vitest";
import { nextDeadline } from "../../../src/core/locks/expiry.ts";
import { apply, timeLogIntervalMs } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { defaultSettings, marginMs } from "../../../src/core/locks/settings.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { firstSettings, TestMachine } from "./test-machine.ts";

describe("cluster bootstrap", () => {
  it("must precede every other command", () => {
    const machine = new TestMachine({}, false);

    expect(machine.open("s")).toEqual({ kind: "not-founded" });
  });

  it("takes effect only once", () => {
    const machine = new TestMachine();
    const { fence } = machine.state;

    machine.do({
      kind: "found",
      clusterId: "test",
      firstFence: fence + 5,
      settings: { ...defaultSettings, sessions: 1 },
    });

    expect(machine.state.fence).toBe(fence);
    expect(machine.state.settings).toEqual(firstSettings);
  });
});

describe("opening a session", () => {
  it("clamps the TTL between four maximum election timeouts and one day", () => {
    const machine = new TestMachine();
    machine.open("short", { ttlMs: 1 });
    machine.open("long", { ttlMs: 10 ** 12 });

    expect(machine.session("short").ttlMs).toBe(4 * defaultSettings.electionTimeoutMaxMs);
    expect(machine.session("long").ttlMs).toBe(86_400_000);
  });

  it("twice with the same request renews the session, like a keepalive", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.time += 9_000;

    expect(machine.open("s")).toMatchObject({ kind: "session", created: false });
    expect(machine.session("s").expiresAt).toBe(19_000);
    expect(machine.session("s").lastRenewal).toBe(machine.state.revision);
  });

  it("twice with different requests is a conflict and does not renew the session", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.time += 5_000;

    expect(machine.open("s", { label: "another" })).toEqual({ kind: "session-conflict" });
    expect(machine.session("s").expiresAt).toBe(10_000);
  });

  it("with an expired session's ID reports the expiry instead of creating a new session (P5)", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(10_000);

    expect(machine.open("s")).toMatchObject({
      kind: "session-ended",
      session: { end: { reason: "expired" } },
    });
  });

  it("beyond the session limit is rejected", () => {
    const machine = new TestMachine({ sessions: 1 });
    machine.open("s");

    expect(machine.open("t")).toEqual({ kind: "quota", limit: "sessions", max: 1 });
  });
});

describe("keepalives", () => {
  it("extend the lease to a full TTL from the entry's timestamp", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.time += 4_000;
    machine.keepAlive("s");

    expect(machine.session("s").expiresAt).toBe(14_000);
  });

  it("report when and why a session ended, or that it is unknown", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(10_000);

    expect(machine.keepAlive("s")).toMatchObject({
      items: [{ kind: "session-ended", session: { end: { reason: "expired", at: 10_000 } } }],
    });
    expect(machine.keepAlive("never")).toEqual({ kind: "keep-alive", items: [{ kind: "session-unknown" }] });
  });

  it("batched in one entry each get their own result", () => {
    const machine = new TestMachine();
    machine.open("s");

    const outcome = machine.do({
      kind: "keep-alive",
      items: [
        { sessionId: "s", seen: 0 },
        { sessionId: "t", seen: 0 },
        { sessionId: "s", seen: 10 ** 6 },
      ],
    });

    expect(outcome).toMatchObject({
      items: [{ kind: "renewed" }, { kind: "session-unknown" }, { kind: "seen-ahead" }],
    });
  });

  it("cannot revive a session that expires in the same entry", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.time = 10_000;

    expect(machine.keepAlive("s")).toMatchObject({ items: [{ kind: "session-ended" }] });
  });

  it("keep reporting a lost hold until the loss is acknowledged", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.acquire("s", "c");
    machine.cancel("c", machine.claim("c").grant?.fence);

    expect(machine.keepAlive("s")).toMatchObject({
      items: [{ unseenEnds: [{ id: "c", end: { reason: "cancelled" } }] }],
    });
    expect(machine.keepAlive("s")).toMatchObject({ items: [{ unseenEnds: [{ id: "c" }] }] });
    const lastRenewal = machine.session("s").lastRenewal;
    expect(machine.keepAlive("s", lastRenewal)).toMatchObject({ items: [{ unseenEnds: [] }] });
  });

  it("with a `seen` revision later than the last renewal are rejected and do not renew the session", () => {
    const machine = new TestMachine();
    machine.open("s");
    const { lastRenewal, expiresAt } = machine.session("s");
    machine.time += 1_000;

    expect(machine.keepAlive("s", lastRenewal + 1)).toMatchObject({
      items: [{ kind: "seen-ahead", lastRenewal }],
    });
    expect(machine.session("s").expiresAt).toBe(expiresAt);
  });
});

describe("a session", () => {
  it("is recorded as expiring at its deadline, even if the expiry is applied much later", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(60_000);

    expect(machine.session("s").end).toMatchObject({ reason: "expired", at: 10_000 });
  });

  it("releases its locks without lock-delay when it is closed", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.open("t");
    machine.acquire("s", "held");
    machine.acquire("t", "waiting", { waitMs: 5_000 });

    machine.close("s");

    expect(machine.stateOf("held")).toBe("ended: session-closed");
    expect(machine.stateOf("waiting")).toBe("held");
  });

  it("can be closed twice, but a close after expiry reports that the session already ended", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.open("t");
    machine.close("s");

    expect(machine.close("s")).toMatchObject({ kind: "session-closed" });
    machine.advance(10_000);
    expect(machine.close("t")).toMatchObject({ kind: "session-ended" });
  });

  it("is remembered for an hour after it ends, then forgotten", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.close("s");
    machine.advance(3_600_000);
    machine.advance(1);

    expect(machine.keepAlive("s")).toMatchObject({ items: [{ kind: "session-unknown" }] });
    expect(machine.state.tombstones.size + machine.state.sessionsByRef.size + machine.state.claims.size).toBe(
      0,
    );
  });

  it("has its tombstone evicted, oldest first, when the tombstone limit is exceeded", () => {
    const machine = new TestMachine({ tombstones: 2 });
    for (const id of ["s", "t", "u"]) {
      machine.open(id);
      machine.close(id);
    }
    machine.advance(1);

    expect([...machine.state.tombstones.keys()]).toEqual(["t", "u"]);
  });
});

describe("the grace period after a failover (rule 6)", () => {
  it("extends a session to three election timeouts after the start of the new term", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(9_900);
    machine.startTerm();
    machine.advance(100);

    expect(machine.session("s").end).toBeUndefined();
    expect(machine.session("s").expiresAt).toBe(9_900 + 3 * defaultSettings.electionTimeoutMaxMs);
  });

  it("totals at most one TTL, so repeated elections cannot keep a dead session alive (T4)", () => {
    const machine = new TestMachine();
    machine.open("s");
    for (let i = 0; i < 100 && machine.session("s").end === undefined; i++) {
      machine.advance(2_000);
      machine.startTerm();
    }

    expect(machine.session("s").end?.at).toBe(20_000);
  });

  it("has its budget reset by a keepalive", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(9_900);
    machine.startTerm();
    machine.advance(100);
    expect(machine.session("s").graceLeftMs).toBeLessThan(10_000);

    machine.keepAlive("s");

    expect(machine.session("s").graceLeftMs).toBe(10_000);
  });

  it("starts with the term's first entry, which records the time and expires nothing", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.advance(5_000);
    machine.time += 100_000;

    machine.startTerm();

    expect(machine.session("s").end).toBeUndefined();
    expect(machine.state).toMatchObject({ now: 5_000, termStart: 5_000 });
  });
});

describe("cluster time", () => {
  it("never goes backward, and entries must be applied in order", () => {
    const machine = new TestMachine();
    machine.advance(10);

    expect(() =>
      apply(machine.state, { index: machine.state.revision + 1, time: 9, command: undefined }),
    ).toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: cluster time must not decrease {"time":9,"now":10}]`,
    );
    expect(() =>
      apply(machine.state, { index: machine.state.revision + 2, time: 10, command: undefined }),
    ).toThrow(/in order/);
  });

  it("has no pending deadline without sessions or lock-delays, so an idle cluster writes nothing", () => {
    const machine = new TestMachine();
    expect(nextDeadline(machine.state)).toBeUndefined();
    machine.open("s");
    machine.acquire("s", "c");
    expect(nextDeadline(machine.state)).toBe(10_000);
    machine.close("s");

    expect(nextDeadline(machine.state)).toBeUndefined();
  });

  it("is logged at an interval of a quarter of the shortest TTL, clamped between 1 s and 60 s", () => {
    const machine = new TestMachine();
    machine.open("long", { ttlMs: 86_400_000 });
    expect(timeLogIntervalMs(machine.state)).toBe(60_000);
    machine.open("short", { ttlMs: 6_000 });
    expect(timeLogIntervalMs(machine.state)).toBe(1_500);
    machine.close("short");

    expect(timeLogIntervalMs(machine.state)).toBe(60_000);
  });

  it("fires deadlines in chronological order when one entry advances past several of them", () => {
    const machine = new TestMachine();
    machine.open("holder", { ttlMs: 20_000 });
    machine.open("short", { ttlMs: 6_000 });
    machine.acquire("holder", "held");
    machine.acquire("short", "first", { waitMs: 60_000 });
    machine.open("late", { ttlMs: 60_000 });
    machine.acquire("late", "second", { waitMs: 60_000 });
    // The first waiter must not get the lock. Both sessions have expired, and the waiter's session expired
    // before the holder's.
    machine.advance(26_000);

    expect(machine.stateOf("first")).toBe("ended: session-expired");
    expect(machine.stateOf("held")).toBe("ended: session-expired");
    expect(machine.stateOf("second")).toBe("held");
  });
});

describe("the client's lease safety margin (rule 9)", () => {
  it("is a tenth of the TTL, and at least 500 ms", () => {
    expect(marginMs(6_000)).toBe(600);
    expect(marginMs(1_000)).toBe(500);
    expect(marginMs(15_001)).toBe(1_501);
  });
});

describe("determinism (rule 7, I12)", () => {
  it("the same log gives the same state hash, and every entry changes the hash", () => {
    const machine = new TestMachine();
    const hashes = new Set<string>();
    for (const id of ["s", "t"]) machine.open(id);
    for (const step of [
      () => machine.acquire("s", "c1", { waitMs: 100 }),
      () => machine.acquire("t", "c2", { waitMs: 100 }),
      () => machine.advance(50),
      () => machine.release("s", "c1"),
      () => machine.advance(10_000),
    ]) {
      step();
      hashes.add(stateHash(machine.state));
    }

    const copy = createLockState();
    for (const entry of machine.log) apply(copy, entry);

    expect(stateHash(copy)).toBe(stateHash(machine.state));
    expect(hashes.size).toBe(5);
  });
});
