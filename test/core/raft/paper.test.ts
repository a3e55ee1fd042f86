/**
 * One test per property stated in the Raft papers. Section numbers refer to Ongaro's dissertation unless
 * another source is named.
 */
import { describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { chainOf } from "../../../src/core/raft/chain.ts";
import type { Entry, WriteJob } from "../../../src/core/raft/types.ts";
import { Group, logOf, type Packet } from "./group.ts";

const kindsTo = (group: Group, to: string): readonly string[] =>
  group.wire.filter((packet) => packet.to === to).map((packet) => packet.message.kind);

describe("terms (§3.3)", () => {
  it("a server that sees a higher term adopts it and becomes a follower", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const other = leader === "n1" ? "n2" : "n1";

    group
      .raft(leader)
      .message(other, { kind: "heartbeat", term: 9, leaderCommit: 0, echo: { round: 0, sentTick: 0 } });

    expect(group.raft(leader).status()).toMatchObject({ role: "follower", currentTerm: 9, leader: other });
  });

  it("a request with a stale term is rejected, and the reply carries the current term", () => {
    const group = new Group({ size: 3, start: { n1: { term: 5 } } });

    group.raft("n1").message("n2", {
      kind: "append",
      term: 3,
      prevLogIndex: 0,
      prevLogTerm: 0,
      prevLogChain: 0,
      entries: [],
      leaderCommit: 0,
      echo: { round: 0, sentTick: 0 },
    });
    group.drain("n1");

    expect(group.wire).toEqual([
      {
        from: "n1",
        to: "n2",
        message: { kind: "term-over", term: 5 },
      },
    ]);
    expect(group.raft("n1").status().leader).toBeUndefined();
  });

  it("every server starts as a follower, even if it was leader before the restart (E6)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();

    group.at(leader).restart();

    expect(group.raft(leader).status()).toMatchObject({ role: "follower", leader: undefined });
  });
});

