import { describe, expect, it } from "vitest";
import { DriverFixture, tickMs } from "./harness.ts";

/** The lock has just passed from `c` to `d`, and `waiters` are behind it. */
function afterHandOff(waiters = ["e"]): DriverFixture {
  const fixture = new DriverFixture({ defersWaiters: true }).lead();
  fixture.contend();
  for (const id of waiters) fixture.acquire("s", id, 5_000);
  fixture.release("s", "c");
  fixture.settle();
  return fixture;
}

function stateAfterAcquire(fixture: DriverFixture, waitMs = 5_000): string | undefined {
  fixture.acquire("s", "next", waitMs);
  fixture.settle();
  return fixture.claimState("next");
}

describe("an acquire that joins the queue of a lock that has just changed hands", () => {
  it("is written with the next release, in its order of arrival", () => {
    const fixture = afterHandOff();
    expect(stateAfterAcquire(fixture)).toBeUndefined();

    fixture.release("s", "d");
    fixture.settle();

    expect(fixture.kinds().slice(-2)).toEqual(["acquire", "release"]);
    expect(fixture.claimState("next")).toBe("waiting");
  });

  it("is written on the next tick at the latest", () => {
    const fixture = afterHandOff();
    stateAfterAcquire(fixture);
    fixture.pass(tickMs);
    expect(fixture.claimState("next")).toBe("waiting");
  });

  it("delays no keepalive", () => {
    const fixture = afterHandOff();
    const renewal = fixture.keepAlive("s");
    stateAfterAcquire(fixture);
    expect(renewal.reply?.kind).toBe("applied");
  });
});

it("an acquire is written at once if it is next in line, waits briefly, or the lock is quiet", () => {
  const quiet = afterHandOff();
  quiet.pass(tickMs);

  expect(stateAfterAcquire(afterHandOff([]))).toBe("waiting");
  expect(stateAfterAcquire(afterHandOff(), 100)).toBe("waiting");
  expect(stateAfterAcquire(quiet)).toBe("waiting");
});
