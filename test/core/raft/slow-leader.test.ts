/** A leader transfers leadership if its disk is persistently much slower than a quorum's, and only then. */
import { describe, expect, it } from "vitest";
import { Group } from "./group.ts";

const electionTicks = 15;

/**
 * Writes continuously for `ticks`. Like the real host, a leader proposes only while it is not writing. Returns
 * the tick of each leader change. `writeTicks` is called once per write.
 */
function runWithDisks(group: Group, ticks: number, writeTicks: (id: string) => number): number[] {
  const doneAt = new Map<string, number>();
  const changes: number[] = [];
  let leader = group.leader();
  for (const id of group.members.keys()) group.slowDisks.add(id);
  for (let now = 0; now < ticks; now++) {
    if (leader !== undefined && group.at(leader).job === undefined) group.propose(leader, "x");
    for (let round = 0; round < 4; round++) {
      group.settle();
      for (const [id, { job }] of group.members) {
        if (job === undefined) continue;
        if (!doneAt.has(id)) doneAt.set(id, now + writeTicks(id));
        if ((doneAt.get(id) as number) > now) continue;
        doneAt.delete(id);
        group.finishWrite(id);
      }
    }
    group.run(1);
    if (group.leader() !== leader && group.leader() !== undefined) changes.push(now);
    leader = group.leader() ?? leader;
  }
  return changes;
}

function groupWithLeader(size = 3) {
  const group = new Group({ size, config: { electionTicks } });
  const leader = group.elect();
  group.run(5);
  return { group, leader, follower: [...group.members.keys()].find((id) => id !== leader) as string };
}

describe("a leader with a slow disk", () => {
  it.each([
    [3, 6],
    [3, 40],
    [5, 40],
    [3, Infinity],
  ])("transfers leadership once (%i members, %d ticks per write)", (size, ticks) => {
    const { group, leader } = groupWithLeader(size);

    const changes = runWithDisks(group, 600, (id) => (id === leader ? ticks : 0));

    expect(changes).toHaveLength(1);
    expect(changes[0]).toBeGreaterThanOrEqual(3 * electionTicks - 1);
    expect(changes[0]).toBeLessThan(4 * electionTicks);
    expect(group.at(leader).trace.filter(({ kind }) => kind === "leader-slow")).toHaveLength(1);
  });

  it.each([6, 20, 40])("stays if all disks take %i ticks", (ticks) => {
    const { group } = groupWithLeader();

    expect(runWithDisks(group, 1_000, () => ticks)).toEqual([]);
  });

  it("stays if no quorum is fast without it", () => {
    const { group, leader, follower } = groupWithLeader();

    expect(runWithDisks(group, 1_000, (id) => (id === leader || id === follower ? 30 : 0))).toEqual([]);
  });

  it("stays if its slow writes are isolated", () => {
    const { group, leader } = groupWithLeader();
    let writes = 0;

    expect(runWithDisks(group, 1_000, (id) => (id === leader && writes++ % 2 === 0 ? 40 : 0))).toEqual([]);
  });

  it("stays if it is only three times slower than the others", () => {
    const { group, leader } = groupWithLeader();

    expect(runWithDisks(group, 1_000, (id) => (id === leader ? 30 : 10))).toEqual([]);
  });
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