describe("elections (§3.4)", () => {
  it("a follower that times out starts an election in the next term and votes for itself", () => {
    const group = new Group({ size: 3 });

    group.campaign("n1");
    group.settle();

    expect(group.raft("n1").status()).toMatchObject({ role: "leader", currentTerm: 1, votedFor: "n1" });
  });

  it("heartbeats keep followers from campaigning", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const { currentTerm } = group.raft(leader).status();

    group.run(500);

    expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm });
  });

  it("the timeout is randomized for each campaign, between one and two times the base timeout (E14)", () => {
    const group = new Group({ size: 3 });
    group.isolate("n1");
    const gaps: number[] = [];
    let since = 0;
    for (let i = 0; i < 2_000; i++) {
      group.tick("n1");
      group.drain("n1");
      group.wire = [];
      since++;
      if (group.at("n1").trace.some((event) => event.kind === "campaign")) {
        gaps.push(since);
        since = 0;
        group.at("n1").trace = [];
      }
    }

    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(10);
    expect(Math.max(...gaps)).toBeLessThan(20);
    expect(new Set(gaps).size).toBeGreaterThan(3);
  });

  it("a server votes for one candidate per term, first come, first served", () => {
    const group = new Group({ size: 3 });
    const vote = {
      kind: "vote",
      term: 1,
      lastLogIndex: 0,
      lastLogTerm: 0,
      transfer: false,
      hint: undefined,
    } as const;

    group.raft("n1").message("n2", vote);
    group.raft("n1").message("n3", vote);
    group.raft("n1").message("n2", vote);
    group.drain("n1");
    group.finishWrite("n1");
    group.drain("n1");

    const replies = group.wire.map(({ to, message }) => [
      to,
      message.kind === "vote-response" && message.granted,
    ]);
    expect(replies).toEqual([
      ["n3", false],
      ["n2", true],
    ]);
  });

  it("a vote survives a restart (§3.8, E1)", () => {
    const group = new Group({ size: 3 });
    const vote = {
      kind: "vote",
      term: 1,
      lastLogIndex: 0,
      lastLogTerm: 0,
      transfer: false,
      hint: undefined,
    } as const;
    group.raft("n1").message("n2", vote);
    group.drain("n1");
    group.finishWrite("n1");

    group.at("n1").restart();
    group.wire = [];
    group.raft("n1").message("n3", vote);
    group.drain("n1");

    expect(group.wire).toMatchObject([{ to: "n3", message: { kind: "vote-response", granted: false } }]);
  });

  it("a vote is not sent before it is on disk", () => {
    const group = new Group({ size: 3 });
    const vote = {
      kind: "vote",
      term: 1,
      lastLogIndex: 0,
      lastLogTerm: 0,
      transfer: false,
      hint: undefined,
    } as const;

    group.raft("n1").message("n2", vote);
    const output = group.drain("n1");

    expect(output.send).toEqual([]);
    expect(output.write?.hardState).toEqual({ currentTerm: 1, votedFor: "n2" });
    expect(output.write?.thenSend).toMatchObject([
      { to: "n2", message: { kind: "vote-response", granted: true } },
    ]);
  });

  it("a candidate wins with votes from a majority of all servers, and no vote counts twice (E3)", () => {
    const group = new Group({ size: 5 });
    group.campaign("n1");
    for (const { to, message } of group.take(({ message }) => message.kind === "pre-vote")) {
      if (to !== "n2" && to !== "n3") continue;
      group.raft(to).message("n1", message);
      group.drain(to);
    }
    for (const packet of group.take(() => true)) group.deliver(packet);
    group.drain("n1");
    group.finishWrite("n1");
    expect(group.raft("n1").status()).toMatchObject({ role: "candidate", currentTerm: 1 });

    const granted = { kind: "vote-response", term: 1, granted: true } as const;
    group.raft("n1").message("n2", granted);
    group.raft("n1").message("n2", granted);
    expect(group.raft("n1").status().role).toBe("candidate");

    group.raft("n1").message("n3", granted);
    expect(group.raft("n1").status().role).toBe("leader");
  });

  it("a single server elects itself only after its vote is durable (R7)", () => {
    const group = new Group({ size: 1 });
    group.campaign("n1");
    expect(group.raft("n1").status().role).toBe("candidate");

    group.finishWrite("n1");

    expect(group.raft("n1").status().role).toBe("leader");
  });

  it("a single server campaigns on its first tick, and not again while its vote is being written", () => {
    const group = new Group({ size: 1 });
    const { currentTerm } = group.raft("n1").status();

    for (let i = 0; i < 5; i++) group.raft("n1").tick();

    expect(group.raft("n1").status()).toMatchObject({ role: "candidate", currentTerm: currentTerm + 1 });
  });

  it("a candidate becomes a follower on a heartbeat from a leader of the same term", () => {
    const group = new Group({ size: 3 });
    group.isolate("n1");
    group.campaign("n1");
    group.settle();
    group.heal();
    group
      .raft("n1")
      .message("n2", { kind: "heartbeat", term: 1, leaderCommit: 0, echo: { round: 0, sentTick: 0 } });

    expect(group.raft("n1").status()).toMatchObject({ role: "follower", leader: "n2", currentTerm: 1 });
  });
});

describe("the election restriction (§3.6.1)", () => {
  const cases = [
    { own: [1, 1], candidate: { index: 2, term: 1 }, granted: true },
    { own: [1, 1], candidate: { index: 3, term: 1 }, granted: true },
    { own: [1, 1], candidate: { index: 1, term: 2 }, granted: true },
    { own: [1, 1], candidate: { index: 1, term: 1 }, granted: false },
    { own: [1, 2], candidate: { index: 9, term: 1 }, granted: false },
    { own: [], candidate: { index: 0, term: 0 }, granted: true },
    { own: [1], candidate: { index: 0, term: 0 }, granted: false },
  ];
  for (const { own, candidate, granted } of cases) {
    it(`a voter with log terms [${own}] ${granted ? "accepts" : "rejects"} a candidate whose log ends at term ${candidate.term}, index ${candidate.index} (E4)`, () => {
      for (const kind of ["vote", "pre-vote"] as const) {
        const group = new Group({ size: 3, start: { n1: { log: own, term: 2 } } });
        const shared = { lastLogIndex: candidate.index, lastLogTerm: candidate.term, hint: undefined };
        group
          .raft("n1")
          .message(
            "n2",
            kind === "vote"
              ? { kind, term: 3, transfer: false, ...shared }
              : { kind, term: 2, nextTerm: 3, ...shared },
          );
        group.settle();
        const votes = group.at("n1").trace.filter((event) => event.kind === "vote");

        expect(votes).toMatchObject([{ phase: kind, granted }]);
      }
    });
  }
});

