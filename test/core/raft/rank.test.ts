/** Ranks delay campaigns and direct transfers, but never keep the only possible leader from leading. */
import { describe, expect, it } from "vitest";
import { Group } from "./group.ts";

const electionTicks = 15;

function groupWithLeader(size = 3, suspectsEarly = true) {
  const group = new Group({ size, config: { electionTicks, suspectsEarly } });
  group.campaign("n1");
  group.settle();
  group.run(2 * electionTicks);
  return { group, leader: "n1", follower: "n2" };
}

function setRanks(group: Group, ranks: Record<string, number>): void {
  for (const { raft } of group.members.values()) raft.setRanks(new Map(Object.entries(ranks)));
}

const countOf = (group: Group, id: string, kind: string): number =>
  group.at(id).trace.filter((event) => event.kind === kind).length;

/** Commits an entry that `id` does not receive. */
function commitWithout(group: Group, id: string): void {
  group.isolate(id);
  group.propose("n1", "x");
  group.settle();
  group.heal();
}

describe("an unfit leader", () => {
  it("steps aside for the fittest voter after two election timeouts, and leadership then stays", () => {
    const { group } = groupWithLeader();
    setRanks(group, { n1: 4, n2: 2, n3: 1 });

    group.run(2 * electionTicks);
    expect(group.leader()).toBe("n1");
    group.run(1);
    expect(group.leader()).toBe("n3");
    group.run(300);

    expect(group.raft("n3").status()).toMatchObject({ role: "leader", currentTerm: 2 });
  });

  it("stays if the others turn out to be equally unfit", () => {
    const { group } = groupWithLeader();

    for (let round = 0; round < 5; round++) {
      setRanks(group, { n1: 2 });
      group.run(2 * electionTicks);
      setRanks(group, { n1: 2, n2: 2, n3: 2 });
      group.run(50);
    }

    expect(countOf(group, "n1", "transfer")).toBe(0);
  });

  it.each(["unreachable", "lagging"])("keeps serving while the only fitter voter is %s", (how) => {
    const { group } = groupWithLeader();
    if (how === "lagging") group.slowDisks.add("n2");
    group.propose("n1", "x");
    group.settle();
    if (how === "unreachable") group.isolate("n2");
    setRanks(group, { n1: 2, n3: 2 });

    group.run(300);

    expect(countOf(group, "n1", "transfer")).toBe(0);
  });

  it("backs off across terms if its target cannot win, until another member has led", () => {
    const { group } = groupWithLeader(5);
    for (const a of [2, 3, 4, 5]) for (const b of [2, 3, 4, 5]) group.cuts.add(`n${a}>n${b}`);
    for (let i = 0; i < 150; i++) {
      setRanks(group, { n1: 2 });
      group.run(electionTicks);
    }
    expect([group.leader(), countOf(group, "n1", "leader-unfit")]).toEqual(["n1", 3]);

    group.heal();
    group.raft("n1").transferLeadership("n2");
    group.run(1);
    setRanks(group, { n1: 2 });
    group.raft("n2").transferLeadership("n1");
    group.run(3 * electionTicks);

    expect(countOf(group, "n1", "leader-unfit")).toBe(4);
  });

  it("hands over before it steps down with a hung disk", () => {
    const { group } = groupWithLeader();
    setRanks(group, { n2: 1 });
    group.slowDisks.add("n1");
    group.propose("n1", "x");
    group.settle();

    group.run(3 * electionTicks);

    expect(group.leader()).toBe("n3");
  });
});

it("a transfer without a target prefers a fit voter to a more up-to-date one", () => {
  const { group } = groupWithLeader();
  commitWithout(group, "n3");
  setRanks(group, { n2: 1 });

  expect(group.raft("n1").transferLeadership(undefined)).toEqual({ kind: "started", target: "n3" });
});

describe.each(["a hint", "a timeout"])("an election after %s", (cause) => {
  function failOver(ranks: Record<string, number>, lagging?: string) {
    const { group } = groupWithLeader(3, false);
    if (lagging !== undefined) commitWithout(group, lagging);
    setRanks(group, ranks);
    group.isolate("n1");
    if (cause === "a hint") for (const id of ["n2", "n3"]) group.raft(id).leaderLost("n1");
    let ticks = 0;
    for (; (group.leader() ?? "n1") === "n1" && ticks < 200; ticks++) group.run(1);
    return { leader: group.leader(), ticks };
  }

  it("is won by the fit voter", () => {
    expect([failOver({ n2: 1 }).leader, failOver({ n3: 1 }).leader]).toEqual(["n3", "n2"]);
  });

  it("is won by the unfit voter if only it has the whole log", () => {
    const { leader, ticks } = failOver({ n2: 1 }, "n3");

    expect(leader).toBe("n2");
    expect(ticks).toBeLessThanOrEqual(cause === "a hint" ? 4 : 3 * electionTicks);
  });

  it("is not delayed if the remaining voters are equally unfit", () => {
    expect(failOver({ n2: 1, n3: 1 })).toEqual(failOver({}));
  });
});

it("a leader repeats an unanswered probe without its entries", () => {
  const group = new Group({ size: 3 });
  group.isolate("n3");
  group.campaign("n1");
  group.settle();
  group.propose("n1", "x");
  group.settle();

  const echo = { round: 0, sentTick: 0 };
  group.raft("n1").message("n3", { kind: "heartbeat-response", term: 1, echo });

  expect(group.drain("n1").send).toMatchObject([{ to: "n3", message: { kind: "append", entries: [] } }]);
  group.heal();
  group.settle();
  expect(group.terms("n3")).toEqual([1, 1]);
});

it("a heartbeat reports the true commit index to a follower that lacks committed entries, without committing them", () => {
  const { group, leader, follower } = groupWithLeader();
  const before = group.commitIndex(follower);
  group.cuts.add(`${leader}>${follower}`);
  group.propose(leader, "x");
  group.settle();
  group.heal();

  group.tick(leader, 4);
  group.drain(leader);
  const heartbeats = group.take(({ message }) => message.kind === "heartbeat");
  for (const packet of heartbeats) group.deliver(packet);

  for (const { to, message } of heartbeats)
    if (to === follower) expect(message).toMatchObject({ leaderCommit: before, uncappedCommit: before + 1 });
    else expect(message).not.toHaveProperty("uncappedCommit");
  expect(heartbeats.map(({ to }) => to)).toContain(follower);
  expect(group.commitIndex(follower)).toBe(before);
});
