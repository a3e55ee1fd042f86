/**
 * Tests log compaction and snapshot installation in the Raft core. Covers the known bugs S1, S4, S5, S8, S10
 * and S11. Also runs random schedules of compaction, lag, snapshot offers, snapshot loss, crashes and
 * restarts.
 */
import { describe, expect, it } from "vitest";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { chainOf } from "../../../src/core/raft/chain.ts";
import type { LogBoundary, LogIndex } from "../../../src/core/raft/types.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { Group, type Packet } from "./group.ts";

/**
 * n1 is the leader and n3 has received nothing since entry 3. n1's log starts after entry 4, and its latest
 * snapshot ends at entry 6.
 */
function farBehind(): Group {
  const group = new Group({
    size: 3,
    start: { n1: { log: [1, 1] }, n2: { log: [1, 1] }, n3: { log: [1, 1] } },
  });
  group.campaign("n1");
  group.settle();
  group.isolate("n3");
  for (const text of ["a", "b", "c"]) {
    group.propose("n1", text);
    group.settle();
  }
  group.takeSnapshot("n1", 4);
  group.settle();
  group.takeSnapshot("n1", 6);
  group.settle();
  return group;
}

/** n3 is reachable again, and the leader has offered it a snapshot. */
function offered(): Group {
  const group = farBehind();
  group.heal();
  group.tick("n1", 2);
  group.settle();
  expect(group.at("n3").fetch?.last.index).toBe(6);
  return group;
}

/** n3 is still fetching the offered snapshot, and the leader has since taken two newer ones. */
function overtaken(): Group {
  const group = offered();
  for (const text of ["d", "e"]) {
    group.propose("n1", text);
    group.settle();
    group.takeSnapshot("n1", group.commitIndex("n1"));
    group.settle();
  }
  return group;
}

function tickLeader(group: Group, ticks: number): void {
  for (let i = 0; i < ticks; i++) {
    group.tick("n1");
    group.settle();
  }
}

