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
import { Bench, firstSettings } from "./bench.ts";

describe("cluster bootstrap", () => {
  it("must precede every other command", () => {
    const bench = new Bench({}, false);

    expect(bench.open("s")).toEqual({ kind: "not-founded" });
  });

  it("takes effect only once", () => {
    const bench = new Bench();
    const { fence } = bench.state;

    bench.do({
      kind: "found",
      clusterId: "test",
      firstFence: fence + 5,
      settings: { ...defaultSettings, sessions: 1 },
    });

    expect(bench.state.fence).toBe(fence);
    expect(bench.state.settings).toEqual(firstSettings);
  });
});

describe("opening a session", () => {
  it("clamps the TTL between four maximum election timeouts and one day", () => {
    const bench = new Bench();
    bench.open("short", { ttlMs: 1 });
    bench.open("long", { ttlMs: 10 ** 12 });

    expect(bench.session("short").ttlMs).toBe(4 * defaultSettings.electionTimeoutMaxMs);
    expect(bench.session("long").ttlMs).toBe(86_400_000);
  });

  it("twice with the same request renews the session, like a keepalive", () => {
    const bench = new Bench();
    bench.open("s");
    bench.time += 9_000;

    expect(bench.open("s")).toMatchObject({ kind: "session", created: false });
    expect(bench.session("s").expiresAt).toBe(19_000);
    expect(bench.session("s").lastRenewal).toBe(bench.state.revision);
  });

  it("twice with different requests is a conflict and does not renew the session", () => {
    const bench = new Bench();
    bench.open("s");
    bench.time += 5_000;

    expect(bench.open("s", { label: "another" })).toEqual({ kind: "session-conflict" });
    expect(bench.session("s").expiresAt).toBe(10_000);
  });

  it("with an expired session's ID reports the expiry instead of creating a new session (P5)", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(10_000);

    expect(bench.open("s")).toMatchObject({ kind: "session-ended", session: { end: { reason: "expired" } } });
  });

  it("beyond the session limit is rejected", () => {
    const bench = new Bench({ sessions: 1 });
    bench.open("s");

    expect(bench.open("t")).toEqual({ kind: "quota", limit: "sessions", max: 1 });
  });
});

describe("keepalives", () => {
  it("extend the lease to a full TTL from the entry's timestamp", () => {
    const bench = new Bench();
    bench.open("s");
    bench.time += 4_000;
    bench.keepAlive("s");

    expect(bench.session("s").expiresAt).toBe(14_000);
  });

  it("report when and why a session ended, or that it is unknown", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(10_000);

    expect(bench.keepAlive("s")).toMatchObject({
      items: [{ kind: "session-ended", session: { end: { reason: "expired", at: 10_000 } } }],
    });
    expect(bench.keepAlive("never")).toEqual({ kind: "keep-alive", items: [{ kind: "session-unknown" }] });
  });

  it("batched in one entry each get their own result", () => {
    const bench = new Bench();
    bench.open("s");

    const outcome = bench.do({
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
    const bench = new Bench();
    bench.open("s");
    bench.time = 10_000;

    expect(bench.keepAlive("s")).toMatchObject({ items: [{ kind: "session-ended" }] });
  });

  it("keep reporting a lost hold until the loss is acknowledged", () => {
    const bench = new Bench();
    bench.open("s");
    bench.acquire("s", "c");
    bench.cancel("c", bench.claim("c").grant?.fence);

    expect(bench.keepAlive("s")).toMatchObject({
      items: [{ unseenEnds: [{ id: "c", end: { reason: "cancelled" } }] }],
    });
    expect(bench.keepAlive("s")).toMatchObject({ items: [{ unseenEnds: [{ id: "c" }] }] });
    const lastRenewal = bench.session("s").lastRenewal;
    expect(bench.keepAlive("s", lastRenewal)).toMatchObject({ items: [{ unseenEnds: [] }] });
  });

  it("with a `seen` revision later than the last renewal are rejected and do not renew the session", () => {
    const bench = new Bench();
    bench.open("s");
    const { lastRenewal, expiresAt } = bench.session("s");
    bench.time += 1_000;

    expect(bench.keepAlive("s", lastRenewal + 1)).toMatchObject({
      items: [{ kind: "seen-ahead", lastRenewal }],
    });
    expect(bench.session("s").expiresAt).toBe(expiresAt);
  });
});

describe("a session", () => {
  it("is recorded as expiring at its deadline, even if the expiry is applied much later", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(60_000);

    expect(bench.session("s").end).toMatchObject({ reason: "expired", at: 10_000 });
  });

  it("releases its locks without lock-delay when it is closed", () => {
    const bench = new Bench();
    bench.open("s");
    bench.open("t");
    bench.acquire("s", "held");
    bench.acquire("t", "waiting", { waitMs: 5_000 });

    bench.close("s");

    expect(bench.stateOf("held")).toBe("ended: session-closed");
    expect(bench.stateOf("waiting")).toBe("held");
  });

  it("can be closed twice, but a close after expiry reports that the session already ended", () => {
    const bench = new Bench();
    bench.open("s");
    bench.open("t");
    bench.close("s");

    expect(bench.close("s")).toMatchObject({ kind: "session-closed" });
    bench.advance(10_000);
    expect(bench.close("t")).toMatchObject({ kind: "session-ended" });
  });

  it("is remembered for an hour after it ends, then forgotten", () => {
    const bench = new Bench();
    bench.open("s");
    bench.close("s");
    bench.advance(3_600_000);
    bench.advance(1);

    expect(bench.keepAlive("s")).toMatchObject({ items: [{ kind: "session-unknown" }] });
    expect(bench.state.tombstones.size + bench.state.sessionsByRef.size + bench.state.claims.size).toBe(0);
  });

  it("has its tombstone evicted, oldest first, when the tombstone limit is exceeded", () => {
    const bench = new Bench({ tombstones: 2 });
    for (const id of ["s", "t", "u"]) {
      bench.open(id);
      bench.close(id);
    }
    bench.advance(1);

    expect([...bench.state.tombstones.keys()]).toEqual(["t", "u"]);
  });
});