describe("pre-vote and leader stickiness (§9.6, §4.2.3)", () => {
  it("granting a pre-vote changes no state (E12)", () => {
    const group = new Group({ size: 3 });
    const before = group.raft("n1").status();

    group.raft("n1").message("n2", {
      kind: "pre-vote",
      term: 0,
      nextTerm: 1,
      lastLogIndex: 0,
      lastLogTerm: 0,
      hint: undefined,
    });
    const output = group.drain("n1");

    expect(output.send).toMatchObject([{ message: { kind: "pre-vote-response", granted: true } }]);
    expect(output.write).toBeUndefined();
    expect(group.raft("n1").status()).toEqual(before);
  });

  it("a server returning from a long partition neither raises the term nor disrupts the leader (E9)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const { currentTerm } = group.raft(leader).status();
    const away = leader === "n1" ? "n2" : "n1";

    group.isolate(away);
    group.run(1_000);
    group.heal();
    group.run(50);

    expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm });
    expect(group.raft(away).status()).toMatchObject({ role: "follower", currentTerm, leader });
  });

  it("a follower with a live leader ignores vote requests", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const [candidate, voter] = ["n1", "n2", "n3"].filter((id) => id !== leader) as [string, string];
    const { currentTerm } = group.raft(voter).status();

    group.raft(voter).message(candidate, {
      kind: "vote",
      term: currentTerm + 1,
      lastLogIndex: 100,
      lastLogTerm: currentTerm,
      transfer: false,
      hint: undefined,
    });

    expect(group.raft(voter).status()).toMatchObject({ currentTerm, leader });
  });

  it("a follower grants a pre-vote that comes from its own current leader (E11)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const voter = leader === "n1" ? "n2" : "n1";
    const { currentTerm, lastIndex } = group.raft(leader).status();

    group.raft(voter).message(leader, {
      kind: "pre-vote",
      term: currentTerm,
      nextTerm: currentTerm + 1,
      lastLogIndex: lastIndex,
      lastLogTerm: currentTerm,
      hint: undefined,
    });
    const output = group.drain(voter);

    expect(output.send).toMatchObject([{ message: { kind: "pre-vote-response", granted: true } }]);
  });

  it("a leader is elected even if the members with longer logs have older terms (E10)", () => {
    // n1 and n2 have longer logs, but n3 and n4 have a higher term. Pre-vote replies must report that higher
    // term to n1 and n2.
    const group = new Group({
      size: 4,
      start: {
        n1: { log: [1, 2, 2, 2], term: 2 },
        n2: { log: [1, 2, 2, 2], term: 2 },
        n3: { log: [1], term: 7 },
        n4: { log: [1], term: 7 },
      },
    });

    group.run(200);

    expect(group.leader()).toMatch(/n1|n2/);
  });

  it("a leader that gets no replies from a quorum steps down within an election timeout (check-quorum)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.run(5);

    group.isolate(leader);
    group.run(12);

    expect(group.raft(leader).status().role).not.toBe("leader");
  });
});

