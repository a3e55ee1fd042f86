/** The leader releases a disconnected client's grant only if no response shows it (Guarantees §3). */
import { expect, it } from "vitest";
import { BusyLeader, ownSession, sessionId } from "./busy-leader.ts";

it("a waiter that polls again keeps a grant that overtakes its cancellation", () => {
  const leader = new BusyLeader().contend("holder", "waiter", "next");
  const { fixture } = leader;
  leader.isBusy = true;
  fixture.isDiskSlow = true;
  fixture.release(sessionId, "holder");
  fixture.settle();
  fixture.node.abandon("waiter");
  const retry = leader.send("GET /v1/claims/waiter", { headers: ownSession });
  fixture.settle();

  fixture.finishWrite();
  leader.finish();

  expect(JSON.parse(retry.text ?? "")).toMatchObject({ state: "held" });
  expect([fixture.claimState("waiter"), fixture.claimState("next")]).toEqual(["held", "waiting"]);
});
