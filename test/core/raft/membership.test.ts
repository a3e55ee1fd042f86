/**
 * Tests membership changes (Raft §4, fault codes M1 to M12). Covers rejected changes, automatic follow-up
 * steps, and which members learn of a change. Also covers a crash, partition or leader change partway
 * through.
 */
import { describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { votersMax } from "../../../src/core/raft/configuration.ts";
import type { ChangeResult, Configuration } from "../../../src/core/raft/types.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { Group, type GroupOptions } from "./group.ts";

/** Creates a group led by n1, in which an entry from n1's term is committed on every member. */
function groupWithLeader(options: GroupOptions): Group {
  const group = new Group(options);
  group.campaign("n1");
  group.settle();
  group.run(2);
  return group;
}

function changeMembers(group: Group, leader: string, wished: readonly string[]): ChangeResult {
  const raft = group.raft(leader);
  return raft.changeMembers(wished, raft.status().configuration.index);
}

function configurationOf(group: Group, id: string): Configuration {
  return group.raft(id).status().configuration.configuration;
}

/**
 * Runs until one of these members is elected, and returns the new leader. None of its messages as leader have
 * been delivered yet.
 */
function justElected(group: Group, among: readonly string[]): string {
  for (let i = 1; i < 1_000; i++) {
    const leader = among.find((id) => group.raft(id).role === "leader");
    if (leader !== undefined) return leader;
    group.work(among);
    for (const packet of group.take(() => true)) group.deliver(packet);
    // Leave time for several message round trips between ticks.
    if (i % 8 === 0) for (const id of among) group.tick(id);
  }
  throw new Error("no leader was elected");
}

const stable = (...voters: readonly string[]): Configuration => ({ voters, outgoing: [], wished: [] });

describe("a membership change", () => {
  it("replicates the log to an added member and then promotes that member automatically", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    expect(changeMembers(group, "n1", ["n1", "n2", "n3", "n4"])).toMatchObject({
      kind: "accepted",
      index: 2,
    });
    group.settle();
    group.run(4);
    for (const id of ["n1", "n2", "n3", "n4"])
      expect(configurationOf(group, id)).toStrictEqual(stable("n1", "n2", "n3", "n4"));
    expect(group.at("n4").entries.map(({ kind }) => kind)).toStrictEqual([
      "noop",
      "configuration",
      "configuration",
      "configuration",
    ]);
    // The quorum is now three of four; two are not enough.
    group.isolate("n3");
    group.propose("n1", "a");
    group.run(2);
    expect(group.commitIndex("n1")).toBe(5);
    group.isolate("n4");
    group.propose("n1", "b");
    group.run(2);
    expect(group.commitIndex("n1")).toBe(5);
  });

  it("carries member addresses through every step, and drops a removed member's address", () => {
    const group = groupWithLeader({ size: 2, joiners: 1 });
    const addresses = { n3: { peer: "h3:1", http: "h3:2" } };
    const raft = group.raft("n1");
    raft.changeMembers(["n1", "n2", "n3"], 0, { ...addresses, n9: { peer: "h9:1", http: "h9:2" } });
    expect(configurationOf(group, "n1").addresses).toStrictEqual(addresses);
    group.settle();
    group.run(4);
    expect(configurationOf(group, "n3")).toStrictEqual({ ...stable("n1", "n2", "n3"), addresses });
    changeMembers(group, "n1", ["n1", "n2"]);
    group.settle();
    group.run(4);
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n1", "n2"));
  });

  it("that changes only addresses leaves the voters unchanged, and is validated like any other change", () => {
    const group = groupWithLeader({ size: 3 });
    const raft = group.raft("n1");
    const addresses = { n2: { peer: "h2:1", http: "h2:2" } };
    const voters = ["n1", "n2", "n3"];
    expect(raft.changeMembers(voters, 0, addresses)).toMatchObject({ kind: "accepted", index: 2 });
    group.settle();
    for (const id of voters)
      expect(configurationOf(group, id)).toStrictEqual({ ...stable(...voters), addresses });
    expect(raft.changeMembers(voters, 2, addresses)).toStrictEqual({ kind: "refused", reason: "unchanged" });
    expect(raft.changeMembers(voters, 2)).toStrictEqual({ kind: "refused", reason: "unchanged" });
    const broken = { n2: { peer: "", http: "h2:2" } };
    expect(raft.changeMembers(voters, 2, broken)).toStrictEqual({ kind: "refused", reason: "no-id" });
    expect(raft.mayChangeMembers(voters, 2, {})).toBeUndefined();
    expect(raft.mayChangeMembers(voters, 1, {})).toBe("stale");
    expect(raft.status().lastIndex).toBe(2);
  });

  it("that adds an unreachable member stays pending without blocking commits", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n4");
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.isolate("n3");
    group.propose("n1", "a");
    group.run(40);
    expect(group.raft("n1").status()).toMatchObject({ role: "leader", commitIndex: 3 });
    expect(configurationOf(group, "n1")).toStrictEqual({
      voters: ["n1", "n2", "n3"],
      outgoing: [],
      wished: ["n1", "n2", "n3", "n4"],
    });
    group.heal();
    group.run(30);
    expect(configurationOf(group, "n4")).toStrictEqual(stable("n1", "n2", "n3", "n4"));
  });

  it("can be cancelled while pending by requesting the current voters, or replaced by another change", () => {
    const group = groupWithLeader({ size: 3, joiners: 2 });
    group.isolate("n4");
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.run(2);
    expect(changeMembers(group, "n1", ["n1", "n2", "n3"])).toMatchObject({ kind: "accepted" });
    group.run(2);
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n1", "n2", "n3"));
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.run(2);
    expect(changeMembers(group, "n1", ["n1", "n2", "n5"])).toMatchObject({ kind: "accepted" });
    group.run(4);
    expect(configurationOf(group, "n5")).toStrictEqual(stable("n1", "n2", "n5"));
  });

  it("can replace one dead member of three using only the two survivors and the new member", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n3");
    group.run(3);
    expect(changeMembers(group, "n1", ["n1", "n2", "n4"])).toMatchObject({ kind: "accepted" });
    group.run(6);
    for (const id of ["n1", "n2", "n4"])
      expect(configurationOf(group, id)).toStrictEqual(stable("n1", "n2", "n4"));
    group.isolate("n2");
    group.propose("n1", "a");
    group.run(2);
    expect(group.raft("n1").status()).toMatchObject({ role: "leader" });
    expect(group.commitIndex("n1")).toBe(group.raft("n1").status().lastIndex);
  });

  it("that only removes a member skips the catch-up step", () => {
    const group = groupWithLeader({ size: 3 });
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(3);
    expect(group.at("n2").entries.length).toBe(3);
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n1", "n2"));
  });

  it("can grow a cluster from one member to three, and shrink it back to a different single member", () => {
    const group = groupWithLeader({ size: 1, joiners: 2 });
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.run(6);
    expect(configurationOf(group, "n3")).toStrictEqual(stable("n1", "n2", "n3"));
    changeMembers(group, "n1", ["n3"]);
    group.run(3);
    expect(group.leader()).toBe("n3");
    expect(configurationOf(group, "n3")).toStrictEqual(stable("n3"));
    group.propose("n3", "a");
    group.run(1);
    expect(group.commitIndex("n3")).toBe(group.raft("n3").status().lastIndex);
  });
});

