/** A node that is running but not making progress reports that, to its own probes and to the other members. */
import { describe, expect, it, vi } from "vitest";
import { rankFor } from "../../../src/base/member-problems.ts";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import { appendNew, createLog } from "../../../src/core/raft/log.ts";
import type { Entry, Heartbeat } from "../../../src/core/raft/types.ts";
import { unreadyReasons } from "../../../src/server/frontend/handlers/routes/cluster.ts";
import type { SnapshotMaker } from "../../../src/server/node/snapshot-maker.ts";
import { optionsFor } from "../frontend/harness.ts";
import { DriverFixture } from "./harness.ts";

const three = { initialMembers: ["n1@1", "n2@1", "n3@1"] };

/** Lets time pass on a follower whose leader sends heartbeats with these fields. */
function follow(fixture: DriverFixture, ms: number, fields: Partial<Heartbeat> = {}): void {
  for (let passed = 0; passed < ms; passed += 100) {
    const echo = { round: 0, sentTick: 0 };
    fixture.node.message("n2@1", { kind: "heartbeat", term: 1, leaderCommit: 0, echo, ...fields });
    fixture.pass(100);
  }
}

/** Returns a log of no-ops with these terms. */
function noops(terms: readonly number[]): readonly Entry[] {
  const log = createLog(emptyBoundary, []);
  return terms.map((term) => appendNew(log, { term, time: 0, kind: "noop", data: new Uint8Array(0) }));
}

function peerOf(name: string, isOutboundOnly = false, connected = true) {
  return {
    name,
    member: `${name}@1`,
    connected,
    isOutboundOnly,
    lastContactMs: 0,
    knownVersion: 1,
    revision: 0,
  };
}

const reportsOf = ({ sent }: DriverFixture) =>
  sent
    .splice(0)
    .flatMap(({ to, message }) => (message.kind === "health" ? [`${to} ${message.problems}`] : []));

it.each([
  ["the leader is short of CPU time", "n2@1", 0, false],
  ["another member is", "n3@1", 0, true],
  ["the leader's report has expired", "n2@1", 5_000, true],
])("a follower's early suspicion when %s", (_, reporter, laterMs, isSuspected) => {
  const fixture = new DriverFixture(three);
  follow(fixture, 1_000);
  fixture.node.message(reporter, { kind: "health", problems: ["cpu-short"] });
  follow(fixture, 100 + laterMs);

  fixture.pass(600);

  expect(fixture.sent.some(({ message }) => message.kind === "pre-vote")).toBe(isSuspected);
});

describe("a follower that receives heartbeats but no entries", () => {
  it("is behind, and its staleness grows", () => {
    const fixture = new DriverFixture({ ...three, entries: noops([1]) });
    follow(fixture, 1_000, { leaderCommit: 1 });
    expect(fixture.node.status()).toMatchObject({ problems: [], stalenessMs: 100 });
    expect(reportsOf(fixture)).toEqual([]);

    follow(fixture, 5_000, { leaderCommit: 1, uncappedCommit: 4 });

    expect(fixture.node.status()).toMatchObject({
      problems: ["behind"],
      missing: 3,
      quietMs: 100,
      stalenessMs: 5_100,
    });
    expect(new Set(reportsOf(fixture))).toEqual(new Set(["n2@1 behind", "n3@1 behind"]));
  });

  it("has no staleness to report if it has never caught up", () => {
    const fixture = new DriverFixture(three);

    follow(fixture, 1_000, { uncappedCommit: 3 });

    expect(fixture.node.status().stalenessMs).toBeUndefined();
  });
});

it("a follower that is still offered a snapshot that it has is behind until it learns the commit index", () => {
  const fixture = new DriverFixture(three);
  const last = { index: 0, term: 0, time: 0, chain: 0 };
  follow(fixture, 1_000);

  fixture.node.message("n2@1", { kind: "snapshot-offer", term: 1, last, echo: { round: 0, sentTick: 0 } });
  expect(fixture.node.status().problems).toEqual(["behind"]);

  follow(fixture, 100);
  expect(fixture.node.status().problems).toEqual([]);
});

