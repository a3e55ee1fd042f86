/**
 * Example-based and property-based tests for the state machine that tracks client-side lease validity
 * (Guarantees §1 rule 9).
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  beginLease,
  claimStatusOf,
  isDue,
  isOver,
  type Lease,
  type LeaseGrant,
  type LeaseInput,
  shiftLease,
  stepLease,
  wakeAtMs,
} from "../../../../src/clients/typescript/session/lease.ts";
import { advanceElapsed, beginElapsed } from "../../../../src/clients/typescript/transport/elapsed.ts";
import { check } from "../../../support/prop.ts";

function grant(overrides: Partial<LeaseGrant> = {}): LeaseGrant {
  return { leaseMs: 900, ttlMs: 1000, renewAfterMs: 300, revision: 7, ended: [], ...overrides };
}

function newLease(overrides: Partial<LeaseGrant> = {}, sentAtMs = 0, nowMs = sentAtMs): Lease {
  return beginLease({ grant: grant(overrides), sentAtMs, nowMs });
}

function after(lease: Lease, ...inputs: readonly LeaseInput[]): Lease {
  return inputs.reduce(stepLease, lease);
}

const sent = (nowMs: number): LeaseInput => ({ kind: "sent", nowMs });
const timedOut = (nowMs: number): LeaseInput => ({ kind: "no-response", nowMs });
const checked = (nowMs: number): LeaseInput => ({ kind: "checked", nowMs });
const responded = (nowMs: number, overrides: Partial<LeaseGrant> = {}): LeaseInput => ({
  kind: "responded",
  nowMs,
  grant: grant(overrides),
});
const gone = (nowMs: number): LeaseInput => ({ kind: "gone", nowMs, detail: "Gone." });

test("a lease that is moved to another clock equals one that began on that clock", () => {
  const revokes = [{ claimId: "c", leftMs: 500, reason: "" }];
  const ended = [{ claimId: "d", reason: "revoked", revision: 7 }] as const;
  // Sets every field that holds a time.
  const leaseFrom = (startMs: number) =>
    after(newLease({ revokes, ended }, startMs, startMs + 5), sent(startMs + 300), {
      kind: "checked",
      nowMs: startMs + 400,
      stalledMs: 50,
    });

  expect(shiftLease(leaseFrom(0), 7_000)).toEqual(leaseFrom(7_000));
});

describe("elapsed time", () => {
  test("advances by at least as much as either clock, and never goes backward", () => {
    const start = beginElapsed({ monotonicMs: 1000, wallMs: 50_000 });

    const ran = advanceElapsed(start, { monotonicMs: 1100, wallMs: 50_090 });
    const suspended = advanceElapsed(ran, { monotonicMs: 1100, wallMs: 110_090 });
    const setBack = advanceElapsed(suspended, { monotonicMs: 1105, wallMs: 10_090 });
    const again = advanceElapsed(setBack, { monotonicMs: 1105, wallMs: 10_080 });

    expect([ran, suspended, setBack, again].map(({ elapsedMs }) => elapsedMs)).toEqual([
      100, 60_100, 60_105, 60_105,
    ]);
  });

  test("does not drift when read frequently, even though the wall clock has only millisecond resolution", () => {
    let elapsed = beginElapsed({ monotonicMs: 0.4, wallMs: 7_000 });
    for (let read = 1; read <= 100_000; read++) {
      const trueMs = 0.4 + read / 20;
      elapsed = advanceElapsed(elapsed, { monotonicMs: trueMs, wallMs: 7_000 + Math.floor(trueMs) });
    }

    expect(elapsed.elapsedMs).toBeGreaterThanOrEqual(5_000);
    expect(elapsed.elapsedMs).toBeLessThan(5_050);
  });

  test("counts every suspend, however short or frequent", () => {
    for (const [runMs, suspendMs, everyMs] of [
      [100, 1, 10],
      [20, 3, 5],
      [10, 2, 5],
      [5, 2, 5],
      [1, 2, 1],
      [1, 1, 1],
    ] as const) {
      let monotonicMs = 0;
      let wallMs = 0;
      let elapsed = beginElapsed({ monotonicMs, wallMs });
      for (let round = 0; round < 2_000; round++) {
        for (let ran = 0; ran < runMs; ran += everyMs) {
          monotonicMs += everyMs;
          wallMs += everyMs;
          elapsed = advanceElapsed(elapsed, { monotonicMs, wallMs });
        }
        wallMs += suspendMs;
        elapsed = advanceElapsed(elapsed, { monotonicMs, wallMs });
      }
      // Up to 1 ms of the latest step may not be counted yet.
      expect(elapsed.elapsedMs, `${runMs}/${suspendMs}`).toBeGreaterThanOrEqual(wallMs - 1);
    }
  });

  test("counts a suspend that follows a short interval or a backward step of the wall clock", () => {
    let elapsed = beginElapsed({ monotonicMs: 0, wallMs: 0 });
    elapsed = advanceElapsed(elapsed, { monotonicMs: 3, wallMs: 3 });
    elapsed = advanceElapsed(elapsed, { monotonicMs: 3, wallMs: 2_003 });
    elapsed = advanceElapsed(elapsed, { monotonicMs: 4, wallMs: -58_000 });
    elapsed = advanceElapsed(elapsed, { monotonicMs: 4, wallMs: -55_000 });

    expect(elapsed.elapsedMs).toBeGreaterThanOrEqual(5_004);
  });
});

describe("a lease", () => {
  test("is measured from when the acknowledged renewal was sent", () => {
    expect(newLease({}, 100, 400).validUntilMs).toBe(1000);
    expect(after(newLease(), sent(300), responded(500)).validUntilMs).toBe(1200);
  });

  test("is measured from the first attempt if the renewal was retried", () => {
    const lease = after(newLease(), sent(300), timedOut(400), sent(600), responded(700));

    expect(lease).toMatchObject({ validUntilMs: 1200, renewAtMs: 600, renewingSinceMs: undefined });
  });

  test("becomes due for renewal on schedule and soon after a failed renewal, but not while a renewal is in flight", () => {
    const early = after(newLease(), checked(299));
    const due = after(newLease(), checked(300));
    const out = after(due, sent(300), checked(500));
    const failed = after(out, timedOut(500));

    expect([early, due, out, failed].map(isDue)).toEqual([false, true, false, false]);
    expect(isDue(after(failed, checked(700)))).toBe(true);
    expect(wakeAtMs(early)).toBe(300);
    expect(wakeAtMs(failed)).toBe(700);
  });

  test("is in jeopardy while a renewal is overdue, and healthy again after a response", () => {
    const waiting = after(newLease(), sent(300), checked(449));
    const inJeopardy = after(waiting, checked(450));

    expect(waiting.phase).toBe("healthy");
    expect(wakeAtMs(waiting)).toBe(450);
    expect(inJeopardy.phase).toBe("jeopardy");
    expect(claimStatusOf(inJeopardy, "c")).toEqual({ kind: "held", phase: "jeopardy", untilMs: 900 });
    expect(after(inJeopardy, responded(800)).phase).toBe("healthy");
  });

  test("becomes unknown exactly at its deadline", () => {
    expect(after(newLease(), checked(899)).phase).toBe("healthy");
    expect(after(newLease(), checked(900)).phase).toBe("unknown");
    expect(claimStatusOf(after(newLease(), checked(900)), "c")).toEqual({
      kind: "over",
      over: { kind: "lapsed", why: expect.stringContaining("last renewed 0.9 s ago") },
      knownUntilMs: 900,
    });
  });

  test("reports the last renewal failure on lapsing, unless a successful renewal followed", () => {
    const rejected = { kind: "try-failed", nowMs: 400, address: "n1", result: "Unknown token." } as const;
    const silent = { kind: "no-response", nowMs: 500 } as const;
    const lapsed = after(newLease(), sent(300), rejected, sent(450), silent, checked(900));
    const renewed = after(newLease(), sent(300), rejected, sent(450), responded(500), checked(9_000));

    expect(claimStatusOf(lapsed, "c")).toMatchObject({
      over: { kind: "lapsed", why: expect.stringContaining("n1 (Unknown token)") },
    });
    expect(claimStatusOf(renewed, "c")).toMatchObject({ over: { kind: "lapsed" } });
    expect(claimStatusOf(renewed, "c")).toHaveProperty(
      "over.why",
      expect.stringContaining("no keepalive failed"),
    );
  });

  test("is not revived by a late response after lapsing", () => {
    const lease = after(newLease(), sent(300), responded(900, { leaseMs: 100_000 }));

    expect(lease.phase).toBe("unknown");
    expect(after(lease, sent(901), responded(902)).validUntilMs).toBe(900);
    expect(isDue(lease)).toBe(false);
    expect(wakeAtMs(lease)).toBeUndefined();
  });

  test("is not extended by an unsolicited response", () => {
    expect(after(newLease(), responded(500, { leaseMs: 100_000 })).validUntilMs).toBe(900);
  });

  test("is lost when the cluster reports that the session has ended, and keeps its last known deadline", () => {
    const lease = after(newLease(), sent(300), gone(350));

    expect(lease.phase).toBe("lost");
    expect(claimStatusOf(lease, undefined)).toEqual({
      kind: "over",
      over: { kind: "session-ended", detail: "Gone." },
      knownUntilMs: 900,
    });
    expect(after(lease, sent(400), responded(401)).phase).toBe("lost");
  });

  test("does not extend the deadline of a claim reported as ended, but still extends the other claims", () => {
    const withEndedClaim = { ended: [{ claimId: "c", reason: "forced", revision: 8 }], revision: 9 };
    const lease = after(
      newLease(),
      sent(300),
      responded(400, withEndedClaim),
      sent(600),
      responded(650, withEndedClaim),
    );

    expect(claimStatusOf(lease, "c")).toEqual({
      kind: "over",
      over: { kind: "claim-ended", reason: "forced" },
      knownUntilMs: 900,
    });
    expect(claimStatusOf(lease, "d")).toEqual({ kind: "held", phase: "healthy", untilMs: 1500 });
    expect(lease).toMatchObject({ revision: 9, validUntilMs: 1500 });
  });

  test("forgets an ended claim only after a delay, because the claim's grant may still arrive", () => {
    const long = { leaseMs: 900_000, ended: [{ claimId: "c", reason: "max-hold", revision: 8 }] };
    const notified = after(newLease(), sent(300), responded(400, long));
    const isRemembered = (lease: Lease) => claimStatusOf(lease, "c").kind === "over";

    const soon = after(notified, sent(500), responded(600, { leaseMs: 900_000 }));
    const repeated = after(notified, sent(400_000), responded(400_100, long));
    const late = after(soon, sent(400_000), responded(400_100, { leaseMs: 900_000 }));

    expect([soon, repeated, late].map(isRemembered)).toEqual([true, true, false]);
  });

  test("is never shortened by a renewal that grants less time", () => {
    expect(after(newLease(), sent(100), responded(150, { leaseMs: 10 })).validUntilMs).toBe(900);
  });

  test("lapses immediately if granted with no time remaining", () => {
    expect(newLease({ leaseMs: 0 }).phase).toBe("unknown");
    expect(newLease({}, 0, 900).phase).toBe("unknown");
  });
});

/**
 * The events in a random history: time passes, clocks jump, and requests are sent and then succeed or fail.
 */