describe("a membership change or leadership transfer", () => {
  it("is rejected by a follower", () => {
    const group = groupWithLeader({ size: 3 });
    expect(changeMembers(group, "n2", ["n1", "n2"])).toStrictEqual({ kind: "not-leader", leader: "n1" });
  });

  it("is rejected before the leader has committed an entry of its own term (M1)", () => {
    const group = new Group({ size: 3 });
    group.campaign("n1");
    group.cuts.add("n1>n2").add("n1>n3");
    group.heal();
    justElected(group, ["n1", "n2", "n3"]);
    expect(group.raft("n1").role).toBe("leader");
    expect(changeMembers(group, "n1", ["n1", "n2"])).toStrictEqual({ kind: "refused", reason: "not-ready" });
    group.settle();
    expect(changeMembers(group, "n1", ["n1", "n2"])).toMatchObject({ kind: "accepted" });
  });

  it("is rejected if it is based on a stale configuration or another change is uncommitted", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    const { index } = group.raft("n1").status().configuration;
    expect(group.raft("n1").changeMembers(["n1", "n2"], index)).toMatchObject({ kind: "accepted" });
    expect(group.raft("n1").changeMembers(["n1", "n3"], index)).toStrictEqual({
      kind: "refused",
      reason: "stale",
    });
    expect(changeMembers(group, "n1", ["n1", "n3"])).toStrictEqual({ kind: "refused", reason: "changing" });
  });

  it("is rejected while a leadership transfer is in progress", () => {
    const group = groupWithLeader({ size: 3 });
    group.raft("n1").transferLeadership("n2");
    expect(changeMembers(group, "n1", ["n1", "n2"])).toStrictEqual({ kind: "refused", reason: "not-ready" });
  });

  it("is rejected if no quorum of the new voters is reachable (M9)", () => {
    const group = groupWithLeader({ size: 3 });
    group.isolate("n3");
    group.run(12);
    expect(changeMembers(group, "n1", ["n1", "n3"])).toStrictEqual({ kind: "refused", reason: "no-quorum" });
    expect(changeMembers(group, "n1", ["n1", "n2"])).toMatchObject({ kind: "accepted" });
  });

  it("is rejected if the voter list is unchanged or invalid", () => {
    const group = groupWithLeader({ size: 3 });
    const many = Array.from({ length: votersMax + 1 }, (_, i) => `n${i}`);
    for (const [wished, reason] of [
      [["n3", "n2", "n1"], "unchanged"],
      [[], "nobody"],
      [["n1", "n1"], "twice"],
      [many, "too-many"],
    ] as const)
      expect(changeMembers(group, "n1", wished)).toStrictEqual({ kind: "refused", reason });
  });

  it("is rejected if the transfer target is being removed (M10)", () => {
    const group = groupWithLeader({ size: 3 });
    changeMembers(group, "n1", ["n1", "n2"]);
    const rejected = { kind: "refused", reason: "no such voter" };
    expect(group.raft("n1").transferLeadership("n3")).toStrictEqual(rejected);
    expect(group.raft("n1").transferLeadership(undefined)).toMatchObject({ kind: "started", target: "n2" });
  });

  it("never transfers leadership to a departing member, even the most up-to-date one (M10)", () => {
    const group = groupWithLeader({ size: 3 });
    group.isolate("n2");
    group.propose("n1", "a");
    group.settle();
    changeMembers(group, "n1", ["n1", "n2"]);
    const matchOf = (id: string): number | undefined =>
      group
        .raft("n1")
        .followers()
        .find(({ member }) => member === id)?.matchIndex;
    expect(matchOf("n3")).toBeGreaterThan(matchOf("n2") ?? 0);
    expect(group.raft("n1").transferLeadership(undefined)).toMatchObject({ kind: "started", target: "n2" });
  });
});