describe("a follower that needs compacted entries", () => {
  it("installs the snapshot and resumes replication after it", () => {
    const group = offered();
    group.propose("n1", "d");
    group.settle();

    group.finishFetch("n3");
    group.settle();
    tickLeader(group, 4);

    expect(group.at("n3").installs.map(({ index }) => index)).toStrictEqual([6]);
    expect(group.at("n3").committed.map(({ index }) => index)).toStrictEqual([1, 2, 3, 7]);
    expect(group.at("n3").entries.map(({ index }) => index)).toStrictEqual([7]);
    expect(group.raft("n1").followers()).toContainEqual(
      expect.objectContaining({ member: "n3", matchIndex: 7 }),
    );
  });

  it("is offered the snapshot repeatedly until the transfer completes", () => {
    const group = offered();
    for (let round = 0; round < 5; round++) {
      group.at("n3").fetch = undefined;
      tickLeader(group, 2);
      expect(group.at("n3").fetch?.last.index).toBe(6);
    }
  });

  it("replies to snapshot offers during the fetch, to show the leader that it is alive", () => {
    const group = offered();
    tickLeader(group, 30);
    expect(group.raft("n1").role).toBe("leader");
    group.isolate("n2");
    tickLeader(group, 30);
    expect(group.raft("n1").role).toBe("leader");
  });

  it("does not acknowledge the snapshot before it is durable", () => {
    const group = offered();
    group.slowDisks.add("n3");
    group.finishFetch("n3");
    group.settle();
    tickLeader(group, 6);
    expect(group.raft("n1").followers()).toContainEqual(
      expect.objectContaining({ member: "n3", matchIndex: 3 }),
    );

    group.slowDisks.delete("n3");
    group.settle();
    tickLeader(group, 4);
    expect(group.raft("n1").followers()).toContainEqual(
      expect.objectContaining({ member: "n3", matchIndex: 6 }),
    );
  });

  it("restarts from its old log until the snapshot is durable, and from the snapshot afterwards (S8)", () => {
    const group = offered();
    group.slowDisks.add("n3");
    group.finishFetch("n3");
    group.drain("n3");
    group.at("n3").restart();
    expect(group.raft("n3").status()).toMatchObject({ boundaryIndex: 0, snapshotIndex: 0, lastIndex: 3 });

    group.slowDisks.delete("n3");
    tickLeader(group, 4);
    group.finishFetch("n3");
    group.settle();
    group.at("n3").restart();
    expect(group.raft("n3").status()).toMatchObject({ boundaryIndex: 6, snapshotIndex: 6, commitIndex: 6 });
  });

  it("discards its whole log if its term at the snapshot's last index differs (S1)", () => {
    const group = new Group({
      size: 3,
      start: {
        n1: { log: [1, 2, 2, 2, 2], term: 3 },
        n2: { log: [1, 2, 2, 2, 2], term: 3 },
        n3: { log: [1, 1, 1, 1, 1, 1, 1, 1], term: 3 },
      },
    });
    group.isolate("n3");
    group.campaign("n1");
    group.settle();
    for (const index of [3, 5]) {
      group.takeSnapshot("n1", index);
      group.settle();
    }
    group.heal();
    tickLeader(group, 2);
    group.finishFetch("n3");
    // No append has arrived that could have replaced the conflicting entries.
    expect(group.raft("n3").status().lastIndex).toBe(5);
    group.settle();
    tickLeader(group, 4);

    expect(group.at("n3").boundary.index).toBe(5);
    expect(group.terms("n3")).toStrictEqual([4]);
  });

  it("merely advances its commit index if its log already contains the snapshot's last entry", () => {
    const group = new Group({
      size: 3,
      start: {
        n1: { log: [1, 1, 1], term: 1 },
        n2: { log: [1, 1, 1], term: 1 },
        n3: { log: [1, 1, 1], term: 1 },
      },
    });
    group.campaign("n1");
    group.settle();
    group.isolate("n3");
    tickLeader(group, 2);
    const last = group.raft("n1").boundaryAt(3);
    group.raft("n3").message("n1", {
      kind: "snapshot-offer",
      term: group.raft("n1").currentTerm,
      last,
      echo: { round: 0, sentTick: 0 },
    });
    group.drain("n3");

    expect(group.at("n3").fetch).toBeUndefined();
    expect(group.at("n3").committed.at(-1)?.index).toBeGreaterThanOrEqual(3);
    expect(group.at("n3").installs).toStrictEqual([]);
  });

  it("abandons its election campaign when it receives a snapshot offer (S11)", () => {
    const group = new Group({
      size: 3,
      start: { n1: { log: [1, 1] }, n2: { log: [1, 1] }, n3: { log: [1, 1] } },
    });
    // Both campaign in the same term. n3 loses and receives nothing from the winner.
    group.cuts.add("n1>n3");
    group.campaign("n1");
    group.campaign("n3");
    group.settle();
    for (const text of ["a", "b", "c"]) {
      group.propose("n1", text);
      group.settle();
    }
    for (const index of [4, 6]) {
      group.takeSnapshot("n1", index);
      group.settle();
    }
    expect(group.raft("n1")).toMatchObject({ role: "leader", currentTerm: 2 });
    expect(group.raft("n3")).toMatchObject({ role: "candidate", currentTerm: 2 });

    group.heal();
    tickLeader(group, 3);
    expect(group.raft("n3")).toMatchObject({ role: "follower", currentTerm: 2 });
    expect(group.at("n3").fetch?.last.index).toBe(6);
  });

  it("ignores a fetched snapshot if it has become the leader in the meantime", () => {
    const group = offered();
    const { fetch } = group.at("n3");
    if (fetch === undefined) throw new Error("expected a pending snapshot fetch");
    group.finishFetch("n3");
    group.settle();
    tickLeader(group, 4);
    group.raft("n1").transferLeadership("n3");
    group.settle();
    expect(group.leader()).toBe("n3");

    group.raft("n3").snapshotFetched(fetch.last, group.configurationOf(fetch.last));
    group.settle();
    expect(group.at("n3").installs.length).toBe(1);
  });
});

