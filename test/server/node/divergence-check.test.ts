/**
 * Tests divergence detection: which members detect a divergence, and which must stop. Members diverge when
 * they apply the same entries but reach different states.
 */
import { describe, expect, it } from "vitest";
import type { TallyMessage } from "../../../src/core/codec/message.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { createConfiguration, jointOf } from "../../../src/core/raft/configuration.ts";
import {
  DivergenceCheck,
  spanEntries,
  wholeStateEntries,
} from "../../../src/server/node/divergence-check.ts";
import { DriverFixture } from "./harness.ts";

const three = createConfiguration(["n1", "n2", "n3"]);

/** Applies no-op entries `from` through `to` and returns the last tally produced. */
function applied(check: DivergenceCheck, from: number, to: number, fence = 0): TallyMessage | undefined {
  const state = { ...createLockState(), fence };
  let last: TallyMessage | undefined;
  for (let index = from; index <= to; index++)
    last = check.recordApplied(index, { kind: "done" }, [], state) ?? last;
  return last;
}

const differing = (tally: TallyMessage | undefined, by = 1): TallyMessage => ({
  kind: "tally",
  index: tally?.index ?? spanEntries,
  hash: (tally?.hash ?? 0) + by,
});

describe("the divergence check", () => {
  it("gives equal hashes for equal states, and different ones if a single fencing token differs", () => {
    const [a, b, c] = [new DivergenceCheck("n1"), new DivergenceCheck("n2"), new DivergenceCheck("n3")];

    const tallies = [a, b].map((one) => applied(one, 1, spanEntries));

    expect(tallies[0]).toEqual(tallies[1]);
    expect(tallies[0]?.index).toBe(spanEntries);
    expect(applied(c, 1, spanEntries, 1)?.hash).not.toBe(tallies[0]?.hash);
  });

  it("finds a fault that has not affected any result, once all members hash the whole state", () => {
    const hashOf = (version: number, termStart: number, last: number) => {
      const [check, state] = [new DivergenceCheck("n1"), { ...createLockState(), version, termStart }];
      check.recordApplied(last - spanEntries + 1, { kind: "done" }, [], state);
      return check.recordApplied(last, { kind: "done" }, [], state)?.hash;
    };

    expect(hashOf(11, 0, wholeStateEntries)).not.toBe(hashOf(11, 1, wholeStateEntries));
    expect(hashOf(11, 0, spanEntries)).toBe(hashOf(11, 1, spanEntries));
    expect(hashOf(10, 0, wholeStateEntries)).toBe(hashOf(10, 1, wholeStateEntries));
  });

  it("skips a range of entries during which the node started or installed a snapshot", () => {
    const started = new DivergenceCheck("n1");
    const installed = new DivergenceCheck("n1");
    applied(installed, 1, 10);
    installed.recordInstalled();

    expect(applied(started, 2, spanEntries)).toBeUndefined();
    expect(applied(installed, 20, spanEntries)).toBeUndefined();
    expect(applied(installed, spanEntries + 1, 2 * spanEntries)?.index).toBe(2 * spanEntries);
  });

  it("marks this node as diverged if a quorum disagrees, regardless of the order in which hashes arrive", () => {
    for (const isFirst of [true, false]) {
      const check = new DivergenceCheck("n1");
      const right = differing(applied(new DivergenceCheck("n2"), 1, spanEntries));
      if (isFirst) applied(check, 1, spanEntries);
      for (const member of ["n2", "n3"]) check.recordReported(member, right);
      if (!isFirst) applied(check, 1, spanEntries);

      const judgement = check.compare(spanEntries, three);

      expect(judgement).toEqual({
        kind: "disagreement",
        index: spanEntries,
        members: expect.arrayContaining(["n2", "n3"]),
        hasDiverged: true,
      });
    }
  });

  it("does not mark this node as diverged unless a quorum agrees on one different hash", () => {
    const check = new DivergenceCheck("n1");
    const own = applied(check, 1, spanEntries);

    check.recordReported("n2", differing(own));
    expect(check.compare(spanEntries, three)).toMatchObject({ members: ["n2"], hasDiverged: false });

    check.recordReported("n3", differing(own, 2));
    expect(check.compare(spanEntries, three)).toMatchObject({ members: ["n2", "n3"], hasDiverged: false });
  });

  it("does not mark this node as diverged if a quorum agrees with it", () => {
    const check = new DivergenceCheck("n1");
    const own = applied(check, 1, spanEntries);
    check.recordReported("n2", differing(own));
    check.recordReported("n3", differing(own, 0));

    expect(check.compare(spanEntries, three)).toMatchObject({ members: ["n2"], hasDiverged: false });
  });

  it("requires a quorum of both configurations during a membership change", () => {
    const joint = jointOf(createConfiguration(["n1", "n2", "n3"]), ["n1", "n4", "n5"]);
    const check = new DivergenceCheck("n1");
    const wrong = differing(applied(check, 1, spanEntries));
    for (const member of ["n2", "n3", "n4"]) check.recordReported(member, wrong);
    expect(check.compare(spanEntries, joint)).toMatchObject({ hasDiverged: false });

    check.recordReported("n5", wrong);

    expect(check.compare(spanEntries, joint)).toMatchObject({ hasDiverged: true });
  });

  it("resumes for a lagging member after it catches up, and ignores removed members", () => {
    const check = new DivergenceCheck("n1");
    for (let span = 1; span <= 20; span++)
      check.recordReported("n2", { kind: "tally", index: span * spanEntries, hash: 1 });
    applied(check, 1, spanEntries);
    expect(check.compare(spanEntries, three)).toBeUndefined();

    applied(check, 19 * spanEntries + 1, 20 * spanEntries);
    expect(check.compare(20 * spanEntries, three)).toMatchObject({ members: ["n2"] });

    check.keepOnly((member) => member !== "n2");
    expect(check.compare(20 * spanEntries, three)).toBeUndefined();
  });
});

