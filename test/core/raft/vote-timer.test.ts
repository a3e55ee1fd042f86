/** Tests the election timer of a member that has voted. */
import { expect, it } from "vitest";
import { Group } from "./group.ts";

it("a voter's election timeout restarts when its vote is durable, not when it is cast (E15)", () => {
  const group = new Group({ size: 3 });
  const vote = { kind: "vote", lastLogIndex: 0, lastLogTerm: 0, transfer: false, hint: undefined } as const;
  group.slowDisks.add("n1");
  const roles = new Set<string>();

  // Each restart picks new random timeouts between 10 and 19 ticks.
  for (let term = 1; term <= 20; term++) {
    group.at("n1").restart();
    group.raft("n1").message("n2", { ...vote, term });
    group.drain("n1");
    group.tick("n1", 9);
    group.finishWrite("n1");
    group.tick("n1", 9);
    roles.add(group.raft("n1").status().role);
  }

  expect([...roles]).toEqual(["follower"]);
});