const event = fc.oneof(
  fc.record({ kind: fc.constant("pass" as const), ms: fc.integer({ min: 0, max: 600 }) }),
  fc.record({ kind: fc.constant("suspend" as const), ms: fc.integer({ min: 0, max: 3000 }) }),
  fc.record({ kind: fc.constant("set-back" as const), ms: fc.integer({ min: 0, max: 100_000 }) }),
  fc.record({ kind: fc.constant("ask" as const) }),
  fc.record({
    kind: fc.constant("answer" as const),
    leaseMs: fc.integer({ min: 0, max: 2000 }),
    ends: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("fail" as const) }),
  fc.record({ kind: fc.constant("gone" as const) }),
);

/**
 * The lease state after one event. `trueMs` excludes the time that the clocks may fail to measure. That is 1
 * ms per suspend and 2 ms per backward step of the wall clock.
 */
interface Observation {
  readonly lease: Lease;
  /** Real elapsed time, which may differ from both of the client's clocks. */
  readonly trueMs: number;
}

/**
 * Runs the lease state machine on the client's clocks, and records the true deadlines. A true deadline is the
 * send time of the last acknowledged renewal plus the lease duration granted by that renewal.
 */
function history(events: readonly (typeof event extends fc.Arbitrary<infer T> ? T : never)[]) {
  let monotonicMs = 5000;
  let wallMs = 1_000_000;
  let elapsed = beginElapsed({ monotonicMs, wallMs });
  let lease = newLease();
  let trueMs = 0;
  let hiddenMs = 0;
  let grantedUntilMs = 900;
  let sentTrueMs: number | undefined;
  const seen: Observation[] = [{ lease, trueMs }];
  const step = (kind: LeaseInput["kind"], more: object = {}) => {
    lease = stepLease(lease, { kind, nowMs: elapsed.elapsedMs, ...more } as LeaseInput);
  };
  const grants: { readonly trueMs: number; readonly untilMs: number }[] = [{ trueMs: 0, untilMs: 900 }];
  for (const one of events) {
    switch (one.kind) {
      case "pass":
        trueMs += one.ms;
        monotonicMs += one.ms;
        wallMs += one.ms;
        elapsed = advanceElapsed(elapsed, { monotonicMs, wallMs });
        step("checked");
        break;
      case "suspend":
        trueMs += one.ms;
        wallMs += one.ms;
        hiddenMs += 1;
        elapsed = advanceElapsed(elapsed, { monotonicMs, wallMs });
        step("checked");
        break;
      case "set-back":
        wallMs -= one.ms;
        hiddenMs += 2;
        elapsed = advanceElapsed(elapsed, { monotonicMs, wallMs });
        step("checked");
        break;
      case "ask":
        if (isOver(lease)) break;
        sentTrueMs ??= trueMs;
        step("sent");
        break;
      case "answer": {
        if (sentTrueMs !== undefined) {
          grantedUntilMs = Math.max(grantedUntilMs, sentTrueMs + one.leaseMs);
          grants.push({ trueMs, untilMs: grantedUntilMs });
        }
        sentTrueMs = undefined;
        const ended = one.ends ? [{ claimId: "c", reason: "forced", revision: 1 }] : [];
        step("responded", { grant: grant({ leaseMs: one.leaseMs, ended }) });
        break;
      }
      case "fail":
        step("no-response");
        break;
      case "gone":
        step("gone", { detail: "Gone." });
        break;
      default:
    }
    seen.push({ lease, trueMs: trueMs - hiddenMs });
  }
  return { seen, grants };
}