describe("while a follower fetches a snapshot", () => {
  /** n1 is down. n2 is the new leader and sends n3 the entries instead of a snapshot. */
  function withNewLeader(): Group {
    const group = farBehind();
    group.heal();
    group.tick("n1", 2);
    group.settle();
    group.isolate("n1");
    for (let i = 0; i < 100 && group.leader() !== "n2"; i++) {
      group.tick("n2");
      group.tick("n3");
      group.settle();
    }
    expect(group.leader()).toBe("n2");
    expect(group.raft("n3").status().lastIndex).toBe(7);
    return group;
  }

  it("the follower keeps its log and skips the install if a new leader sends the entries first", () => {
    const group = withNewLeader();
    expect(group.at("n3").fetch?.last.index).toBe(6);
    group.finishFetch("n3");
    group.settle();
    expect(group.at("n3").installs).toStrictEqual([]);
    expect(group.raft("n3").status()).toMatchObject({ boundaryIndex: 0, lastIndex: 7, durableIndex: 7 });
  });

  it("the follower ignores the snapshot if it has become leader, even with a commit index below the snapshot's index", () => {
    const group = new Group({
      size: 3,
      start: { n1: { log: [1, 1, 1, 1] }, n2: { log: [1, 1, 1, 1] }, n3: { log: [1, 1, 1, 1] } },
    });
    const last = group.raft("n1").boundaryAt(3);
    group.campaign("n3");
    for (let i = 0; i < 20 && group.raft("n3").role !== "leader"; i++) {
      for (const id of ["n1", "n2", "n3"]) group.drain(id);
      for (const id of ["n1", "n2", "n3"]) if (group.at(id).job !== undefined) group.finishWrite(id);
      const packets = group.wire;
      group.wire = [];
      for (const packet of packets) group.deliver(packet);
    }
    expect(group.raft("n3").status()).toMatchObject({ role: "leader", commitIndex: 0 });

    group.raft("n3").snapshotFetched(last, group.raft("n1").configurationAt(3));

    expect(group.raft("n3").status()).toMatchObject({ role: "leader", commitIndex: 0, lastIndex: 5 });
  });

  /**
   * Sends n3 a vote request for the next term, so that n3 must write its vote to disk. Returns the previous
   * term.
   */
  function campaignOfN2(group: Group): number {
    const { currentTerm } = group.raft("n3").status();
    group.raft("n3").message("n2", {
      kind: "vote",
      term: currentTerm + 1,
      lastLogIndex: 9,
      lastLogTerm: currentTerm,
      transfer: true,
      hint: undefined,
    });
    return currentTerm;
  }

  it("a write in flight during the install does not mark the new log durable (L7)", () => {
    const group = offered();
    group.slowDisks.add("n3");
    const currentTerm = campaignOfN2(group);
    group.drain("n3");
    expect(group.at("n3").job?.hardState?.currentTerm).toBe(currentTerm + 1);

    group.finishFetch("n3");
    group.drain("n3");
    group.finishWrite("n3");

    expect(group.raft("n3").status().durableIndex).toBe(0);
    group.drain("n3");
    group.finishWrite("n3");
    expect(group.raft("n3").status().durableIndex).toBe(6);
  });

  it("the follower may take a snapshot of its own before the installed one is durable", () => {
    const group = offered();
    group.slowDisks.add("n3");
    group.raft("n3").message("n1", {
      kind: "heartbeat",
      term: group.raft("n1").currentTerm,
      leaderCommit: 3,
      echo: { round: 0, sentTick: 0 },
    });
    group.drain("n3");
    const currentTerm = campaignOfN2(group);
    group.drain("n3");
    group.finishFetch("n3");
    const leader = group.raft("n1");
    const at7 = { ...leader.boundaryAt(6) };
    const body = {
      index: 7,
      term: currentTerm,
      time: at7.time,
      kind: "noop" as const,
      data: new Uint8Array(0),
    };
    const entry = { ...body, chain: chainOf(at7.chain, body) };
    group.raft("n3").message("n2", {
      kind: "append",
      term: currentTerm + 1,
      prevLogIndex: 6,
      prevLogTerm: at7.term,
      prevLogChain: at7.chain,
      entries: [entry],
      leaderCommit: 7,
      echo: { round: 0, sentTick: 0 },
    });
    group.drain("n3");
    expect(group.at("n3").committed.at(-1)?.index).toBe(7);
    group.takeSnapshot("n3", 7);
    group.finishWrite("n3");
    group.drain("n3");

    expect(group.at("n3").job?.snapshot).toMatchObject({
      isInstalled: true,
      boundary: { index: 6 },
      last: { index: 7 },
    });
  });

  it("the leader offers a snapshot if a heartbeat reply arrives after the next entries were compacted", () => {
    const group = new Group({
      size: 3,
      config: { inflightMessagesMax: 1 },
      start: { n1: { log: [1] }, n2: { log: [1] }, n3: { log: [1] } },
    });
    group.campaign("n1");
    group.settle();
    tickLeader(group, 2);
    // The append to n3 never gets a reply.
    group.cuts.add("n1>n3");
    for (const text of ["a", "b", "c", "d"]) {
      group.propose("n1", text);
      group.settle();
    }
    group.takeSnapshot("n1", 5);
    group.settle();
    const raft = group.raft("n1");
    group.takeSnapshot("n1", 6);
    raft.message("n3", {
      kind: "heartbeat-response",
      term: raft.currentTerm,
      echo: { round: 0, sentTick: 0 },
    });
    group.cuts.clear();
    group.settle();
    tickLeader(group, 4);
    expect(group.at("n3").fetch?.last.index).toBe(6);
  });
});

