/** Of two pre-candidates one withdraws, but never for long if its rival cannot win. */
import { describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { isJoint } from "../../../src/core/raft/configuration.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { Group, type Packet } from "./group.ts";

/** Lets the members' election timers fire before any message arrives. */
function collide(group: Group, ...ids: string[]): void {
  for (const id of ids) {
    group.at(id).trace = [];
    group.campaign(id);
  }
  group.settle();
}

function ledGroup(size: number): Group {
  const group = new Group({ size, config: { electionTicks: 15 } });
  collide(group, "n1");
  group.run(30);
  return group;
}

/** Returns a group whose leader has gone after replicating the joint configuration that removes n4 and n5. */
function jointGroup(): Group {
  const group = ledGroup(5);
  const followers = ["n2", "n3", "n4", "n5"];
  for (const id of followers) group.cuts.add(`${id}>n1`);
  group.raft("n1").changeMembers(["n1", "n2", "n3"], 0);
  group.settle();
  group.isolate("n1");
  for (const id of followers) {
    expect(isJoint(group.raft(id).status().configuration.configuration)).toBe(true);
    group.at(id).restart();
  }
  return group;
}

describe("of two simultaneous pre-candidates that need each other's vote", () => {
  it.each([
    ["the lower ID", {}, "n2"],
    ["the fitter member", { n2: 1 }, "n3"],
  ])("%s wins the first election", (_, ranks, winner) => {
    const group = new Group({ size: 3 });
    group.isolate("n1");
    for (const { raft } of group.members.values()) raft.setRanks(new Map(Object.entries(ranks)));

    collide(group, "n2", "n3");

    expect(group.raft(winner).status()).toMatchObject({ role: "leader", currentTerm: 1 });
  });

  it("the lower ID wins the first election in a joint configuration", () => {
    const group = jointGroup();

    collide(group, "n3", "n2");

    expect(group.raft("n2").status()).toMatchObject({ role: "leader", currentTerm: 2 });
  });
});

it("a pre-candidate withdraws for a newer log, whatever the IDs", () => {
  const start = { n1: { log: [1] }, n2: { log: [1] }, n3: { log: [1, 1] } };
  const group = new Group({ size: 3, start });

  collide(group, "n1", "n3");

  expect(group.raft("n3").status()).toMatchObject({ role: "leader", currentTerm: 2 });
});

describe("a member persists at its next election timeout", () => {
  it("if its rival receives no messages", () => {
    const group = new Group({ size: 3 });
    group.cuts.add("n2>n1").add("n3>n1");

    collide(group, "n1", "n2");
    expect(group.leader()).toBeUndefined();
    collide(group, "n1", "n2");

    expect(group.leader()).toBe("n2");
  });

  it("if its rival reaches a quorum in only one half of a joint configuration", () => {
    const group = jointGroup();
    group.cuts.add("n2>n4").add("n2>n5");

    collide(group, "n2", "n3");
    expect(group.raft("n3").role).toBe("follower");
    collide(group, "n2", "n3");

    expect(group.leader()).toBe("n3");
  });

  it("if each of two rivals takes the other for fitter", () => {
    const group = new Group({ size: 3 });
    for (const id of ["n1", "n2"]) group.raft(id).setRanks(new Map([[id, 1]]));

    collide(group, "n1", "n2");
    expect(group.leader()).toBeUndefined();
    collide(group, "n1", "n2");

    expect(group.leader()).toBe("n1");
  });
});

it("a member that has withdrawn does so again in a later election", () => {
  const group = new Group({ size: 3 });
  collide(group, "n1", "n3");
  group.isolate("n1");

  collide(group, "n2", "n3");

  expect(group.raft("n2").status()).toMatchObject({ role: "leader", currentTerm: 2 });
});

it("a failover takes one term even if messages take longer than a campaign slot", () => {
  for (const seed of testSeeds(scaled(1_000))) {
    const group = ledGroup(3);
    const random = createPrng(seed, "delays");
    const inboxes = new Map(["n2", "n3"].map((id) => [id, [] as { atTick: number; packet: Packet }[]]));
    for (const id of inboxes.keys()) group.raft(id).leaderLost("n1");

    for (let tick = 0; tick < 100 && group.leader() === "n1"; tick++)
      for (const [id, inbox] of inboxes) {
        for (let [next] = inbox; next !== undefined && next.atTick <= tick; [next] = inbox) {
          inbox.shift();
          group.deliver(next.packet);
        }
        group.tick(id);
        group.work([id]);
        for (const packet of group.take(() => true))
          inboxes.get(packet.to)?.push({ atTick: tick + random.pick([0, 1, 2, 3]), packet });
      }

    expect(group.raft(group.leader() ?? "").currentTerm, `seed ${seed}`).toBe(2);
  }
});