describe("a node's disk", () => {
  it("is stalled while a write is stuck, which makes the node unready", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    fixture.open("s");

    fixture.pass(2_000);
    expect(fixture.node.status().problems).toEqual([]);
    fixture.pass(1_000);

    expect(fixture.node.status().problems).toEqual(["disk-stalled"]);
    expect(unreadyReasons(optionsFor(fixture.node), false)).toMatchInlineSnapshot(`
      [
        "no leader is known",
        "this node has a disk write that does not complete",
      ]
    `);
  });

  it("is slow until its writes have been fast for a while, but the node stays ready", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    for (let i = 0; i < 6; i++) {
      fixture.open(`s${i}`);
      fixture.pass(500);
      fixture.finishWrite();
    }
    expect(fixture.node.status().problems).toEqual(["disk-slow"]);
    expect(unreadyReasons(optionsFor(fixture.node), false)).toEqual([]);

    fixture.open("fast");
    fixture.resumeDisk();
    fixture.pass(6_000);

    expect(fixture.node.status().problems).toEqual([]);
  });
});

it("a node shows the problems that a member reports until the report expires, and ignores unknown ones", () => {
  const fixture = new DriverFixture(three);
  const shown = () => fixture.node.status().members.map(({ problems }) => problems);

  fixture.node.message("n3@1", {
    kind: "health",
    problems: ["disk-slow", "from-a-later-release", "toString"],
  });
  expect(shown()).toEqual([[], [], ["disk-slow"]]);
  follow(fixture, 4_000);

  expect(shown()).toEqual([[], [], []]);
});

it("a follower is current only by a commit index of its leader's term", () => {
  const fixture = new DriverFixture({ ...three, entries: noops([1, 1, 2]) });

  follow(fixture, 500, { term: 2, leaderCommit: 1 });
  expect(fixture.node.status()).toMatchObject({ appliedIndex: 1, stalenessMs: undefined });
  follow(fixture, 100, { term: 2, leaderCommit: 3 });

  expect(fixture.node.status().stalenessMs).toBe(100);
});

it("a restarted follower is not ready on a commit index of an earlier term", () => {
  const entries = [...new DriverFixture().lead().stored.values()];
  const fixture = new DriverFixture({ ...three, entries });

  follow(fixture, 500, { term: 2, leaderCommit: entries.length });

  expect(unreadyReasons(optionsFor(fixture.node), false)).toMatchInlineSnapshot(`
    [
      "this node has not caught up with the leader yet",
    ]
  `);
});

it("a node reports that no peer has dialed it once that persists, and reports its recovery once", () => {
  const fixture = new DriverFixture(three);
  fixture.peers = [peerOf("n2", true), peerOf("n3", false, false)];

  follow(fixture, 2_200);
  expect(reportsOf(fixture)).toEqual([]);
  follow(fixture, 100);
  expect(reportsOf(fixture)).toEqual(["n2@1 undialable", "n3@1 undialable"]);
  fixture.peers = [peerOf("n2", true), peerOf("n3")];
  follow(fixture, 3_000);

  expect(reportsOf(fixture)).toEqual(["n2@1 ", "n3@1 "]);
});

it("a leader reports a log that stays full while its snapshot hangs", () => {
  const snapshotMaker = { make: () => {}, close: async () => undefined };
  const fixture = new DriverFixture({ logBytes: 1_000, snapshotMaker }).lead();
  const problemsAfter = (ms: number, logBytes: number) => {
    fixture.logBytes = logBytes;
    fixture.pass(ms);
    return fixture.node.status().problems;
  };

  expect(problemsAfter(2_000, 1_200)).toEqual([]);
  expect(problemsAfter(500, 1_200)).toEqual(["log-full"]);
  expect(problemsAfter(100, 1_000)).toEqual([]);
});

it("a node reports failing snapshots from the second failure in a row until a success", () => {
  const make = vi.fn<SnapshotMaker["make"]>();
  const fixture = new DriverFixture({ snapshotMaker: { make, close: async () => undefined } }).lead();
  const failure = { kind: "interrupted", why: "out of memory" } as const;

  const problems = [failure, failure, { kind: "made", bytes: 1, stateHash: "" } as const].map((result) => {
    fixture.node.snapshot(() => undefined);
    make.mock.lastCall?.[2](result);
    return fixture.node.status().problems;
  });

  expect(problems).toEqual([[], ["snapshots-failing"], []]);
});