describe("a delayed append", () => {
  it("for entries that were already compacted is acknowledged with the commit index", () => {
    const group = new Group({ size: 3, start: { n1: { log: [1] }, n2: { log: [1] }, n3: { log: [1] } } });
    group.campaign("n1");
    group.settle();
    group.propose("n1", "a");
    group.drain("n1");
    const isAppend = ({ to, message }: Packet): boolean => to === "n3" && message.kind === "append";
    const late = group.wire.filter(isAppend);
    expect(late.length).toBe(1);
    group.settle();
    for (const text of ["b", "c"]) {
      group.propose("n1", text);
      group.settle();
      tickLeader(group, 2);
    }
    group.takeSnapshot("n3", 3);
    group.takeSnapshot("n3", 4);
    group.settle();
    expect(group.at("n3").boundary.index).toBe(3);
    group.takeSnapshot("n3", 5);
    group.settle();

    for (const packet of late) group.deliver(packet);
    group.drain("n3");

    const [reply] = group.take(({ from }) => from === "n3");
    expect(reply?.message).toMatchObject({
      kind: "append-response",
      result: { kind: "matched", matchIndex: 5 },
    });
  });
});

describe("log compaction", () => {
  it("keeps all entries after the second-newest snapshot (S10)", () => {
    const group = farBehind();
    expect(group.raft("n1").status()).toMatchObject({ boundaryIndex: 4, snapshotIndex: 6 });
    group.at("n1").restart();
    expect(group.raft("n1").status()).toMatchObject({ boundaryIndex: 4, snapshotIndex: 6, commitIndex: 6 });
  });

  it("keeps the entries after a snapshot that a live follower is fetching (S4)", () => {
    const group = overtaken();
    expect(group.raft("n1").status()).toMatchObject({ boundaryIndex: 6, snapshotIndex: 8 });

    group.finishFetch("n3");
    group.settle();
    tickLeader(group, 4);
    expect(group.at("n3").installs.length).toBe(1);
    expect(group.commitIndex("n3")).toBe(8);
  });

  it("offers the newest snapshot to a follower that keeps refetching an older, presumably corrupt snapshot", () => {
    const group = overtaken();
    const again = (): number | undefined => {
      for (const offset of [0, 100, 200]) group.raft("n1").snapshotRequested("n3", 6, offset);
      tickLeader(group, 4);
      return group.at("n3").fetch?.last.index;
    };

    // Two restarts can be explained by a delayed duplicate request or a follower crash.
    expect([again(), again(), again()]).toEqual([6, 6, 6]);
    expect(again()).toBe(8);
  });

  it("offers the newest snapshot to a follower that keeps requesting an older snapshot's first part", () => {
    const group = offered();
    group.propose("n1", "d");
    group.settle();
    group.takeSnapshot("n1", group.commitIndex("n1"));
    group.settle();

    for (let i = 0; i < 3; i++) group.raft("n1").snapshotRequested("n3", 6, 0);
    tickLeader(group, 4);

    expect(group.at("n3").fetch?.last.index).toBe(7);
  });

  it("does not make the leader step down while a follower needed for quorum is fetching a snapshot", () => {
    const group = offered();
    group.isolate("n2");
    group.propose("n1", "d");
    // Runs for longer than three election timeouts. n3 replies but accepts no entries while it fetches.
    const advance = (ticks: number): void => {
      for (let i = 0; i < ticks; i++) {
        group.tick("n1");
        group.tick("n3");
        group.settle();
      }
    };
    advance(80);
    expect(group.raft("n1").status()).toMatchObject({ role: "leader", commitIndex: 6 });

    group.finishFetch("n3");
    advance(4);
    expect(group.commitIndex("n3")).toBe(7);

    group.slowDisks.add("n3");
    group.propose("n1", "e");
    advance(80);
    expect(group.raft("n1").role).not.toBe("leader");
  });

  it("does not make the leader step down while the entries that follow an installed snapshot are in flight", () => {
    const group = offered();
    group.isolate("n2");
    group.propose("n1", "d");
    for (let i = 0; i < 80; i++) {
      group.tick("n1");
      group.tick("n3");
      group.settle();
    }
    group.finishFetch("n3");
    // Appends with entries are dropped. The leader knows only that n3 has the snapshot.
    const step = (): void => {
      for (let i = 0; i < 20; i++) {
        for (const id of ["n1", "n3"]) {
          group.drain(id);
          if (group.at(id).job !== undefined) group.finishWrite(id);
          group.drain(id);
        }
        group.take(({ message }) => message.kind === "append" && message.entries.length > 0);
        for (const packet of group.take(() => true)) group.deliver(packet);
      }
    };
    group.tick("n1", 2);
    step();
    expect(group.at("n3").boundary.index).toBe(6);

    group.tick("n1");
    group.tick("n3");
    step();

    expect(group.raft("n1").role).toBe("leader");
  });

  it("makes the leader step down only when a snapshot fetch needed for quorum stops progressing", () => {
    const group = offered();
    // Only the link between n1 and n2 is broken. n2 has all committed entries and can reach n3, whose leader
    // is n1.
    group.cuts.add("n1>n2").add("n2>n1");
    group.run(4);
    group.propose("n1", "d");
    for (let ticks = 0; ticks < 300; ticks++) {
      group.run(1);
      if (ticks % 100 === 0) group.raft("n1").snapshotRequested("n3", 6, 1_000 + ticks);
    }
    expect(group.leader()).toBe("n1");
    expect(group.raft("n1").currentTerm).toBe(2);
    // Repeated requests for the same part do not count as progress, nor do requests for another snapshot.
    for (let ticks = 0; ticks < 250; ticks++) {
      group.run(1);
      group.raft("n1").snapshotRequested("n3", 6, 1_200);
      group.raft("n1").snapshotRequested("n3", 4, 5_000 + ticks);
    }

    // n1 stepped down. It may have been elected again since.
    expect(group.raft("n1").currentTerm).toBeGreaterThan(2);
  });

  it("does not keep a stalled leader from stepping down if the follower fetching a snapshot has died", () => {
    const group = offered();
    group.isolate("n2");
    group.propose("n1", "d");
    // n2 replies to heartbeats, so n1 has a quorum, but n2 accepts no entries. n3 was fetching and has
    // stopped responding.
    group.heal();
    group.isolate("n3");
    group.slowDisks.add("n2");
    group.run(45);

    expect(group.raft("n1").role).not.toBe("leader");
  });

  it("offers the newest snapshot if the entries that follow the one being fetched cannot be retained", () => {
    const group = offered();
    for (const text of ["d", "e"]) {
      group.propose("n1", text);
      group.settle();
      group.takeSnapshot("n1", group.commitIndex("n1"), false);
      group.settle();
    }
    expect(group.raft("n1").status()).toMatchObject({ boundaryIndex: 7, snapshotIndex: 8 });

    tickLeader(group, 4);
    expect(group.at("n3").fetch?.last.index).toBe(8);
    group.finishFetch("n3");
    group.settle();
    tickLeader(group, 4);
    expect(group.commitIndex("n3")).toBe(8);
  });

  it("does not keep entries for a dead follower, which is later offered the newest snapshot", () => {
    const group = offered();
    group.isolate("n3");
    tickLeader(group, 30);
    for (const text of ["d", "e", "f"]) {
      group.propose("n1", text);
      group.settle();
      group.takeSnapshot("n1", group.commitIndex("n1"));
      group.settle();
    }
    expect(group.raft("n1").status().boundaryIndex).toBe(8);
    group.heal();
    tickLeader(group, 4);
    expect(group.at("n3").fetch?.last.index).toBe(9);
  });

  it("never discards entries before they are durable, regardless of the number of snapshots during one write", () => {
    const group = new Group({
      size: 3,
      start: { n1: { log: [1, 1] }, n2: { log: [1, 1] }, n3: { log: [1, 1] } },
    });
    group.campaign("n1");
    group.settle();
    group.slowDisks.add("n1");
    for (const text of ["a", "b", "c"]) {
      group.propose("n1", text);
      group.settle();
    }
    expect(group.commitIndex("n1")).toBe(6);
    group.takeSnapshot("n1", 4);
    group.takeSnapshot("n1", 5);
    group.takeSnapshot("n1", 6);

    group.slowDisks.clear();
    group.settle();

    expect(group.at("n1").boundary.index).toBe(3);
    expect(group.at("n1").snapshot?.index).toBe(6);
    expect(group.at("n1").entries.map(({ index }) => index)).toStrictEqual([4, 5, 6]);
    group.at("n1").restart();
    group.run(30);
    expect(group.commitIndex("n1")).toBeGreaterThanOrEqual(6);
  });

  it("rejects a snapshot that covers unapplied entries or belongs to a different log", () => {
    const group = farBehind();
    const { raft } = group.at("n1");
    const at = raft.boundaryAt(6);
    expect(() => raft.snapshotTaken({ ...at, index: 7 }, true)).toThrow("only applied entries");
    group.propose("n1", "d");
    group.settle();
    expect(() => raft.snapshotTaken({ ...at, index: 7 }, true)).toThrow("does not match the log");
  });
});

