/** Tests a leader that has evicted the entries that a follower needs. n2 keeps up, and n3 has an empty log. */
import { describe, expect, it, vi } from "vitest";
import type { Entry } from "../../../src/core/raft/types.ts";
import { LogCache, type LogCacheOptions } from "../../../src/server/node/log-cache.ts";
import { DriverFixture } from "./harness.ts";

function leaderWithLaggingFollower(): DriverFixture {
  const fixture = new DriverFixture({
    initialMembers: ["n1@1", "n2@1", "n3@1"],
    logCacheBytes: 1,
    snapshotMaker: {
      make: (_job, _entries, done) => queueMicrotask(() => done({ kind: "made", bytes: 1, stateHash: "" })),
      close: async () => undefined,
    },
  }).winElection();
  for (let i = 0; i < 10; i++) {
    fixture.open(`s${i}`);
    fixture.commit();
  }
  respondAsN3(fixture);
  return fixture;
}

function respondAsN3({ node }: DriverFixture): void {
  const result = { kind: "matched", matchIndex: 0 } as const;
  node.message("n3@1", { kind: "append-response", term: node.term, result, echo: { round: 0, sentTick: 0 } });
}

function sentToN3(fixture: DriverFixture): readonly Entry[] {
  return fixture.sent.flatMap(({ to, message }) =>
    to === "n3@1" && message.kind === "append" ? message.entries : [],
  );
}

describe("a leader with evicted entries", () => {
  it("reads them once, keeps committing meanwhile, and then sends them", () => {
    const fixture = leaderWithLaggingFollower();
    const opened = fixture.open("late");
    fixture.commit();
    expect(opened.reply?.kind).toBe("applied");
    expect(fixture.reads).toMatchObject([{ from: 1 }]);
    const to = fixture.reads[0]?.to;

    fixture.finishRead();

    expect(to).toBeGreaterThan(9);
    expect(sentToN3(fixture)).toEqual([...fixture.stored.values()].slice(0, to));
  });

  it("does not send them after it was deposed during the read", () => {
    const fixture = leaderWithLaggingFollower();
    fixture.settle();
    fixture.depose();

    fixture.finishRead();

    expect([sentToN3(fixture), fixture.failure]).toEqual([[], undefined]);
  });

  it.each<[string, (stored: Map<number, Entry>) => void, string]>([
    ["all are missing", (stored) => stored.clear(), "stored entry 1 is missing"],
    ["one is missing", (stored) => stored.delete(4), "stored entry 4 is missing"],
    ["one is stale", (stored) => stored.set(5, { ...(stored.get(5) as Entry), chain: 1 }), "stored entry 5"],
  ])("stops without sending any if %s", (_, damage, message) => {
    const fixture = leaderWithLaggingFollower();
    fixture.settle();
    damage(fixture.stored);

    fixture.finishRead();

    expect(fixture.failure?.message).toContain(message);
    expect(sentToN3(fixture)).toEqual([]);
  });

  it("does not mistake entries that were compacted during the read for lost ones", async () => {
    const fixture = leaderWithLaggingFollower();
    // Each snapshot compacts the log up to the previous one.
    for (const session of ["first", "second"]) {
      fixture.open(session);
      fixture.commit();
      await new Promise((resolve) => fixture.node.snapshot(resolve));
      fixture.commit();
    }
    fixture.stored.clear();

    fixture.finishRead();

    expect([sentToN3(fixture), fixture.failure]).toEqual([[], undefined]);
  });

  it("stops if the read fails", () => {
    const fixture = leaderWithLaggingFollower();
    fixture.settle();

    fixture.finishRead(new Error("EIO"));

    expect(fixture.failure?.message).toBe("EIO");
  });
});

it("the log cache does not read entries that are already compacted", () => {
  const [read, take] = [vi.fn(), vi.fn()];
  const options = { raft: { boundaryIndex: 5, evictedIndex: 9 }, storage: { read } };

  new LogCache(options as unknown as LogCacheOptions).entries(5, 9, 1_000, take);

  expect([read.mock.calls, take.mock.calls]).toEqual([[], [[undefined]]]);
});