describe("in any history of lease events", () => {
  const histories = fc.array(event, { maxLength: 60, size: "max" });

  test("the lease never outlasts its duration, counted from when the last acknowledged renewal was sent", () => {
    check(
      fc.property(histories, (events) => {
        const { seen, grants } = history(events);
        for (const { lease, trueMs } of seen) {
          if (isOver(lease)) continue;
          const known = grants.filter((one) => one.trueMs <= trueMs).at(-1);
          expect(trueMs).toBeLessThan(known?.untilMs ?? 0);
        }
      }),
    );
  });

  test("an ended lease is final: its phase and deadline never change, and no renewal is due", () => {
    check(
      fc.property(histories, (events) => {
        const { seen } = history(events);
        const first = seen.findIndex(({ lease }) => isOver(lease));
        if (first < 0) return;
        const end = seen[first]?.lease;
        for (const { lease } of seen.slice(first)) {
          expect(lease).toMatchObject({ phase: end?.phase, validUntilMs: end?.validUntilMs });
          expect(isDue(lease)).toBe(false);
        }
      }),
    );
  });

  test("the lease deadline and the elapsed time never move backward", () => {
    check(
      fc.property(histories, (events) => {
        const { seen } = history(events);
        seen.reduce((before, now) => {
          expect(now.lease.validUntilMs).toBeGreaterThanOrEqual(before.lease.validUntilMs);
          expect(now.lease.nowMs).toBeGreaterThanOrEqual(before.lease.nowMs);
          return now;
        });
      }),
    );
  });

  test("a suspend longer than the lease ends the lease", () => {
    check(
      fc.property(histories, (events) => {
        const { seen } = history([...events, { kind: "suspend", ms: 10_000 }]);

        expect(seen.at(-1)?.lease !== undefined && isOver(seen.at(-1)?.lease as Lease)).toBe(true);
      }),
    );
  });

  test("a claim reported as ended is never considered held again", () => {
    check(
      fc.property(histories, (events) => {
        const { seen } = history(events);
        const first = seen.findIndex(({ lease }) => lease.ended.length > 0);
        if (first < 0) return;
        const knownUntilMs = seen[first]?.lease.ended[0]?.knownUntilMs;
        for (const { lease } of seen.slice(first)) {
          expect(claimStatusOf(lease, "c")).toMatchObject({ kind: "over", knownUntilMs });
        }
      }),
    );
  });
});