describe("replication (§3.5)", () => {
  it("a leader starts its term with a no-op entry that repeats the previous timestamp", () => {
    const group = new Group({
      size: 3,
      start: { n1: { log: [1, 1] }, n2: { log: [1, 1] }, n3: { log: [1, 1] } },
    });

    const leader = group.elect();

    expect(group.at(leader).entries[2]).toMatchObject({ index: 3, kind: "noop", time: 0 });
  });

  it("entries are replicated to every log and commit once a majority has them", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();

    group.propose(leader, "a");
    group.settle();
    group.run(3);

    for (const id of ["n1", "n2", "n3"]) {
      expect(group.at(id).committed.map((entry) => entry.kind)).toEqual(["noop", "command"]);
    }
  });

  it("the leader counts toward a quorum only after its own write is durable (§10.2.1)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    const [near, far] = ["n1", "n2", "n3"].filter((id) => id !== leader) as [string, string];
    const before = group.commitIndex(leader);
    group.cuts.add(`${leader}>${far}`);
    group.slowDisks.add(leader);

    group.propose(leader, "a");
    group.settle();
    expect(group.at(near).entries.length).toBe(before + 1);
    expect(group.commitIndex(leader)).toBe(before);

    group.finishWrite(leader);
    expect(group.commitIndex(leader)).toBe(before + 1);
  });

  it("a quorum of followers can commit an entry before the leader's own write is durable", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    group.slowDisks.add(leader);

    group.propose(leader, "a");
    group.settle();

    expect(group.commitIndex(leader)).toBe(2);
    expect(group.raft(leader).status().durableIndex).toBe(1);
  });

  /** The follower logs (a) to (f) from RaftPaper Fig. 7. The leader's log is defined in the test below. */
  const figure7: Readonly<Record<string, readonly number[]>> = {
    a: [1, 1, 1, 4, 4, 5, 5, 6, 6],
    b: [1, 1, 1, 4],
    c: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    d: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
    e: [1, 1, 1, 4, 4, 4, 4],
    f: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
  };
  for (const [name, log] of Object.entries(figure7)) {
    it(`a leader repairs follower log (${name}) of RaftPaper Fig. 7`, () => {
      const leaderLog = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
      const group = new Group({
        size: 3,
        start: { n1: { log: leaderLog, term: 8 }, n2: { log, term: 8 }, n3: { log: leaderLog, term: 8 } },
      });
      group.isolate("n2");
      group.campaign("n1");
      group.settle();
      group.heal();

      group.run(6);

      expect(group.raft("n1").status()).toMatchObject({ role: "leader", currentTerm: 9 });
      expect(group.terms("n2")).toEqual([...leaderLog, 9]);
      // Both sides skip whole terms, so there is at most one probe per conflicting term.
      const probes = group
        .at("n1")
        .trace.filter((event) => event.kind === "mismatch" && event.member === "n2");
      expect(probes.length).toBeLessThanOrEqual(new Set(log).size);
    });
  }

  it("reordered appends do not cause a flood of retransmissions (§10.2.2)", () => {
    const group = new Group({ size: 3, config: { appendBytesMax: 1, inflightMessagesMax: 64 } });
    const leader = group.elect();
    group.settle();
    const [follower, other] = ["n1", "n2", "n3"].filter((id) => id !== leader) as [string, string];
    group.isolate(other);
    const random = createPrng(1, "order");
    for (let i = 0; i < 64; i++) group.propose(leader, `${i}`);
    let sent = 0;
    group.work([leader, follower]);
    while (group.wire.length > 0) {
      const [packet] = group.wire.splice(random.between(0, group.wire.length - 1), 1) as [Packet];
      if (packet.message.kind === "append" && packet.to === follower) sent++;
      group.deliver(packet);
      group.work([leader, follower]);
    }

    expect(group.commitIndex(leader)).toBe(65);
    // The count is currently 1,722. It was 4,956 when every late mismatch reply caused the window to be
    // resent.
    expect(sent).toBeLessThan(2500);
  });

  it("a duplicate append does not truncate the follower's later entries (L2)", () => {
    const group = new Group({ size: 3, start: { n1: { log: [1, 1, 1, 1], term: 1 } } });
    const [first, second] = logOf([1, 1]) as [ReturnType<typeof logOf>[0], ReturnType<typeof logOf>[0]];

    group.raft("n1").message("n2", {
      kind: "append",
      term: 1,
      prevLogIndex: 0,
      prevLogTerm: 0,
      prevLogChain: 0,
      entries: [first, second] as never,
      leaderCommit: 0,
      echo: { round: 0, sentTick: 0 },
    });
    group.settle();

    expect(group.terms("n1")).toEqual([1, 1, 1, 1]);
  });

  it("a follower's commit index never exceeds the last entry that the append verified (L3)", () => {
    const group = new Group({ size: 3, start: { n1: { log: [1, 1, 1, 1], term: 2 } } });
    const prefix = logOf([1, 1]);

    group.raft("n1").message("n2", {
      kind: "append",
      term: 2,
      prevLogIndex: 2,
      prevLogTerm: 1,
      prevLogChain: prefix[1]?.chain ?? -1,
      entries: [],
      leaderCommit: 4,
      echo: { round: 0, sentTick: 0 },
    });

    expect(group.commitIndex("n1")).toBe(2);
  });

  it("the window limits in-flight appends, and the leader recovers if all of them are lost (L11)", () => {
    const group = new Group({ size: 3, config: { inflightMessagesMax: 1, appendBytesMax: 1 } });
    const leader = group.elect();
    group.run(3);
    const other = leader === "n1" ? "n2" : "n1";
    for (const text of ["a", "b", "c"]) group.propose(leader, text);
    group.drain(leader);
    expect(kindsTo(group, other).filter((kind) => kind === "append")).toHaveLength(1);

    group.take(({ message }) => message.kind === "append");
    group.run(30);

    expect(group.at(other).entries.length).toBe(group.at(leader).entries.length);
  });
});

