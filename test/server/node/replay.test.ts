/** Tests a restarted node, which has only the headers of its log in memory. */
import { describe, expect, it } from "vitest";
import { chainOf } from "../../../src/core/raft/chain.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import { DriverFixture } from "./harness.ts";

const initialMembers = ["n1@1", "n2@1", "n3@1"];
const echo = { round: 0, sentTick: 0 };
const writer = new DriverFixture({ queuedProposals: 2_000 }).lead();
for (let i = 0; i < 1_200; i++) writer.open(`s${i}`);
writer.settle();
const entries = [...writer.stored.values()];

const restart = () => new DriverFixture({ initialMembers, entries, isStreamed: true });
const appliedBy = ({ applied }: DriverFixture) => applied.map(({ entry }) => entry);

/** A leader of term 9 appends and commits an entry after `prevLogIndex`. */
function appendAfter(fixture: DriverFixture, prevLogIndex: number): Entry {
  const { term: prevLogTerm, chain: prevLogChain, time } = entries[prevLogIndex - 1] as Entry;
  const fields = { index: prevLogIndex + 1, term: 9, time, kind: "noop", data: new Uint8Array(0) } as const;
  const entry = { ...fields, chain: chainOf(prevLogChain, fields) };
  const previous = { prevLogIndex, prevLogTerm, prevLogChain };
  fixture.node.message("n2@1", {
    kind: "append",
    term: 9,
    ...previous,
    entries: [entry],
    leaderCommit: entry.index,
    echo,
  });
  fixture.settle();
  return entry;
}

describe("a restarted node", () => {
  it("replays only committed entries, with one read at a time, before any new entry", () => {
    const fixture = restart();
    fixture.pass(100);
    expect(fixture.reads).toEqual([]);
    fixture.node.message("n2@1", { kind: "heartbeat", term: 9, leaderCommit: 700, echo });
    fixture.settle();
    const next = appendAfter(fixture, entries.length);
    expect(fixture.reads).toMatchObject([{ from: 1, to: 700 }]);

    fixture.finishRead();
    expect(appliedBy(fixture)).toEqual(entries.slice(0, 700));
    fixture.finishRead();

    expect(appliedBy(fixture)).toEqual([...entries, next]);
  });

  it("survives the truncation of entries that it was reading for a follower", () => {
    const fixture = restart();
    while (fixture.node.status().role !== "leader") {
      for (const { to, message } of fixture.sent.splice(0)) if (to === "n2@1") fixture.respondAsN2(message);
      fixture.pass(50);
    }
    const result = { kind: "mismatch", prevLogIndex: entries.length, hintIndex: 0, hintTerm: 0 } as const;
    fixture.node.message("n3@1", { kind: "append-response", term: fixture.node.term, result, echo });
    fixture.settle();
    expect(fixture.reads).toMatchObject([{ from: 1, to: entries.length }]);

    const next = appendAfter(fixture, 300);
    while (fixture.reads.length > 0) fixture.finishRead();

    expect(fixture.failure).toBeUndefined();
    expect(appliedBy(fixture)).toEqual([...entries.slice(0, 300), next]);
  });
});