describe("a removed member", () => {
  it("learns of its removal and never raises its term again", () => {
    const group = groupWithLeader({ size: 3 });
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(4);
    expect(group.raft("n3")).toMatchObject({ isRemoved: true, role: "follower" });
    expect(group.raft("n1").isRemoved).toBe(false);
    const { currentTerm } = group.raft("n1");
    group.isolate("n3");
    group.run(100);
    expect(group.raft("n3").currentTerm).toBe(currentTerm);
    expect(group.raft("n1").role).toBe("leader");
  });

  it("does not even start a pre-vote", () => {
    const group = groupWithLeader({ size: 3 });
    group.raft("n1").changeMembers(["n1", "n2"], 0);
    group.run(4);
    expect(group.raft("n3").isRemoved).toBe(true);
    group.isolate("n3");
    group.at("n3").trace = [];
    group.run(100);
    expect(group.at("n3").trace.filter(({ kind }) => kind === "campaign")).toStrictEqual([]);
  });

  it("learns of its removal from a snapshot, even if it has received no log entries", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    const joined = changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.isolate("n4");
    group.settle();
    group.at("n4").bind(joined.kind === "accepted" ? joined.index : 0);
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.settle();
    for (const text of ["a", "b"]) {
      group.propose("n1", text);
      group.settle();
      group.takeSnapshot("n1", group.commitIndex("n1"));
      group.settle();
    }

    group.heal();
    group.run(4);
    expect(group.raft("n4").isRemoved).toBe(false);
    group.finishFetch("n4");
    group.settle();

    expect(configurationOf(group, "n4")).toStrictEqual(stable("n1", "n2", "n3"));
    expect(group.raft("n4").isRemoved).toBe(true);
    group.at("n4").restart();
    expect(group.raft("n4").isRemoved).toBe(true);
  });

  it("does not consider itself removed until the removal is committed", () => {
    const group = groupWithLeader({ size: 3 });
    group.raft("n1").changeMembers(["n1", "n2"], 0);
    for (let i = 0; i < 50 && group.raft("n3").status().configuration.index < 3; i++) {
      group.work(["n1", "n2", "n3"]);
      // The configuration that ends the joint phase is delivered only to n3.
      group.take(
        ({ to, message }) =>
          to === "n2" && message.kind === "append" && message.entries.some(({ index }) => index === 3),
      );
      for (const packet of group.take(() => true)) group.deliver(packet);
    }
    expect(group.raft("n3").status().configuration.configuration.voters).toStrictEqual(["n1", "n2"]);
    expect(group.raft("n3").status().commitIndex).toBeLessThan(3);
    expect(group.raft("n3").isRemoved).toBe(false);
  });

  it("does not disrupt the leader after a partition, and learns of the removal from the next leader", () => {
    const group = groupWithLeader({ size: 3 });
    group.isolate("n3");
    group.run(12);
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(40);
    expect(group.raft("n3").isRemoved).toBe(false);
    const { currentTerm } = group.raft("n1");
    group.heal();
    group.run(40);
    expect(group.raft("n1")).toMatchObject({ role: "leader", currentTerm });
    group.raft("n1").transferLeadership("n2");
    group.run(4);
    expect(group.leader()).toBe("n2");
    expect(group.raft("n3").isRemoved).toBe(true);
  });

  it("that was the leader steps down once the removal commits, and a successor takes over immediately", () => {
    const group = groupWithLeader({ size: 3 });
    changeMembers(group, "n1", ["n2", "n3"]);
    group.settle();
    // No time has passed.
    expect(group.leader()).not.toBe("n1");
    group.run(2);
    expect(group.raft("n1")).toMatchObject({ role: "follower", isRemoved: true });
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n2", "n3"));
  });

  it("that is still the leader does not count itself toward the quorum that commits its removal", () => {
    const group = groupWithLeader({ size: 2, joiners: 1 });
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.run(6);
    changeMembers(group, "n1", ["n2", "n3"]);
    // The joint configuration reaches both the old and the new voters. n3 receives nothing after that.
    group.drain("n1");
    group.finishWrite("n1");
    for (const packet of group.take(() => true)) group.deliver(packet);
    for (const id of ["n2", "n3"]) {
      group.drain(id);
      group.finishWrite(id);
    }
    for (const packet of group.take(() => true)) group.deliver(packet);
    group.isolate("n3");
    group.settle();
    const { commitIndex, configuration, role } = group.raft("n1").status();
    expect({ role, configuration: configuration.configuration }).toStrictEqual({
      role: "leader",
      configuration: stable("n2", "n3"),
    });
    expect(commitIndex).toBe(configuration.index - 1);
  });

  it("is distinguished from a joining member that was never in a configuration", () => {
    const group = groupWithLeader({ size: 1, joiners: 1 });
    // n2 is not in any configuration that it knows of.
    expect(group.raft("n2").isRemoved).toBe(false);
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(6);
    expect(group.raft("n2")).toMatchObject({ isRemoved: false });
  });
});

