import { expect, it } from "vitest";
import { Hold, type HoldOptions } from "../../../../src/clients/typescript/acquire/hold.ts";
import type { ClaimStatus } from "../../../../src/clients/typescript/session/lease.ts";

const claim = { claimId: "c", fence: 1, revision: 1, resources: [] } as unknown as HoldOptions["claim"];

/** Creates a hold that is valid until `untilMs` on a clock that advances 1 ms per read. */
function holdUntil(untilMs: number) {
  let nowMs = 0;
  let renewedMs = 0;
  const now = () => ++nowMs;
  const statusOf = (): ClaimStatus => {
    const endMs = untilMs + renewedMs;
    if (now() < endMs) return { kind: "held", phase: "healthy", untilMs: endMs };
    return { kind: "over", over: { kind: "lapsed" }, knownUntilMs: endMs };
  };
  const session = { add: () => {}, clock: { now }, statusOf } as unknown as HoldOptions["session"];
  const hold = new Hold({ session, names: ["a"], claim, sentAtMs: 0, scope: "caller", isReused: false });
  return { hold, renew: () => (renewedMs += 100) };
}

it.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
  "a hold is lost once remainingMs() reaches 0, even if renewed later (expiry at %s ms)",
  (ms) => {
    const { hold, renew } = holdUntil(ms);
    while (hold.remainingMs() > 0);
    // The renewal thread may renew the session at any time.
    renew();

    expect(hold.signal.aborted).toBe(true);
    expect(hold.signal.reason).toMatchObject({ reason: "lapsed", certain: false });
  },
);

it("the signal is aborted at maxHoldMs even if the timer fires early, as timers in Node.js do", () => {
  let nowMs = 0;
  const timers: (() => void)[] = [];
  const after = (_: number, run: () => void) => {
    timers.push(run);
    return () => {};
  };
  const clock = { now: () => nowMs, host: { after } };
  const statusOf = () => ({ kind: "held", phase: "healthy", untilMs: Infinity });
  const session = { add: () => {}, clock, statusOf } as unknown as HoldOptions["session"];
  const { signal } = new Hold({
    session,
    names: ["a"],
    claim: { ...claim, maxHoldLeftMs: 100 },
    sentAtMs: 0,
    scope: "caller",
    isReused: false,
  });

  for (nowMs of [99.5, 100.5]) {
    expect(signal.aborted).toBe(false);
    timers.shift()?.();
  }

  expect(signal.reason).toMatchObject({ reason: "max-hold" });
  expect(timers).toEqual([]);
});