it("members are ranked by the worst problem that they do not share", () => {
  expect(rankFor([])).toBe(0);
  for (const problem of ["disk-slow", "snapshots-failing"] as const)
    expect(rankFor([problem, "memory-low"])).toBeGreaterThan(rankFor(["memory-full"]));
  expect(rankFor(["memory-full"])).toBeGreaterThan(rankFor(["clock-offset"]));
  expect(rankFor(["undialable"])).toBeGreaterThan(rankFor(["issuer-keys", "behind", "disk-slow"]));
  expect(rankFor(["issuer-keys", "disk-slow"])).toBeGreaterThan(rankFor(["issuer-keys"]));
});

it("a certificate problem makes a node unready unless all running members share it", () => {
  const fixture = new DriverFixture(three).winElection();
  const reasons = () => unreadyReasons(optionsFor(fixture.node), false);
  fixture.problems = ["certificate-name", "issuer-keys"];
  expect(reasons()).toHaveLength(1);
  fixture.peers = [peerOf("n2")];
  expect(reasons()).toHaveLength(1);

  fixture.node.message("n2@1", { kind: "health", problems: ["certificate-name"] });

  expect(reasons()).toEqual([]);
});

describe("a serving leader", () => {
  /** Leads for three seconds beside a fit n2, and returns the events about stepping aside. */
  function lead(fixture: DriverFixture): readonly string[] {
    for (let i = 0; i < 60; i++) {
      fixture.pass(50);
      for (const { to, message } of fixture.sent.splice(0))
        if (to === "n2@1" && message.kind === "heartbeat")
          fixture.node.message(to, { kind: "heartbeat-response", term: message.term, echo: message.echo });
        else if (to === "n2@1") fixture.respondAsN2(message);
    }
    return fixture.traced.map(({ kind }) => kind).filter((kind) => kind.startsWith("leader-"));
  }

  it("steps aside for a problem that its host reports", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.problems = ["issuer-keys"];

    expect(lead(fixture)).toEqual(["leader-unfit"]);
  });

  it("also reports leader-slow if the problem is its disk", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.isDiskSlow = true;
    fixture.open("s");
    fixture.settle();

    expect(lead(fixture)).toEqual(["leader-unfit", "leader-slow"]);
  });

  it("steps aside if its memory is full", () => {
    const fixture = new DriverFixture({ ...three, stateBytes: 1_000 }).winElection();
    fixture.open("s");

    expect(lead(fixture)).toEqual(["leader-unfit"]);
    expect(fixture.node.status().problems).toEqual(["memory-full"]);
  });

  it.each([
    ["steps aside for its clock if a majority agrees on the time", true, ["leader-unfit"]],
    ["stays if only one other clock contradicts its own", false, []],
  ])("%s", (_, isThirdUp, events) => {
    const fixture = new DriverFixture(three).winElection();
    fixture.peers = [peerOf("n2"), peerOf("n3", false, isThirdUp)];
    fixture.problems = ["clock-offset"];

    expect(lead(fixture)).toEqual(events);
  });

  it("steps aside if its clock is wrong, and the other member's memory is low", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.peers = [peerOf("n2"), peerOf("n3")];
    fixture.problems = ["clock-offset"];
    fixture.node.message("n2@1", { kind: "health", problems: ["memory-low"] });

    expect(lead(fixture)).toEqual(["leader-unfit"]);
  });

  it("does not step aside for being behind", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.peers = [{ ...peerOf("n2"), revision: 5_000 }];

    expect(lead(fixture)).toEqual([]);
    expect(fixture.node.status()).toMatchObject({ isServing: true, problems: ["behind"] });
  });
});

it("a new leader logs cluster time at doubling intervals, so that a short term loses at most half of it", () => {
  const fixture = new DriverFixture().lead();
  fixture.open("s", 60_000);
  fixture.settle();
  const startMs = fixture.node.staleView().clusterTimeMs;

  for (let passedMs = 500; passedMs <= 20_000; passedMs += 500) {
    fixture.pass(500);
    expect(fixture.node.staleView().clusterTimeMs - startMs).toBeGreaterThanOrEqual(passedMs / 2 - 100);
  }

  expect(fixture.kinds().filter((kind) => kind === "advance-time").length).toBeLessThan(10);
});