describe("during a membership change", () => {
  it("the old configuration stays in effect until the target has a quorum, even with a caught-up learner (M9)", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n3");
    group.run(12);
    expect(changeMembers(group, "n1", ["n3", "n4"])).toMatchObject({ kind: "accepted" });
    group.run(40);
    expect(group.raft("n1").followers()).toContainEqual(
      expect.objectContaining({ member: "n4", isCaughtUp: true }),
    );
    group.propose("n1", "a");
    group.run(2);
    expect(configurationOf(group, "n1")).toStrictEqual({
      voters: ["n1", "n2", "n3"],
      outgoing: [],
      wished: ["n3", "n4"],
    });
    expect(group.commitIndex("n1")).toBe(group.raft("n1").status().lastIndex);

    group.heal();
    group.run(30);
    expect(configurationOf(group, "n4")).toStrictEqual(stable("n3", "n4"));
  });

  it("a dead member is never removed automatically, however long it is down (M12)", () => {
    const group = groupWithLeader({ size: 3 });
    group.isolate("n3");
    group.run(2_000);
    group.isolate("n2");
    group.run(100);
    for (const id of ["n1", "n2", "n3"]) {
      expect(configurationOf(group, id)).toStrictEqual(stable("n1", "n2", "n3"));
      expect(group.at(id).entries.filter(({ kind }) => kind === "configuration")).toStrictEqual([]);
    }
    // One of three is not a quorum.
    expect(group.leader()).toBeUndefined();
  });

  it("a deposed leader's uncommitted configuration is rolled back (M5)", () => {
    const group = groupWithLeader({ size: 3 });
    group.isolate("n1");
    group.run(1);
    changeMembers(group, "n1", ["n1", "n2"]);
    group.settle();
    expect(configurationOf(group, "n1").outgoing).toStrictEqual(["n1", "n2", "n3"]);
    group.run(40);
    expect(["n2", "n3"]).toContain(group.leader());
    group.heal();
    group.run(10);
    expect(configurationOf(group, "n1")).toStrictEqual(stable("n1", "n2", "n3"));
    expect(group.at("n1").trace.filter(({ kind }) => kind === "configuration").length).toBe(2);
  });

  it("only one of two competing removals from different terms takes effect (M1)", () => {
    const group = groupWithLeader({ size: 4 });
    const others = ["n2", "n3", "n4"];
    group.isolate("n1");
    group.run(1);
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.settle();
    // Another leader is elected, and is then partitioned from one of its voters.
    const next = justElected(group, others);
    const behind = next === "n2" ? "n3" : "n2";
    group.isolate(behind);
    group.run(5);
    // With the requested voter set, the new leader and the one member that it can reach would form a quorum.
    expect(changeMembers(group, next, others)).toStrictEqual({ kind: "refused", reason: "not-ready" });
    group.run(5);

    // With the voter set that n1 requested, n1 and the partitioned member would form a quorum.
    group.heal();
    for (const id of others) if (id !== behind) group.isolate(id);
    group.run(100);
    for (const id of ["n1", behind]) expect(group.raft(id).role).not.toBe("leader");

    group.heal();
    group.run(40);
    expect(changeMembers(group, group.elect(), others)).toMatchObject({ kind: "accepted" });
    group.run(40);
    for (const id of others) expect(configurationOf(group, id)).toStrictEqual(stable(...others));
    expect(group.raft("n1").isRemoved).toBe(true);
  });

  it("rolling back an uncommitted configuration does not mark its learner as removed", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n1");
    for (const link of ["n1>n4", "n4>n1"]) group.cuts.delete(link);
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.run(2);
    expect(configurationOf(group, "n4").wished).toContain("n4");
    group.run(40);
    group.heal();
    group.isolate("n1");
    const next = group.elect();
    changeMembers(group, next, ["n2", "n3", "n4"]);
    group.run(40);
    expect(group.raft("n4").isRemoved).toBe(false);
    expect(configurationOf(group, "n4")).toStrictEqual(stable("n2", "n3", "n4"));
  });

  it("a new leader completes the change that the old leader started", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    changeMembers(group, "n1", ["n2", "n3", "n4"]);
    group.drain("n1");
    group.finishWrite("n1");
    for (const packet of group.take(() => true)) group.deliver(packet);
    for (const id of ["n2", "n3"]) {
      group.drain(id);
      group.finishWrite(id);
    }
    group.take(() => true);
    group.isolate("n1");
    group.run(60);
    expect(group.leader()).not.toBe("n1");
    for (const id of ["n2", "n3", "n4"])
      expect(configurationOf(group, id)).toStrictEqual(stable("n2", "n3", "n4"));
  });

  it("a member that has logged its own removal leads again if no other member can be elected (Raft §4.2.2)", () => {
    const group = groupWithLeader({ size: 1, joiners: 1 });
    changeMembers(group, "n1", ["n2"]);
    const isOut = (): boolean => configurationOf(group, "n1").voters.join() === "n2" && !isJoint("n1");
    const isJoint = (id: string): boolean => configurationOf(group, id).outgoing.length > 0;
    for (let i = 0; i < 100 && !isOut(); i++) {
      group.tick("n1");
      for (const packet of group.take(() => true)) group.deliver(packet);
      group.work(["n1", "n2"]);
    }
    // n2 has the joint configuration but not the final one.
    expect([isOut(), isJoint("n2")]).toStrictEqual([true, true]);
    group.take(() => true);
    group.at("n1").restart();
    group.at("n2").restart();
    group.heal();
    group.run(100);
    expect(group.leader()).toBe("n2");
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n2"));
    expect(group.raft("n1").isRemoved).toBe(true);
  });

  it("entries replicated to a quorum of only the new voters commit as soon as the joint phase ends", () => {
    const group = groupWithLeader({ size: 3 });
    changeMembers(group, "n1", ["n1"]);
    group.drain("n1");
    const joint = group.take(({ to }) => to === "n2");
    expect(joint.length).toBe(1);
    group.finishWrite("n1");
    group.propose("n1", "a");
    group.drain("n1");
    group.finishWrite("n1");
    group.take(() => true);
    for (const packet of joint) group.deliver(packet);
    group.drain("n2");
    group.finishWrite("n2");
    for (const packet of group.take(({ from }) => from === "n2")) group.deliver(packet);
    expect(group.commitIndex("n1")).toBe(2);
    group.drain("n1");
    expect(configurationOf(group, "n1")).toStrictEqual(stable("n1"));
    expect(group.commitIndex("n1")).toBe(3);
  });

  it("a restarted member recovers the configuration from its log, or from its snapshot", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    changeMembers(group, "n1", ["n1", "n2", "n4"]);
    group.run(6);
    group.at("n2").restart();
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n1", "n2", "n4"));
    for (const text of ["a", "b", "c"]) {
      group.propose("n1", text);
      group.run(2);
    }
    for (const index of [5, 7]) {
      group.takeSnapshot("n2", index);
      group.settle();
    }
    expect(group.raft("n2").status().boundaryIndex).toBe(5);
    group.at("n2").restart();
    expect(configurationOf(group, "n2")).toStrictEqual(stable("n1", "n2", "n4"));
  });

  it("a learner takes its configuration from an installed snapshot (S2)", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(4);
    for (const text of ["a", "b", "c"]) {
      group.propose("n1", text);
      group.run(1);
    }
    for (const index of [5, 6]) {
      group.takeSnapshot("n1", index);
      group.settle();
    }
    changeMembers(group, "n1", ["n1", "n2", "n4"]);
    group.run(3);
    expect(group.at("n4").fetch?.last.index).toBe(6);
    group.finishFetch("n4");
    expect(configurationOf(group, "n4")).toStrictEqual(stable("n1", "n2"));
    group.settle();
    group.run(4);
    expect(group.at("n4").installs.length).toBe(1);
    expect(configurationOf(group, "n4")).toStrictEqual(stable("n1", "n2", "n4"));
  });

  it("a learner that never catches up is not promoted (M8)", () => {
    const group = groupWithLeader({ size: 3, joiners: 1, config: { appendBytesMax: 1 } });
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.slowDisks.add("n4");
    for (let i = 0; i < 80; i++) {
      group.propose("n1", "x");
      group.run(1);
      // The learner's disk completes a write every 11 ticks, so a catch-up round takes longer than an
      // election timeout.
      if (i % 11 === 10 && group.at("n4").job !== undefined) group.finishWrite("n4");
    }
    expect(configurationOf(group, "n1").wished).toStrictEqual(["n1", "n2", "n3", "n4"]);
    group.slowDisks.delete("n4");
    group.run(30);
    expect(configurationOf(group, "n1")).toStrictEqual(stable("n1", "n2", "n3", "n4"));
  });
});