describe("the grace period after a failover (rule 6)", () => {
  it("extends a session to three election timeouts after the start of the new term", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(9_900);
    bench.startTerm();
    bench.advance(100);

    expect(bench.session("s").end).toBeUndefined();
    expect(bench.session("s").expiresAt).toBe(9_900 + 3 * defaultSettings.electionTimeoutMaxMs);
  });

  it("totals at most one TTL, so repeated elections cannot keep a dead session alive (T4)", () => {
    const bench = new Bench();
    bench.open("s");
    for (let i = 0; i < 100 && bench.session("s").end === undefined; i++) {
      bench.advance(2_000);
      bench.startTerm();
    }

    expect(bench.session("s").end?.at).toBe(20_000);
  });

  it("has its budget reset by a keepalive", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(9_900);
    bench.startTerm();
    bench.advance(100);
    expect(bench.session("s").graceLeftMs).toBeLessThan(10_000);

    bench.keepAlive("s");

    expect(bench.session("s").graceLeftMs).toBe(10_000);
  });

  it("starts with the term's first entry, which records the time and expires nothing", () => {
    const bench = new Bench();
    bench.open("s");
    bench.advance(5_000);
    bench.time += 100_000;

    bench.startTerm();

    expect(bench.session("s").end).toBeUndefined();
    expect(bench.state).toMatchObject({ now: 5_000, termStart: 5_000 });
  });
});

describe("cluster time", () => {
  it("never goes backward, and entries must be applied in order", () => {
    const bench = new Bench();
    bench.advance(10);

    expect(() =>
      apply(bench.state, { index: bench.state.revision + 1, time: 9, command: undefined }),
    ).toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: cluster time must not decrease {"time":9,"now":10}]`,
    );
    expect(() =>
      apply(bench.state, { index: bench.state.revision + 2, time: 10, command: undefined }),
    ).toThrow(/in order/);
  });

  it("has no pending deadline without sessions or lock-delays, so an idle cluster writes nothing", () => {
    const bench = new Bench();
    expect(nextDeadline(bench.state)).toBeUndefined();
    bench.open("s");
    bench.acquire("s", "c");
    expect(nextDeadline(bench.state)).toBe(10_000);
    bench.close("s");

    expect(nextDeadline(bench.state)).toBeUndefined();
  });

  it("is logged at an interval of a quarter of the shortest TTL, clamped between 1 s and 60 s", () => {
    const bench = new Bench();
    bench.open("long", { ttlMs: 86_400_000 });
    expect(timeLogIntervalMs(bench.state)).toBe(60_000);
    bench.open("short", { ttlMs: 6_000 });
    expect(timeLogIntervalMs(bench.state)).toBe(1_500);
    bench.close("short");

    expect(timeLogIntervalMs(bench.state)).toBe(60_000);
  });

  it("fires deadlines in chronological order when one entry advances past several of them", () => {
    const bench = new Bench();
    bench.open("holder", { ttlMs: 20_000 });
    bench.open("short", { ttlMs: 6_000 });
    bench.acquire("holder", "held");
    bench.acquire("short", "first", { waitMs: 60_000 });
    bench.open("late", { ttlMs: 60_000 });
    bench.acquire("late", "second", { waitMs: 60_000 });
    // The first waiter must not get the lock. Both sessions have expired, and the waiter's session expired
    // before the holder's.
    bench.advance(26_000);

    expect(bench.stateOf("first")).toBe("ended: session-expired");
    expect(bench.stateOf("held")).toBe("ended: session-expired");
    expect(bench.stateOf("second")).toBe("held");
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
    const bench = new Bench();
    const hashes = new Set<string>();
    for (const id of ["s", "t"]) bench.open(id);
    for (const step of [
      () => bench.acquire("s", "c1", { waitMs: 100 }),
      () => bench.acquire("t", "c2", { waitMs: 100 }),
      () => bench.advance(50),
      () => bench.release("s", "c1"),
      () => bench.advance(10_000),
    ]) {
      step();
      hashes.add(stateHash(bench.state));
    }

    const copy = createLockState();
    for (const entry of bench.log) apply(copy, entry);

    expect(stateHash(copy)).toBe(stateHash(bench.state));
    expect(hashes.size).toBe(5);
  });
});
