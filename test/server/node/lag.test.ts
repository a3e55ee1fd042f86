/** A follower's staleness and lag, from the commit indexes that its leader reports. */
import { expect, it } from "vitest";
import { Lag } from "../../../src/server/node/lag.ts";

it("a follower that always trails a little is as stale as the oldest report that it has applied", () => {
  const lag = new Lag();

  for (const index of [1, 2, 3]) {
    lag.recordCommitted(index);
    lag.recordComplete(100 * index, 0);
  }
  expect(lag.stalenessMs(350)).toBeUndefined();
  lag.recordApplied(1);

  expect(lag.stalenessMs(350)).toBe(250);
});

it("a follower may trail by 1,000 entries, but not for two seconds, or behind a peer's handshake", () => {
  const lag = new Lag();
  expect([1_000, 1_001].map((committed) => lag.missing(0, committed, []))).toEqual([0, 1_001]);
  expect(lag.missing(0, 0, [{ revision: 3 }])).toBe(3);

  const missing = [500, 500, 500, 500].map((ms) => {
    lag.advance(ms, () => 5);
    return lag.missing(4, 5, []);
  });

  expect(missing).toEqual([0, 0, 0, 1]);
  expect(lag.missing(5, 6, [])).toBe(0);
});
