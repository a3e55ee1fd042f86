/**
 * The leader-lost hint speeds up an election when the leader's process has died, and has no effect while the
 * leader is alive.
 */
import { expect, it } from "vitest";
import { Group } from "./group.ts";

function groupWithLeader(size = 3): { group: Group; leader: string; others: string[]; term: number } {
  const group = new Group({ size });
  const leader = group.elect();
  group.run(12);
  const others = [...group.members.keys()].filter((id) => id !== leader);
  return { group, leader, others, term: group.raft(leader).status().currentTerm };
}

function kill(group: Group, id: string): void {
  group.isolate(id);
}

it("two followers that have both detected the leader's loss elect a new leader without waiting for a timeout", () => {
  const { group, leader, others, term } = groupWithLeader();
  kill(group, leader);

  for (const id of others) group.raft(id).leaderLost(leader);
  group.settle();

  expect(group.raft(others[0] as string).status()).toMatchObject({ role: "leader", currentTerm: term + 1 });
});

it("a voter probes the leader on a leader-lost hint, and votes after confirming the loss", () => {
  const { group, leader, others } = groupWithLeader();
  const [first, second] = others as [string, string];
  kill(group, leader);

  group.raft(first).leaderLost(leader);
  group.settle();
  expect(group.raft(first).status().role).toBe("pre-candidate");
  expect(group.at(second).probes).toEqual([leader]);

  group.raft(second).leaderLost(leader);
  group.settle();
  expect(group.raft(first).status().role).toBe("leader");
});

it("a voter rejects a hinted request after one tick if the probe finds the leader alive", () => {
  const { group, leader, others, term } = groupWithLeader();
  const [first, second] = others as [string, string];

  group.raft(first).leaderLost(leader);
  group.settle();
  group.tick(second);
  group.settle();
  group.run(30);

  expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm: term });
  expect(group.raft(second).status()).toMatchObject({ leader, currentTerm: term });
});

it("the leader ignores a vote request whose hint claims that the leader is lost", () => {
  const { group, leader, others, term } = groupWithLeader();

  group.raft(leader).message(others[0] as string, {
    kind: "vote",
    term: term + 1,
    lastLogIndex: 100,
    lastLogTerm: term,
    transfer: false,
    hint: { leader, term },
  });

  expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm: term });
});

it("a leader-lost hint from an earlier term does not win a pre-vote or a vote", () => {
  for (const kind of ["pre-vote", "vote"] as const) {
    const { group, leader, others, term } = groupWithLeader();
    const [candidate, voter] = others as [string, string];
    group.raft(voter).leaderLost(leader);
    group.drain(voter);
    group.wire = [];
    group.at(voter).trace = [];
    const hint = { leader, term: term - 1 };
    const shared = { lastLogIndex: 100, lastLogTerm: term, hint };

    expect(group.raft(voter).status()).toMatchObject({ role: "follower", currentTerm: term });
    group
      .raft(voter)
      .message(
        candidate,
        kind === "vote"
          ? { kind, term: term + 1, transfer: false, ...shared }
          : { kind, term, nextTerm: term + 1, ...shared },
      );
    const probed = group.drain(voter).probe;
    group.tick(voter);

    // The voter may probe the leader, but it grants the vote only if the current term's leader is lost.
    expect(probed === undefined || probed === leader).toBe(true);
    expect(group.raft(voter).status().currentTerm).toBe(term);
    expect(group.at(voter).trace).not.toContainEqual(
      expect.objectContaining({ kind: "vote", granted: true }),
    );
  }
});

it("a restarted voter with no known leader rejects a request with a leader-lost hint", () => {
  const { group, leader, others, term } = groupWithLeader();
  const [candidate, voter] = others as [string, string];
  group.at(voter).restart();
  group.at(voter).trace = [];

  group.raft(voter).message(candidate, {
    kind: "pre-vote",
    term,
    nextTerm: term + 1,
    lastLogIndex: 100,
    lastLogTerm: term,
    hint: { leader, term },
  });
  group.drain(voter);

  expect(group.at(voter).trace).toMatchObject([{ kind: "vote", phase: "pre-vote", granted: false }]);
});

it("a message from the leader clears a follower's leader-lost evidence", () => {
  const { group, leader, others, term } = groupWithLeader();
  const [, second] = others as [string, string];
  group.raft(second).leaderLost(leader);
  group
    .raft(second)
    .message(leader, { kind: "heartbeat", term, leaderCommit: 0, echo: { round: 0, sentTick: 0 } });

  group.run(40);

  expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm: term });
});

it("after losing the leader, followers campaign in name order, two ticks apart", () => {
  const { group, leader, others } = groupWithLeader(5);
  kill(group, leader);
  const campaigns: string[] = [];
  // No candidate gets a reply, so every follower takes its turn.
  for (const id of others) for (const other of others) group.cuts.add(`${id}>${other}`);
  for (const id of others) group.raft(id).leaderLost(leader);
  for (let tick = 0; tick < 9; tick++) {
    for (const id of others) {
      if (tick > 0) group.tick(id);
      group.drain(id);
      for (const event of group.at(id).trace) if (event.kind === "campaign") campaigns.push(`${id}@${tick}`);
      group.at(id).trace = [];
    }
  }

  const [a, b, c, d] = others as [string, string, string, string];
  expect(campaigns).toEqual([`${a}@0`, `${b}@2`, `${c}@4`, `${d}@6`, `${a}@8`]);
});

it("a leader-lost report about a member that is not the leader is ignored", () => {
  const { group, leader, others, term } = groupWithLeader();
  const [first, second] = others as [string, string];

  group.raft(first).leaderLost(second);
  group.run(30);

  expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm: term });
});
