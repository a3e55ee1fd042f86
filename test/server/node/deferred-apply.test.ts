/** A follower applies routine commands in batches, unless anything waits for them. */
import { describe, expect, it } from "vitest";
import type { Proposal } from "../../../src/server/node/contract.ts";
import { DriverFixture, tickMs } from "./harness.ts";

const routine: Proposal = { kind: "release", sessionId: "s", claimId: "c" };

/** Returns a follower that has caught up, and a function that commits entries and says how many are unapplied. */
function follow() {
  const leader = new DriverFixture().lead();
  const follower = new DriverFixture({ initialMembers: ["n1@1", "n2@1", "n3@1"], deferredEntries: 2 });
  const unapplied = () => leader.applied.length - follower.applied.length;
  const commit = (...proposals: Proposal[]) => {
    for (const proposal of proposals) leader.node.propose(proposal, () => undefined);
    leader.settle();
    const entries = leader.applied.map(({ entry }) => entry);
    const start = { prevLogIndex: 0, prevLogTerm: 0, prevLogChain: 0, echo: { round: 0, sentTick: 0 } };
    follower.node.message("n2@1", {
      kind: "append",
      term: leader.node.term,
      ...start,
      entries,
      leaderCommit: entries.length,
    });
    follower.settle();
    return unapplied();
  };
  commit();
  return { follower, commit, unapplied };
}

describe("a follower", () => {
  it.each([
    ["its next tick", (follower: DriverFixture) => follower.pass(tickMs)],
    ["a request", (follower: DriverFixture) => follower.node.applyDeferred()],
    [
      "a new watcher",
      (follower: DriverFixture) => {
        follower.node.changes.onNext(() => undefined);
        follower.settle();
      },
    ],
  ])("defers a routine command until %s", (_, act) => {
    const { follower, commit, unapplied } = follow();
    expect(commit(routine)).toBe(1);

    act(follower);

    expect(unapplied()).toBe(0);
  });

  it("applies at once for a deleted token, a full batch, or a watcher", () => {
    const { follower, commit } = follow();

    const counts = [commit({ kind: "delete-token", name: "ci" }, routine), commit(routine, routine, routine)];
    follower.node.changes.onNext(() => undefined);

    expect([...counts, commit(routine)]).toEqual([0, 0, 0]);
  });
});