describe("a leader", () => {
  const initialMembers = ["n1@1", "n2@1", "n3@1"];

  /** Returns a serving leader that has applied all but the last entry of the first span. */
  function leaderBeforeSpanEnd(): DriverFixture {
    const fixture = new DriverFixture({ initialMembers, queuedProposals: 1_000 }).winElection();
    while (fixture.node.status().appliedIndex < spanEntries - 1) {
      fixture.open(`s${fixture.node.status().appliedIndex}`);
      fixture.commit();
    }
    return fixture;
  }

  it("sends its state hash for each range of entries to all peers", () => {
    const fixture = leaderBeforeSpanEnd();
    fixture.open("last");
    fixture.settle();
    const sent: unknown[] = [];
    for (let i = 0; i < 5; i++) {
      for (const { to, message } of fixture.sent.splice(0)) {
        if (message.kind === "tally") sent.push([to, message.index]);
        if (to === "n2@1") fixture.respondAsN2(message);
      }
      fixture.settle();
    }

    expect(sent).toEqual([
      ["n2@1", spanEntries],
      ["n3@1", spanEntries],
    ]);
  });

  it("that diverges from a quorum stops without responding to pending requests", () => {
    const fixture = leaderBeforeSpanEnd();
    const tally = { kind: "tally", index: spanEntries, hash: 1 } as const;
    fixture.node.message("n2@1", tally);
    fixture.node.message("n3@1", tally);
    expect(fixture.divergedAt).toBeUndefined();

    const last = fixture.open("last");
    let isRead = false;
    fixture.node.read(() => {
      isRead = true;
    });
    fixture.commit();

    expect(fixture.divergedAt).toBe(spanEntries);
    expect(last.reply).toBeUndefined();
    expect(isRead).toBe(false);
    expect(fixture.traced.at(-1)).toMatchObject({ kind: "disagreement", hasDiverged: true });
  });

  it("ignores hashes from non-members and keeps running if only one member disagrees", () => {
    const fixture = leaderBeforeSpanEnd();
    const tally = { kind: "tally", index: spanEntries, hash: 1 } as const;
    for (const sender of ["n8@1", "n9@1", "n2@1"]) fixture.node.message(sender, tally);

    const last = fixture.open("last");
    fixture.commit();

    expect(fixture.divergedAt).toBeUndefined();
    expect(last.reply).toMatchObject({ kind: "applied" });
    expect(fixture.traced.at(-1)).toMatchObject({
      kind: "disagreement",
      members: ["n2@1"],
      hasDiverged: false,
    });
  });
});