// ---- random schedules -------------------------------------------------------------------------------------

/**
 * Runs a group on a random schedule and checks that all members apply the same entries, comparing them by
 * index and chain hash.
 */
class Chaos {
  readonly #group: Group;
  readonly #random: Prng;
  /** The chain hash of every committed entry. */
  readonly #chains = new Map<LogIndex, number>();
  /**
   * Per member: the last applied index, and the number of entries and snapshot installs checked since the
   * member last started.
   */
  readonly #applied = new Map<string, LogIndex>();
  readonly #handed = new Map<string, number>();
  readonly #installed = new Map<string, number>();
  readonly counts = { committed: 0, compactions: 0, offers: 0, installs: 0, restarts: 0, lostFetches: 0 };

  constructor(seed: number, size: number) {
    this.#group = new Group({ size });
    this.#random = createPrng(seed, "snapshots");
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step++) {
      this.#act();
      for (const id of this.#group.members.keys()) {
        this.#group.drain(id);
        this.#note(id);
      }
    }
    // Once the faults stop, all members must converge on the same log.
    this.#group.heal();
    this.#group.slowDisks.clear();
    for (let i = 0; i < 400; i++) {
      this.#group.run(1);
      for (const [id, member] of this.#group.members) {
        if (member.fetch !== undefined) this.#group.finishFetch(id);
        this.#note(id);
      }
    }
    const commits = [...this.#group.members.keys()].map((id) => this.#group.commitIndex(id));
    expect(new Set(commits).size, commits.join()).toBe(1);
    this.counts.committed = commits[0] ?? 0;
  }