describe("the commit rule (§3.6.2)", () => {
  it("an entry from an older term commits only when an entry from the current term commits (L1)", () => {
    // RaftPaper Fig. 8 (c): n1 is leader again and has replicated its old entry to a majority.
    const group = new Group({
      size: 5,
      start: {
        n1: { log: [1, 2], term: 3 },
        n2: { log: [1, 2], term: 3 },
        n3: { log: [1], term: 3 },
        n4: { log: [1], term: 3 },
        n5: { log: [1], term: 3 },
      },
    });
    // No entry of the new term is delivered. The followers acknowledge only the older entries.
    group.campaign("n1");
    for (let i = 0; i < 200 && group.raft("n1").status().role !== "leader"; i++) {
      for (const id of group.members.keys()) group.drain(id);
      for (const [id, member] of group.members) if (member.job !== undefined) group.finishWrite(id);
      for (const packet of group.take(() => true)) group.deliver(packet);
    }
    expect(group.raft("n1").status().role).toBe("leader");
    const { currentTerm: term } = group.raft("n1").status();
    for (const id of ["n2", "n3", "n4"]) {
      group.raft("n1").message(id, {
        kind: "append-response",
        term,
        result: { kind: "matched", matchIndex: 2 },
        echo: { round: 0, sentTick: 0 },
      });
    }
    expect(group.commitIndex("n1")).toBe(0);

    group.settle();

    expect(group.commitIndex("n1")).toBe(3);
  });
});

describe("linearizable reads (§6.4)", () => {
  it("a read waits for the first commit of the term (R1)", () => {
    const group = new Group({ size: 3 });
    group.campaign("n1");
    for (let i = 0; i < 200 && group.raft("n1").status().role !== "leader"; i++) {
      for (const id of group.members.keys()) group.drain(id);
      for (const [id, member] of group.members) if (member.job !== undefined) group.finishWrite(id);
      for (const packet of group.take(() => true)) group.deliver(packet);
    }
    expect(group.raft("n1").readIndex(1)).toBe(true);
    group.drain("n1");
    expect(group.at("n1").reads).toEqual([]);

    group.settle();

    expect(group.at("n1").reads).toEqual([{ readId: 1, index: 1 }]);
  });

  it("replies to heartbeats sent before a read do not confirm it (R2)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    group.tick(leader, 2);
    group.drain(leader);
    const early = group.take(({ message }) => message.kind === "heartbeat");

    group.raft(leader).readIndex(1);
    group.drain(leader);
    group.take(() => true);
    for (const packet of early) group.deliver(packet);
    for (const id of group.members.keys()) group.drain(id);
    for (const packet of group.take(() => true)) group.deliver(packet);
    group.drain(leader);

    expect(group.at(leader).reads).toEqual([]);
  });

  it("one heartbeat round confirms all reads registered before it", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    for (const readId of [1, 2, 3]) group.raft(leader).readIndex(readId);

    const output = group.drain(leader);
    group.settle();

    expect(output.send.filter(({ message }) => message.kind === "heartbeat")).toHaveLength(2);
    expect(group.at(leader).reads.map(({ readId }) => readId)).toEqual([1, 2, 3]);
  });

  it("a deposed leader drops its reads (R3)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    group.isolate(leader);
    group.raft(leader).readIndex(1);
    group.drain(leader);

    group.run(15);

    expect(group.at(leader).reads).toEqual([]);
    expect(group.at(leader).readsDropped).toEqual([1]);
  });

  /**
   * Delays a heartbeat from the leader of term 1 to one follower. The same leader is then re-elected in term
   * 2 with the other follower's vote.
   */
  function leaderAgain(): {
    group: Group;
    leader: string;
    slow: string;
    other: string;
    late: readonly Packet[];
  } {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    const [slow, other] = ["n1", "n2", "n3"].filter((id) => id !== leader) as [string, string];
    for (let readId = 1; readId <= 5; readId++) {
      group.raft(leader).readIndex(readId);
      group.settle();
    }
    group.tick(leader, 2);
    group.drain(leader);
    const late = group.take(({ to }) => to === slow);
    group.take(() => true);
    group.isolate(leader);
    for (let i = 0; i < 40; i++) {
      group.tick(leader);
      group.drain(leader);
    }
    group.take(() => true);
    group.heal();
    group.cuts.add(`${leader}>${slow}`);
    group.tick(other, 20);
    group.drain(other);
    group.take(() => true);
    for (let i = 0; i < 100 && group.raft(slow).status().currentTerm < 2; i++) {
      group.tick(group.raft(leader).status().role === "leader" ? slow : leader);
      group.settle();
    }
    expect(group.raft(leader).status()).toMatchObject({ role: "leader", currentTerm: 2 });
    expect(group.raft(slow).status().currentTerm).toBe(2);
    return { group, leader, slow, other, late };
  }

  it("a reply to a delayed message from an older term does not depose the leader (R2)", () => {
    const { group, leader, slow, late } = leaderAgain();

    for (const { from, message } of late) group.raft(slow).message(from, message);
    group.settle();

    expect(group.raft(leader).status().role).toBe("leader");
  });

  it("a reply to a delayed message from an older term does not confirm a deposed leader's read (R2)", () => {
    const { group, leader, slow, other, late } = leaderAgain();
    for (const { from, message } of late) group.raft(slow).message(from, message);
    group.drain(slow);
    const replies = group.take(({ from, to }) => from === slow && to === leader);
    group.raft(leader).readIndex(10);
    group.settle();
    group.heal();
    group.isolate(leader);
    for (
      let i = 0;
      i < 100 && group.raft(slow).status().role !== "leader" && group.raft(other).status().role !== "leader";
      i++
    ) {
      group.tick(slow);
      group.tick(other);
      group.settle();
    }
    const released = group.at(leader).reads.length;
    group.raft(leader).readIndex(99);
    group.drain(leader);

    for (const { from, message } of replies) group.raft(leader).message(from, message);
    group.drain(leader);

    expect(replies.length).toBeGreaterThan(0);
    expect(group.at(leader).reads.length).toBe(released);
  });

  it("a follower rejects reads", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();

    expect(group.raft(leader === "n1" ? "n2" : "n1").readIndex(1)).toBe(false);
  });
});

