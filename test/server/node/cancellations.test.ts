/** Tests that thousands of waiters can leave together without delaying other clients. */
import { expect, it } from "vitest";
import { cancellationsInFlightMax } from "../../../src/server/node/cancellations.ts";
import { DriverFixture } from "./harness.ts";

const waiters = Array.from({ length: 2_000 }, (_, i) => `w${i}`);

function leaderWithWaiters() {
  const settings = { disconnectGraceMs: 1_000, rememberedClaimsPerSession: waiters.length };
  const fixture = new DriverFixture({ settings }).lead();
  fixture.contend(600_000);
  fixture.open("flood", 600_000);
  for (const id of waiters) {
    fixture.acquire("flood", id, 600_000);
    fixture.settle();
  }
  const countEnded = () => waiters.filter((id) => fixture.claimState(id) !== "waiting").length;
  expect(countEnded()).toBe(0);
  return { fixture, countEnded };
}

it.each(["abandon", "recordResponded"] as const)(
  "a release overtakes the cancellations after %s",
  (leave) => {
    const { fixture, countEnded } = leaderWithWaiters();
    fixture.isDiskSlow = true;
    for (const id of waiters) fixture.node[leave](id);
    fixture.pass(1_100);

    let endedBefore = Number.NaN;
    fixture.propose({ kind: "release", sessionId: "s", claimId: "c" }, () => (endedBefore = countEnded()));
    fixture.resumeDisk();

    expect(endedBefore).toBe(cancellationsInFlightMax);
    expect(countEnded()).toBe(waiters.length);
  },
);

it("another session's waiter does not wait for the whole backlog", () => {
  const { fixture } = leaderWithWaiters();
  for (const id of [...waiters, "d"]) fixture.node.abandon(id);

  fixture.settle();

  const revisionOf = (id: string) => fixture.node.staleView().state.claims.get(id)?.revision ?? Number.NaN;
  const endedBefore = waiters.filter((id) => revisionOf(id) < revisionOf("d")).length;
  expect(endedBefore).toBe(cancellationsInFlightMax + 1);
});

it("a waiter that returns while it is in the backlog keeps its place", () => {
  const { fixture, countEnded } = leaderWithWaiters();
  for (const id of waiters) fixture.node.abandon(id);

  fixture.node.watchClaim("w1998", () => undefined);
  fixture.node.trackRequest("flood", "w1999");
  fixture.settle();

  expect(countEnded()).toBe(waiters.length - 2);
  expect(["w1998", "w1999"].map((id) => fixture.claimState(id))).toEqual(["waiting", "waiting"]);
});

it.each([
  ["disconnects", ["abandon"]],
  ["disconnects after a 202", ["recordResponded", "abandon"]],
  ["stops polling", ["recordResponded"]],
] as const)("a waiter that %s does not keep a lock that is granted before its cancellation", (_, steps) => {
  const { fixture } = leaderWithWaiters();
  fixture.acquire("s", "next", 600_000);
  fixture.settle();
  fixture.isDiskSlow = true;
  for (const step of steps) for (const id of waiters) fixture.node[step](id);
  fixture.pass(1_100);

  fixture.release("s", "d");
  fixture.release("s", "c");
  fixture.resumeDisk();

  expect(fixture.claimState("next")).toBe("held");
});