  #act(): void {
    const random = this.#random;
    const ids = [...this.#group.members.keys()];
    const id = random.pick(ids);
    const member = this.#group.at(id);
    switch (random.between(0, 11)) {
      case 0:
      case 1:
        return this.#group.tick(id, random.between(1, 12));
      case 2:
      case 3:
        for (const one of ids) if (this.#group.raft(one).role === "leader") this.#group.propose(one, "x");
        return;
      case 4:
      case 5:
        if (member.job !== undefined) this.#group.finishWrite(id);
        return;
      case 6:
      case 7: {
        // Messages may be reordered, duplicated or dropped.
        const [packet] = this.#group.take(
          (
            (n) => () =>
              n-- === 0
          )(random.between(0, 5)),
        );
        if (packet === undefined) return;
        if (random.chance(0.9)) this.#group.deliver(packet);
        if (random.chance(0.1)) this.#group.wire.push(packet);
        return;
      }
      case 8: {
        const upTo = Math.min(this.#applied.get(id) ?? 0, this.#group.raft(id).status().lastIndex);
        const { boundaryIndex } = this.#group.raft(id).status();
        if (upTo <= boundaryIndex || random.chance(0.5)) return;
        this.counts.compactions++;
        return this.#group.takeSnapshot(id, upTo);
      }
      case 9:
        if (member.fetch === undefined) return;
        if (random.chance(0.5)) {
          this.counts.lostFetches++;
          member.fetch = undefined;
          return;
        }
        return this.#group.finishFetch(id);
      case 10:
        if (!random.chance(0.2)) return;
        this.counts.restarts++;
        this.#applied.set(id, member.snapshot?.index ?? 0);
        this.#handed.set(id, 0);
        this.#installed.set(id, 0);
        return member.restart();
      default:
        switch (random.between(0, 9)) {
          case 0:
            return this.#group.heal();
          case 1:
            return this.#group.isolate(id);
          default:
            for (let i = 0; i < 3; i++) this.#deliverAll();
        }
    }
  }

  #deliverAll(): void {
    const packets = this.#group.wire;
    this.#group.wire = [];
    for (const packet of packets) this.#group.deliver(packet);
    for (const [id, { job }] of this.#group.members) {
      this.#group.drain(id);
      if (job !== undefined && this.#group.at(id).job === job) this.#group.finishWrite(id);
      this.#group.drain(id);
    }
  }

  /**
   * Checks the member's new entries and installed snapshots. They must be contiguous with what the member has
   * already applied, and match those of all other members.
   */
  #note(id: string): void {
    const member = this.#group.at(id);
    const installs = member.installs.slice(this.#installed.get(id) ?? 0);
    this.#installed.set(id, member.installs.length);
    let applied = this.#applied.get(id) ?? 0;
    const entries: readonly LogBoundary[] = member.committed.slice(this.#handed.get(id) ?? 0);
    this.#handed.set(id, member.committed.length);
    const all = [...entries, ...installs].sort((a, b) => a.index - b.index);
    for (const one of all) {
      const isInstall = installs.includes(one);
      if (isInstall) expect(one.index).toBeGreaterThan(applied);
      else expect(one.index, id).toBe(applied + 1);
      if (isInstall) this.counts.installs++;
      applied = one.index;
      const known = this.#chains.get(one.index);
      if (known === undefined) this.#chains.set(one.index, one.chain);
      else expect(one.chain, `entry ${one.index} at ${id}`).toBe(known);
    }
    this.#applied.set(id, applied);
    this.counts.offers += member.trace.filter(({ kind }) => kind === "offer").length;
    member.trace = [];
  }
}

describe("under random compaction, crashes and message faults", () => {
  it("all members apply the same entries and eventually converge", () => {
    const seeds = scaled(100, 10);
    const totals = { committed: 0, compactions: 0, offers: 0, installs: 0, restarts: 0, lostFetches: 0 };
    for (const seed of testSeeds(seeds)) {
      const chaos = new Chaos(seed, seed % 3 === 0 ? 5 : 3);
      try {
        chaos.run(1_500);
      } catch (error) {
        throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, {
          cause: error,
        });
      }
      for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += chaos.counts[name];
    }
    // Guard against a vacuous pass: these events must have occurred.
    expect(totals.compactions).toBeGreaterThan(seeds);
    expect(totals.installs).toBeGreaterThan(seeds / 10);
    expect(totals.lostFetches).toBeGreaterThan(seeds / 10);
    expect(totals.restarts).toBeGreaterThan(seeds);
  });
});