describe("leadership transfer (§3.10)", () => {
  it("the target catches up and wins the next term, despite leader stickiness", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    const target = leader === "n1" ? "n2" : "n1";
    const { currentTerm } = group.raft(leader).status();
    group.propose(leader, "a");

    expect(group.raft(leader).transferLeadership(target)).toEqual({ kind: "started", target });
    expect(group.propose(leader, "b")).toEqual({ kind: "transferring" });
    group.settle();

    expect(group.raft(target).status()).toMatchObject({ role: "leader", currentTerm: currentTerm + 1 });
  });

  it("a transfer is aborted after one election timeout, and proposals resume", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    const target = leader === "n1" ? "n2" : "n1";
    group.cuts.add(`${leader}>${target}`);
    group.propose(leader, "a");
    group.raft(leader).transferLeadership(target);

    group.run(10);

    expect(group.propose(leader, "b")).toMatchObject({ kind: "accepted" });
  });

  it("a transfer to a non-voter or to the current leader is rejected (M10)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();

    expect(group.raft(leader).transferLeadership("n9")).toMatchObject({ kind: "refused" });
    expect(group.raft(leader).transferLeadership(leader)).toMatchObject({ kind: "refused" });
  });
});

describe("slow or hung storage", () => {
  it("a leader whose disk hangs steps down, even though its followers can commit (D6)", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    group.slowDisks.add(leader);
    group.propose(leader, "a");

    group.run(35);

    expect(group.raft(leader).status().role).not.toBe("leader");
  });

  it.each<[string, (group: Group) => void]>([
    ["its election timer fires", (group) => group.isolate("n2")],
    ["its leader's process dies", (group) => group.raft("n2").leaderLost("n1")],
    ["leadership is transferred to it", (group) => group.raft("n1").transferLeadership("n2")],
  ])("a member whose disk hangs does not campaign when %s (D6)", (_, call) => {
    const group = new Group({ size: 3 });
    group.campaign("n1");
    group.run(3);
    group.slowDisks.add("n2");
    group.takeSnapshot("n2", 1);
    group.run(12);
    group.at("n2").trace = [];

    call(group);
    group.run(40);

    expect(group.at("n2").trace.filter(({ kind }) => kind === "campaign")).toStrictEqual([]);
    expect(group.raft("n2").currentTerm).toBe(1);
    expect(group.raft("n1").role).toBe("leader");
  });

  it("a leader stays in office while a lagging quorum catches up, and steps down when progress stops", () => {
    const group = new Group({
      size: 3,
      config: { appendBytesMax: 1, inflightMessagesMax: 1 },
      start: {
        n1: { log: Array.from({ length: 100 }, () => 1), term: 1 },
        n2: { log: [1], term: 1 },
        n3: { log: [1], term: 1 },
      },
    });
    group.isolate("n3");
    group.slowDisks.add("n2");
    group.campaign("n1");
    // One entry arrives per tick, so catching up takes more than nine election timeouts.
    const advance = (ticks: number, isWriting: boolean): void => {
      for (let i = 0; i < ticks; i++) {
        group.tick("n1");
        group.tick("n2");
        if (isWriting && group.at("n2").job !== undefined) group.finishWrite("n2");
        group.settle();
      }
    };
    advance(3, true);
    expect(group.raft("n1").role).toBe("leader");
    advance(60, true);
    expect(group.raft("n1").status()).toMatchObject({ role: "leader", currentTerm: 2, commitIndex: 0 });

    advance(60, false);
    expect(group.raft("n1").role).not.toBe("leader");
  });

  it("a leader stays in office while a lagging follower catches up to replace a dead one", () => {
    const group = new Group({ size: 3, config: { inflightMessagesMax: 1, appendBytesMax: 1 } });
    group.campaign("n1");
    group.settle();
    group.isolate("n3");
    for (let i = 0; i < 120; i++) {
      group.propose("n1", `${i}`);
      group.settle();
    }
    group.heal();
    group.isolate("n2");
    group.propose("n1", "waits");

    // n3 is far behind and accepts one entry per tick.
    for (let ticks = 0; ticks < 60; ticks++) {
      for (const id of ["n1", "n3"]) group.tick(id);
      for (let half = 0; half < 2; half++) {
        for (const id of ["n1", "n3"]) {
          group.drain(id);
          if (group.at(id).job !== undefined) group.finishWrite(id);
          group.drain(id);
        }
        if (half === 0) for (const packet of group.take(() => true)) group.deliver(packet);
      }
    }

    expect(group.raft("n1").status()).toMatchObject({ role: "leader", currentTerm: 1 });
    const [, n3] = group.raft("n1").followers();
    expect(n3?.matchIndex).toBeLessThan(60);
  });

  it("a follower that keeps reconnecting does not count as replication progress", () => {
    const group = new Group({ size: 3 });
    group.campaign("n1");
    group.settle();
    group.isolate("n3");
    group.propose("n1", "a");
    group.settle();
    group.heal();
    // Both followers' disks hang. n3 always replies, n2 only intermittently.
    for (const id of ["n2", "n3"]) group.slowDisks.add(id);
    group.propose("n1", "b");
    let ticks = 0;
    for (; ticks < 100 && group.raft("n1").role === "leader"; ticks++) {
      if (ticks % 14 === 0) group.isolate("n2");
      if (ticks % 14 === 12) group.heal();
      group.run(1);
      // A new entry makes the leader recompute the quorum's match index.
      if (ticks % 14 === 13) group.propose("n1", "more");
    }

    expect(ticks).toBeLessThan(40);
  });

  it("a leader steps down if it has pending entries and cannot commit them", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    for (const id of group.members.keys()) if (id !== leader) group.slowDisks.add(id);
    group.propose(leader, "a");

    group.run(35);

    expect(group.raft(leader).status().role).not.toBe("leader");
  });

  it("a follower whose disk hangs queues one reply of each kind, not one per request", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();
    group.settle();
    const slow = leader === "n1" ? "n2" : "n1";
    group.slowDisks.add(slow);
    group.propose(leader, "a");
    group.settle();
    for (let i = 0; i < 50; i++) {
      group.propose(leader, "b");
      group.run(2);
    }

    group.finishWrite(slow);
    const output = group.drain(slow);

    expect(output.write?.thenSend.map(({ message }) => message.kind)).toEqual(["append-response"]);
    group.slowDisks.clear();
    group.settle();
    group.run(5);
    expect(group.terms(slow)).toEqual(group.terms(leader));
  });

  it("a member with a hung disk queues one vote reply of each kind per candidate, not one per request", () => {
    const group = new Group({ size: 3 });
    group.slowDisks.add("n1");
    const voteFields = { lastLogIndex: 9, lastLogTerm: 5, hint: undefined } as const;
    group.raft("n1").message("n2", { kind: "vote", term: 5, transfer: true, ...voteFields });
    group.drain("n1");
    for (let i = 0; i < 1_000; i++)
      group.raft("n1").message("n2", { kind: "pre-vote", term: 5, nextTerm: 6, ...voteFields });

    group.finishWrite("n1");
    group.drain("n1");

    expect(group.wire.filter(({ from }) => from === "n1").map(({ message }) => message.kind)).toEqual([
      "vote-response",
      "pre-vote-response",
    ]);
  });

  it("a reply that is waiting for a disk write is dropped if the entries it acknowledges are truncated", () => {
    const group = new Group({ size: 3, start: { n3: { log: [1], term: 1 } } });
    const n3 = group.raft("n3");
    const [one] = group.at("n3").entries as [Entry];
    const after = (prev: Entry, term: number): Entry => {
      const body = {
        index: prev.index + 1,
        term,
        time: 0,
        kind: "command" as const,
        data: Uint8Array.of(term),
      };
      return { ...body, chain: chainOf(prev.chain, body) };
    };
    const append = (from: string, term: number, entries: readonly Entry[]): void =>
      n3.message(from, {
        kind: "append",
        term,
        prevLogIndex: 1,
        prevLogTerm: 1,
        prevLogChain: one.chain,
        entries,
        leaderCommit: 0,
        echo: { round: 0, sentTick: 0 },
      });
    // The disk is writing n1's term, and three entries from n1 are queued behind that write.
    append("n1", 2, []);
    group.drain("n3");
    const two = after(one, 2);
    const three = after(two, 2);
    append("n1", 2, [two, three, after(three, 2)]);
    group.drain("n3");

    // n2 leads the next term and replaces those three entries with one.
    append("n2", 3, [after(one, 3)]);
    group.drain("n3");
    group.finishWrite("n3");
    group.drain("n3");

    const { entries, thenSend } = group.at("n3").job as WriteJob;
    expect(entries.map(({ index, term }) => `${index}@${term}`)).toEqual(["2@3"]);
    expect(thenSend.map(({ to, message }) => `${to} ${message.kind} of term ${message.term}`)).toEqual([
      "n2 append-response of term 3",
    ]);
    // The reply sent after the first write acknowledges only the entry that was already on disk.
    expect(group.take(() => true)).toMatchObject([
      { to: "n1", message: { kind: "append-response", term: 2, result: { kind: "matched", matchIndex: 1 } } },
    ]);
  });

  it("completing a write of truncated entries does not mark their replacements durable (L7, the ABA race)", () => {
    // n1 is slowly writing entry 2 of term 2 when the leader of term 3 replaces it.
    const group = new Group({ size: 3, start: { n1: { log: [1], term: 1 } } });
    const append = (term: number, terms: readonly number[]) => {
      const entries = logOf(terms);
      return {
        kind: "append",
        term,
        prevLogIndex: 1,
        prevLogTerm: 1,
        prevLogChain: entries[0]?.chain ?? -1,
        entries: entries.slice(1),
        leaderCommit: 0,
        echo: { round: 0, sentTick: 0 },
      } as const;
    };
    group.slowDisks.add("n1");
    group.raft("n1").message("n2", append(2, [1, 2]));
    group.drain("n1");
    group.raft("n1").message("n3", append(3, [1, 3]));

    group.finishWrite("n1");
    const sent = [...group.wire, ...group.drain("n1").send.map(({ message }) => ({ message }))];

    // The first write is durable, and n1 acknowledges it to the leader of term 2. n1 acknowledges nothing in
    // term 3.
    expect(sent.filter(({ message }) => message.kind === "append-response" && message.term === 3)).toEqual(
      [],
    );
    expect(group.raft("n1").status().durableIndex).toBe(1);
    group.finishWrite("n1");
    expect(group.raft("n1").status().durableIndex).toBe(2);
    expect(group.terms("n1")).toEqual([1, 3]);
  });
});

describe("proposals", () => {
  it("are rejected by a follower, which reports the current leader if it knows one", () => {
    const group = new Group({ size: 3 });
    const leader = group.elect();

    expect(group.propose(leader === "n1" ? "n2" : "n1", "a")).toEqual({ kind: "not-leader", leader });
  });

  it("are rejected as a whole batch if they would exceed the uncommitted-entry limit", () => {
    const group = new Group({ size: 3, config: { uncommittedEntriesMax: 3 } });
    const leader = group.elect();
    group.settle();
    group.isolate(leader);
    expect(group.propose(leader, "a")).toMatchObject({ kind: "accepted" });

    const three = [1, 2, 3].map((byte) => Uint8Array.of(byte));

    expect(group.raft(leader).propose(three, 0)).toEqual({ kind: "overloaded" });
    expect(group.raft(leader).propose(three.slice(1), 0)).toMatchObject({ kind: "accepted" });
  });
});
