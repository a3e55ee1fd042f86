/** A node applies entries in time slices, so that expensive commands cannot starve ticks and messages. */
import { describe, expect, it } from "vitest";
import type { Entry } from "../../../src/core/raft/types.ts";
import { DriverFixture, tickMs } from "./harness.ts";

const initialMembers = ["n1@1", "n2@1", "n3@1"];
const echo = { round: 0, sentTick: 0 };
/** The third such entry uses up a slice of half a tick. */
const expensiveMs = tickMs / 5;

function proposeReleases(leader: DriverFixture, count: number): void {
  for (let i = 0; i < count; i++) leader.release("s", `c${i}`);
}

/** Returns a log that ends with this many routine commands. */
function logOf(count: number): readonly Entry[] {
  const leader = new DriverFixture().lead();
  proposeReleases(leader, count);
  leader.settle();
  return leader.applied.map(({ entry }) => entry);
}

function commit(follower: DriverFixture, entries: readonly Entry[]): void {
  const start = { prevLogIndex: 0, prevLogTerm: 0, prevLogChain: 0, echo };
  follower.node.message("n2@1", { kind: "append", term: 9, ...start, entries, leaderCommit: entries.length });
  follower.settle();
}

/** Runs `act`, and returns how many entries were applied from the start of one deferred turn to the next. */
function countPerTurn(fixture: DriverFixture, act: () => void): readonly number[] {
  const counts: number[] = [];
  let before = fixture.applied.length;
  const record = (): void => {
    if (fixture.applied.length > before) counts.push(fixture.applied.length - before);
    before = fixture.applied.length;
  };
  fixture.beforeEachTurn = record;
  act();
  fixture.settle();
  record();
  return counts;
}

describe("a leader", () => {
  it.each([
    ["cheap entries in one turn", 0.001, [2_000]],
    ["expensive entries a few at a time", expensiveMs, [3, 3, 3, 1]],
    ["entries that each exceed the slice one at a time", 10 * tickMs, [1, 1, 1]],
  ])("applies %s", (_, costMs, expected) => {
    const leader = new DriverFixture({ queuedProposals: 2_000 }).lead();
    leader.entryCostMs = costMs;
    const total = expected.reduce((sum, count) => sum + count);

    expect(countPerTurn(leader, () => proposeReleases(leader, total))).toEqual(expected);
  });

  it.each([
    ["only while entries are left over", expensiveMs, true],
    ["never if a slice suffices", 0.001, false],
  ])("reports an apply backlog %s", (_, costMs, expected) => {
    const leader = new DriverFixture().lead();
    leader.entryCostMs = costMs;
    let hadBacklog = false;
    leader.beforeEachTurn = () => (hadBacklog ||= leader.node.hasApplyBacklog);

    proposeReleases(leader, 10);
    leader.settle();

    expect([hadBacklog, leader.node.hasApplyBacklog]).toEqual([expected, false]);
  });

  it("shares one slice among all inputs between two turns", () => {
    const leader = new DriverFixture().lead();
    leader.entryCostMs = expensiveMs;
    leader.isDiskSlow = true;
    proposeReleases(leader, 10);
    leader.settle();
    proposeReleases(leader, 10);
    const before = leader.applied.length;

    leader.finishWrite();
    leader.finishWrite();
    leader.node.tick();

    expect(leader.applied.length - before).toBe(3);
    leader.resumeDisk();
    expect(leader.applied.length - before).toBe(20);
  });
});

describe("a follower", () => {
  it("applies expensive entries a few at a time", () => {
    const log = logOf(10);
    const follower = new DriverFixture({ initialMembers });
    commit(follower, log.slice(0, -10));
    follower.entryCostMs = expensiveMs;

    expect(countPerTurn(follower, () => commit(follower, log))).toEqual([3, 3, 3, 1]);
  });

  it.each([
    ["a request", (follower: DriverFixture) => follower.node.applyDeferred()],
    ["a tick", (follower: DriverFixture) => follower.node.tick()],
  ])("applies one slice of its deferred entries for %s, and does not defer the rest again", (_, act) => {
    const log = logOf(10);
    const follower = new DriverFixture({ initialMembers, deferredEntries: 64 });
    commit(follower, log.slice(0, -10));
    commit(follower, log);
    follower.entryCostMs = expensiveMs;

    expect(countPerTurn(follower, () => act(follower))).toEqual([3, 3, 3, 1]);
  });

  it("replays its stored log in shorter slices", () => {
    const entries = logOf(10 - logOf(0).length);
    const follower = new DriverFixture({ initialMembers, entries, isStreamed: true });
    follower.node.message("n2@1", { kind: "heartbeat", term: 9, leaderCommit: entries.length, echo });
    follower.settle();
    follower.entryCostMs = expensiveMs / 10;

    expect(countPerTurn(follower, () => follower.finishRead())).toEqual([3, 3, 3, 1]);
  });
});

it("a follower reports no apply backlog, because the requests that it proxies do not wait for its state", () => {
  const follower = new DriverFixture({ initialMembers });
  follower.entryCostMs = expensiveMs;
  const reports = new Set<boolean>();
  follower.beforeEachTurn = () => reports.add(follower.node.hasApplyBacklog);

  commit(follower, logOf(10));

  expect([...reports]).toEqual([false]);
  expect(follower.applied.length).toBeGreaterThanOrEqual(10);
});
