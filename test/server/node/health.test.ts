/** A node that is running but not making progress reports that, to its own probes and to the other members. */
import { describe, expect, it } from "vitest";
import type { Heartbeat } from "../../../src/core/raft/types.ts";
import { unreadyReasons } from "../../../src/server/frontend/handlers/routes/cluster.ts";
import { optionsFor } from "../frontend/http/harness.ts";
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

const reportsOf = ({ sent }: DriverFixture) =>
  sent
    .splice(0)
    .flatMap(({ to, message }) => (message.kind === "health" ? [`${to} ${message.problems}`] : []));

describe("a follower that receives heartbeats but no entries", () => {
  it("is behind, and its staleness grows", () => {
    const fixture = new DriverFixture(three);
    follow(fixture, 1_000);
    expect(fixture.node.status()).toMatchObject({ problems: [], stalenessMs: 100 });
    expect(reportsOf(fixture)).toEqual([]);

    follow(fixture, 5_000, { uncappedCommit: 3 });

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
    expect(unreadyReasons(optionsFor(fixture.node), false)).toContain(
      "this node has a disk write that does not complete",
    );
  });

  it("is slow after consecutive slow writes and until a fast one, but the node stays ready", () => {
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