describe("membership change edge cases", () => {
  it("a removed learner that has stopped is not promoted immediately when added again", () => {
    const group = groupWithLeader({ size: 1, joiners: 2 });
    group.isolate("n3");
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.run(4);
    changeMembers(group, "n1", ["n1"]);
    group.run(2);
    // The learner knows that it was removed; a real node would exit with code 72.
    expect(group.raft("n2").isRemoved).toBe(true);
    group.isolate("n2");
    // An operator's script repeats the request within one election timeout.
    changeMembers(group, "n1", ["n1", "n2"]);
    group.run(200);
    expect(configurationOf(group, "n1").outgoing).toStrictEqual([]);
    expect(group.leader()).toBe("n1");
    group.propose("n1", "x");
    group.run(1);
    expect(group.commitIndex("n1")).toBe(group.raft("n1").status().lastIndex);
  });

  it("a learner that is removed and quickly re-added is not promoted before it receives the new configuration", () => {
    const group = groupWithLeader({ size: 1, joiners: 2 });
    group.isolate("n3");
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.run(4);
    changeMembers(group, "n1", ["n1"]);
    group.settle();
    group.isolate("n2");
    changeMembers(group, "n1", ["n1", "n2"]);
    const known = group.raft("n2").status().lastIndex;
    const { index } = group.raft("n1").status().configuration;
    group.settle();
    // The learner must not become a voter yet. Its log ends before the entry with the new target
    // configuration.
    expect(known).toBeLessThan(index);
    expect(configurationOf(group, "n1").voters).not.toContain("n2");
  });

  it("the joint phase can complete with only the new voters alive, even at the uncommitted-entry limit", () => {
    const group = groupWithLeader({ size: 3, joiners: 2, config: { uncommittedEntriesMax: 3 } });
    changeMembers(group, "n1", ["n1", "n4", "n5"]);
    // As in the driver, proposals fill the log before the output is taken.
    const turn = (): void => {
      while (configurationOf(group, "n1").outgoing.length > 0 && group.raft("n1").proposalCapacity() > 0)
        group.propose("n1", "x");
      group.drain("n1");
      if (group.at("n1").job !== undefined) group.finishWrite("n1");
    };
    const isJointSent = (): boolean => configurationOf(group, "n1").outgoing.length > 0;
    for (let i = 0; i < 50 && !isJointSent(); i++) {
      group.tick("n1");
      group.drain("n1");
      if (isJointSent()) break;
      if (group.at("n1").job !== undefined) group.finishWrite("n1");
      for (const packet of group.take(() => true)) group.deliver(packet);
      group.work(["n2", "n3", "n4", "n5"]);
    }
    expect(isJointSent()).toBe(true);
    const joint = group.raft("n1").status().configuration.index;
    // The joint entry reaches all members. The old voters acknowledge it and then die.
    if (group.at("n1").job !== undefined) group.finishWrite("n1");
    for (const packet of group.take(() => true)) group.deliver(packet);
    group.work(["n2", "n3", "n4", "n5"]);
    const acks = group.take(({ to }) => to === "n1");
    group.isolate("n2");
    group.isolate("n3");
    for (const packet of acks) {
      group.cuts.delete(`${packet.from}>n1`);
      group.deliver(packet);
      group.isolate("n2");
      group.isolate("n3");
    }
    turn();
    expect(group.commitIndex("n1")).toBeGreaterThanOrEqual(joint);
    group.settle();
    group.run(300);
    expect(configurationOf(group, "n1")).toStrictEqual(stable("n1", "n4", "n5"));
    expect(group.leader()).toBeDefined();
  });

  it("a membership change is not starved by proposals that keep the log at its uncommitted-entry limit", () => {
    const group = groupWithLeader({ size: 3, config: { uncommittedEntriesMax: 5 } });
    changeMembers(group, "n1", ["n2", "n3"]);
    let committed = 0;
    for (let i = 0; i < 500; i++) {
      // As in the driver, proposals fill the log unless a write is in flight, and then the output is taken.
      if (group.at("n1").job === undefined)
        while (group.raft("n1").proposalCapacity() > 0) group.propose("n1", "x");
      group.drain("n1");
      // The leader's disk is faster than a network round trip.
      if (group.at("n1").job !== undefined) {
        group.finishWrite("n1");
        while (group.raft("n1").proposalCapacity() > 0) group.propose("n1", "x");
        group.drain("n1");
      }
      for (const packet of group.take(() => true)) group.deliver(packet);
      group.work(["n2", "n3"]);
      for (const packet of group.take(() => true)) group.deliver(packet);
      if (i % 3 === 0) for (const id of ["n1", "n2", "n3"]) group.tick(id);
      committed = group.commitIndex("n1");
    }
    expect(committed).toBeGreaterThan(5);
    expect(configurationOf(group, "n1")).toStrictEqual(stable("n2", "n3"));
    expect(group.raft("n1").role).toBe("follower");
  });

  it("a removed learner that needs a snapshot either learns of its removal or is dropped from replication", () => {
    const group = groupWithLeader({ size: 3, joiners: 2 });
    group.isolate("n5");
    group.cuts.add("n1>n4");
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4", "n5"]);
    group.run(3);
    changeMembers(group, "n1", ["n1", "n2", "n3"]);
    group.run(1);
    for (const text of ["a", "b"]) {
      group.propose("n1", text);
      group.run(1);
    }
    for (const index of [4, 5]) {
      group.takeSnapshot("n1", index);
      group.settle();
    }
    group.cuts.delete("n1>n4");
    group.run(3);
    expect(group.at("n4").fetch).toBeDefined();
    group.finishFetch("n4");
    group.settle();
    group.run(500);
    group.propose("n1", "long after");
    group.run(2);
    expect({
      knows: group.raft("n4").isRemoved,
      fed: group
        .raft("n1")
        .followers()
        .some(({ member }) => member === "n4"),
    }).not.toStrictEqual({ knows: false, fed: true });
  });

  it("a leader whose voters make no progress steps down, even while a learner is fetching a snapshot", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n2");
    group.isolate("n3");
    group.heal();
    group.isolate("n3");
    for (const text of ["a", "b", "c"]) {
      group.propose("n1", text);
      group.run(1);
    }
    for (const index of [2, 4]) {
      group.takeSnapshot("n1", index);
      group.settle();
    }
    changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
    group.run(1);
    group.isolate("n2");
    group.heal();
    group.isolate("n2");
    // n3 and n4 reply and are offered the snapshot, but n3 never requests any of its parts.
    group.propose("n1", "waits");
    group.run(5);
    expect(group.at("n3").fetch).toBeDefined();
    expect(group.at("n4").fetch).toBeDefined();
    let leads = true;
    for (let i = 1; i <= 400 && leads; i++) {
      const { fetch } = group.at("n4");
      if (fetch !== undefined) group.raft("n1").snapshotRequested("n4", fetch.last.index, i);
      group.run(1);
      leads = group.raft("n1").role === "leader";
    }
    expect(leads).toBe(false);
  });

  it("a learner that died after catching up is not promoted", () => {
    const group = groupWithLeader({ size: 3, joiners: 2 });
    group.isolate("n5");
    changeMembers(group, "n1", ["n1", "n4", "n5"]);
    group.run(5);
    group.isolate("n4");
    group.run(300);
    expect(
      group
        .raft("n1")
        .followers()
        .find(({ member }) => member === "n4"),
    ).toMatchObject({ isCaughtUp: false });
    for (const id of ["n1", "n2", "n3"]) {
      group.cuts.delete(`n5>${id}`);
      group.cuts.delete(`${id}>n5`);
    }
    group.run(20);
    expect(configurationOf(group, "n1").voters).not.toContain("n4");
  });

  it("a leader whose removal is committed cannot remain leader by accepting another change", () => {
    const group = groupWithLeader({ size: 3, joiners: 1 });
    group.isolate("n4");
    changeMembers(group, "n1", ["n2", "n3"]);
    let isOut = false;
    for (let i = 0; i < 100 && !isOut; i++) {
      group.drain("n1");
      if (group.at("n1").job !== undefined) group.finishWrite("n1");
      for (const id of ["n2", "n3"]) {
        for (const packet of group.take(({ to }) => to === id)) group.deliver(packet);
        group.drain(id);
        if (group.at(id).job !== undefined) group.finishWrite(id);
      }
      for (const packet of group.take(({ to }) => to === "n1")) {
        group.deliver(packet);
        isOut ||= group.raft("n1").isRemoved;
      }
    }
    expect(isOut).toBe(true);
    const result = changeMembers(group, "n1", ["n2", "n3", "n4"]);
    group.settle();
    group.run(300);
    expect({ kind: result.kind, leads: group.raft("n1").role === "leader" }).not.toStrictEqual({
      kind: "accepted",
      leads: true,
    });
  });

  it.each([[[""]], [["x".repeat(257)]]])("a change with an invalid member ID does not throw", (wished) => {
    const group = groupWithLeader({ size: 3 });
    expect(() => changeMembers(group, "n1", ["n1", ...wished])).not.toThrow();
  });
});

