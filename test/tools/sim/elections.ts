/**
 * Runs one failover of real Raft cores on a network so slow that campaigns collide, to test the tie-break
 * (`src/core/raft/election.ts`). Members may be unfit, have stale logs, or be in a joint configuration. One-way
 * partitions never heal, but they spare one member that can win.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { Group } from "../../core/raft/group.ts";
import { Violation } from "./recorder.ts";
import { createScheduler } from "./scheduler.ts";

const tickMs = 50;
const electionMsMax = 60_000;
const oldLeader = "n1";

interface Failover {
  readonly survivors: readonly string[];
  readonly isJoint: boolean;
  readonly stale: readonly string[];
  /** For each survivor, the members that it takes for unfit. */
  readonly unfit: readonly (readonly string[])[];
  /** The links that drop all messages, each written as `a>b`. */
  readonly cuts: readonly string[];
  /**
   * A rival that receives nothing, and whose clock is so fast that it meets every other campaign. At normal
   * speed, randomized timeouts would hide a member that always yields.
   */
  readonly deaf: string | undefined;
}

export function runElection(random: Prng, log?: (text: string) => void): void {
  const isSimple = random.chance(0.3);
  const failover = isSimple ? planSimple(random) : planPartitioned(random);
  log?.(JSON.stringify(failover));
  const group = prepare(failover, random);
  for (const id of failover.survivors)
    if (isSimple || random.chance(0.5)) group.raft(id).leaderLost(oldLeader);

  const leader = elect(group, failover, random, log);

  if (leader === undefined)
    throw new Violation("election-ends", `no leader after ${electionMsMax} ms: ${JSON.stringify(failover)}`);
  if (isSimple && group.raft(leader).currentTerm > 2)
    throw new Violation("one-election", `two connected members split the vote: ${JSON.stringify(failover)}`);
}

/** Two connected survivors that agree on their fitness, for whom one election must be enough. */
function planSimple(random: Prng): Failover {
  const [unfit, stale] = [random.pick([[], ["n2"], ["n3"]]), random.pick([[], [], ["n2"], ["n3"]])];
  return { survivors: ["n2", "n3"], isJoint: false, stale, unfit: [unfit, unfit], cuts: [], deaf: undefined };
}

/** The spared member reaches a quorum of both the five members and the three that remain after the change. */
function planPartitioned(random: Prng): Failover {
  const survivors = ["n2", "n3", "n4", "n5"];
  const spared = random.pick(["n3", "n4", "n5"]);
  const others = survivors.filter((id) => id !== spared);
  const deaf = random.chance(0.5) ? random.pick(others) : undefined;
  const isCut = (from: string, to: string): boolean =>
    from !== to && (to === deaf || (from !== spared && to !== spared && random.chance(0.4)));
  return {
    survivors,
    isJoint: random.chance(0.5),
    stale: others.filter(() => random.chance(0.25)),
    unfit: survivors.map(() => survivors.filter(() => random.chance(0.25))),
    cuts: survivors.flatMap((from) => survivors.filter((to) => isCut(from, to)).map((to) => `${from}>${to}`)),
    deaf,
  };
}

/** Returns a group whose leader of term 1 has just failed, with its last entry uncommitted. */
function prepare({ survivors, isJoint, stale, unfit, cuts }: Failover, random: Prng): Group {
  const group = new Group({ size: survivors.length + 1, config: { electionTicks: 15 } });
  group.campaign(oldLeader);
  group.run(random.between(16, 30));
  for (const id of survivors) group.cuts.add(`${id}>${oldLeader}`);
  for (const id of stale) group.cuts.add(`${oldLeader}>${id}`);
  if (isJoint) group.raft(oldLeader).changeMembers(["n3", "n4", "n5"], 0);
  else group.propose(oldLeader, "last");
  group.settle();
  for (const cut of cuts) group.cuts.add(cut);
  for (const [i, id] of survivors.entries())
    group.raft(id).setRanks(new Map(unfit[i]?.map((one) => [one, 1])));
  return group;
}

/** Returns the next leader, or undefined if none is elected in time. */
function elect(
  group: Group,
  { survivors, deaf }: Failover,
  random: Prng,
  log?: (text: string) => void,
): string | undefined {
  const scheduler = createScheduler(() => undefined);
  const lastArrivalMs = new Map<string, number>();
  const work = (id: string): void => {
    group.work([id]);
    for (const event of group.at(id).trace.splice(0))
      log?.(`${scheduler.now} ${id} ${JSON.stringify(event)}`);
    for (const packet of group.take(() => true)) {
      const link = `${id}>${packet.to}`;
      if (group.cuts.has(link)) continue;
      // Each link delivers in order, as TCP does.
      const atMs = Math.max(lastArrivalMs.get(link) ?? 0, scheduler.now + random.between(60, 150));
      lastArrivalMs.set(link, atMs);
      scheduler.at(atMs, () => {
        group.deliver(packet);
        work(packet.to);
      });
    }
  };
  const tick = (id: string): void => {
    group.tick(id, id === deaf ? 15 : 1);
    work(id);
    scheduler.after(tickMs, () => tick(id));
  };
  for (const id of survivors) scheduler.after(random.between(0, tickMs), () => tick(id));
  const findLeader = (): string | undefined => survivors.find((id) => group.raft(id).role === "leader");
  scheduler.runUntil(electionMsMax, () => findLeader() !== undefined);
  return findLeader();
}
