/** Events in which the nodes are short of CPU time, disk speed or memory. None may cost a lock. */
import { rmSync, writeFileSync } from "node:fs";
import { pause } from "../../../support/wait.ts";
import { type Member, sharedDiskDelayPath } from "../members.ts";
import type { ScheduledEvent } from "./events.ts";
import { briefFault, killAll, untilAlert } from "./incidents.ts";
import { ttlMs } from "./ledger.ts";
import { memoryLimitMiB, memoryOptions } from "./releases.ts";
import { checkReady, restartWith } from "./routine.ts";
import type { Site } from "./site.ts";
import { leak } from "./tenant.ts";

export const throttledFailover: ScheduledEvent = {
  name: "throttled-failover",
  impact: "timeouts",
  async run({ site }) {
    await otherLeader(site);
    const unthrottle = site.quotas?.throttle();
    try {
      await pause(3_000);
      const leader = await otherLeader(site);
      await pause(ttlMs).then(await killAll([leader]));
      return leader.id;
    } finally {
      unthrottle?.();
    }
  },
};

/** Returns the leader, after moving the leadership away from the member that must not be killed. */
async function otherLeader({ members, longLived, admin }: Site): Promise<Member> {
  if ((await members.leader()) === longLived) await admin("cluster", "transfer-leadership");
  const leader = await members.leader();
  if (leader === longLived) throw new Error(`${leader.id} still leads after a leadership transfer`);
  return leader;
}

export const slowDisks: ScheduledEvent = {
  name: "slow-disks",
  impact: "none",
  async run({ site }, random) {
    const [path, delayMs] = [sharedDiskDelayPath(site.members.directory), random.between(10, 50)];
    writeFileSync(path, String(delayMs));
    await pause(random.between(ttlMs, 2 * ttlMs));
    rmSync(path);
    return `${delayMs} ms per write`;
  },
};

/** One access token takes all the memory that it can get. A node fails before the operator applies the manual's remedy. */
export const memoryFull: ScheduledEvent = {
  name: "memory-full",
  impact: "timeouts",
  async run(world, random) {
    const { site } = world;
    let claims = 0;
    try {
      await untilAlert(world, ["HoldfastMemoryFills"], async () => {
        claims = await leak(site);
        return () => {};
      });
      await briefFault("kill").run(world, random);
      await checkReady(site);
      return `${claims} leaked locks`;
    } finally {
      await endLeak(site);
    }
  },
};

/** The leader has four times the memory of the others, and must stop a leak at what they can store. */
export const unequalMembers: ScheduledEvent = {
  name: "unequal-members",
  impact: "timeouts",
  async run({ site }, random) {
    const { members, longLived, candidate, admin } = site;
    const large = random.pick(members.all.filter((member) => member !== longLived));
    try {
      await restartWith(site, large, { ...candidate.server, ...memoryOptions(4 * memoryLimitMiB) });
      if ((await members.leader()) !== large) await admin("cluster", "transfer-leadership", "--to", large.id);
      return `${large.id}, ${await leak(site).finally(() => endLeak(site))} leaked locks`;
    } finally {
      await restartWith(site, large, candidate.server);
    }
  },
};

function endLeak({ admin }: Site): Promise<string> {
  return admin("session", "kill", "--of-token", "leaker", "--reason", "leak", "--holder-is-gone");
}