describe("under random membership changes, crashes, partitions and slow disks", () => {
  const seeds = testSeeds(scaled(60));

  it(`each term has one leader, committed logs agree, and the group converges (${seeds.length} seeds)`, () => {
    let changes = 0;
    for (const seed of seeds) changes += runSchedule(seed);
    expect(changes).toBeGreaterThan(seeds.length);
  });

  /** Runs one random schedule and returns the number of committed configurations. */
  function runSchedule(seed: number): number {
    const random = createPrng(seed, "membership");
    const size = random.pick([1, 3]);
    const group = new Group({
      size,
      joiners: 6 - size,
      config: { appendBytesMax: random.pick([1, 1_000_000]) },
    });
    const ids = [...group.members.keys()];
    const leaders = new Map<number, string>();
    const chains = new Map<number, number>();
    const checkSafety = (): void => {
      for (const id of ids) {
        const { role, currentTerm } = group.raft(id);
        if (role === "leader") {
          if ((leaders.get(currentTerm) ?? id) !== id)
            throw new Error(`two leaders in term ${currentTerm}, seed ${seed}`);
          leaders.set(currentTerm, id);
        }
        for (const { index, chain } of group.at(id).committed.splice(0)) {
          if ((chains.get(index) ?? chain) !== chain)
            throw new Error(`two different entries committed at index ${index}, seed ${seed}`);
          chains.set(index, chain);
        }
      }
    };
    const step = (): void => {
      const id = random.pick(ids);
      const dice = random.next();
      if (dice < 0.25) {
        const leader = group.leader();
        // A removed member may be added again with its old log. The node prevents this, but the Raft core
        // does not.
        const wished = ids.filter(() => random.chance(0.5));
        if (leader !== undefined) changeMembers(group, leader, wished);
      } else if (dice < 0.5) {
        const leader = group.leader();
        if (leader !== undefined) group.propose(leader, "x");
      } else if (dice < 0.6) group.at(id).restart();
      else if (dice < 0.7) group.cuts.add(`${id}>${random.pick(ids)}`);
      else if (dice < 0.75) group.isolate(id);
      else if (dice < 0.85) group.heal();
      else if (dice < 0.9) group.slowDisks.add(id);
      else if (dice < 0.95) group.slowDisks.clear();
      else group.raft(group.leader() ?? id).transferLeadership(undefined);
    };
    for (let i = 0; i < 150; i++) {
      step();
      const ticks = random.between(0, 6);
      if (ticks === 0) group.settle();
      for (let tick = 0; tick < ticks; tick++) {
        group.run(1);
        checkSafety();
      }
    }
    group.heal();
    group.slowDisks.clear();
    for (let i = 0; i < 400; i++) {
      group.run(1);
      checkSafety();
    }
    const leader = group.leader();
    expect(leader, `no leader, seed ${seed}`).toBeDefined();
    const last = group.propose(leader as string, "last");
    group.run(3);
    expect(last.kind).toBe("accepted");
    const { configuration } = group.raft(leader as string).status();
    expect(configuration.configuration, `the configuration did not settle, seed ${seed}`).toMatchObject({
      outgoing: [],
      wished: [],
    });
    const { voters } = configuration.configuration;
    expect(voters).toContain(leader);
    for (const voter of voters) {
      expect(group.commitIndex(voter), `${voter} lags, seed ${seed}`).toBe(
        group.commitIndex(leader as string),
      );
      expect(group.raft(voter).status().configuration).toStrictEqual(configuration);
    }
    return group.at(leader as string).entries.filter(({ kind }) => kind === "configuration").length;
  }
});

it("an offline member never considers itself removed after being added, removed and re-added", () => {
  const group = groupWithLeader({ size: 3, joiners: 1, config: { appendBytesMax: 1 } });
  group.isolate("n4");
  for (const wished of [
    ["n1", "n2", "n3", "n4"],
    ["n1", "n2", "n3"],
  ]) {
    expect(changeMembers(group, "n1", wished)).toMatchObject({ kind: "accepted" });
    group.run(30);
  }
  const again = changeMembers(group, "n1", ["n1", "n2", "n3", "n4"]);
  group.run(1);
  // n4 joins only now, and receives the log from the start, one entry at a time.
  group.at("n4").bind(again.kind === "accepted" ? again.index : 0);
  group.heal();
  let wasRemoved = false;
  for (let i = 0; i < 400; i++) {
    group.tick("n1");
    for (const id of group.members.keys()) {
      group.drain(id);
      if (group.at(id).job !== undefined) group.finishWrite(id);
    }
    for (const packet of group.take(() => true)) {
      group.deliver(packet);
      wasRemoved ||= group.raft("n4").isRemoved;
    }
  }

  expect(wasRemoved).toBe(false);
  expect(configurationOf(group, "n4")).toStrictEqual(stable("n1", "n2", "n3", "n4"));
});
