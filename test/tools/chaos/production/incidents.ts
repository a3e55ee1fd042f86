/** The faults of a production run: brief ones from ../faults.ts, and lasting ones that must fire an alert. */
import { rmSync, writeFileSync } from "node:fs";
import type { Prng } from "../../../../src/base/prng.ts";
import { pause } from "../../../support/wait.ts";
import { injectFault } from "../faults.ts";
import type { Member } from "../members.ts";
import { combineUndos, type Undo } from "../network.ts";
import { type FaultKind, faultKinds, planFault } from "../schedule.ts";
import type { ScheduledEvent, World } from "./events.ts";
import { ttlMs } from "./ledger.ts";
import type { Site } from "./site.ts";
import { alertedJob } from "./workload.ts";
import { within } from "./workspace.ts";

const restartingKinds: readonly FaultKind[] = [
  "kill",
  "restart",
  "terminate",
  "wiped",
  "swapped",
  "disk-full",
  "power-cut",
];
/** These need the other profile's clients, or can take a member out for the rest of the run. */
const excludedKinds: readonly FaultKind[] = ["client-pause", "short-terms", "flipped"];

export function briefFault(kind: FaultKind): ScheduledEvent {
  return {
    name: kind,
    impact: "timeouts",
    async run({ site, violations }, random) {
      const { members, abilities, seed } = site;
      const planned = planFault({ seed, nodes: 3, ttlMs }, kind, random.between(0, 1 << 30));
      const victim = await chooseVictim(site, random, { isRestarted: restartingKinds.includes(kind) });
      const injection = await injectFault(
        { ...planned, wantsLeader: false, victims: [members.all.indexOf(victim)], isQuorumSafe: true },
        {
          members,
          abilities,
          taken: new Set(),
          reportViolation: (text) => violations.events.push(text),
          pauseClient: () => Promise.reject(new Error("this profile pauses no client")),
          isStopping: () => false,
        },
      );
      return injection.kind === "installed" ? injection.detail : `${injection.kind}: ${injection.reason}`;
    },
  };
}

export const briefFaults = faultKinds.filter((kind) => !excludedKinds.includes(kind)).map(briefFault);

/** Prefers the leader. */
async function chooseVictim(
  { members, longLived }: Site,
  random: Prng,
  { isRestarted = false } = {},
): Promise<Member> {
  const eligible = members.all.filter((member) => !isRestarted || member !== longLived);
  const [drawn, wantsLeader] = [random.pick(eligible), random.chance(0.7)];
  const leader = await members.currentLeader();
  return wantsLeader && leader !== undefined && eligible.includes(leader) ? leader : drawn;
}

export const crashApplication: ScheduledEvent = {
  name: "crash-application",
  impact: "none",
  async run({ site, replicas }, random) {
    const replica = random.pick(replicas.filter(({ options }) => !options.isLongLived));
    await replica.kill();
    replica.start(site.candidate);
    return replica.name;
  },
};

/** Far longer than any shortened rule takes, even if an outage intervenes. */
const alertLimitMs = 120_000;

/** Keeps a fault for `holdMs`, and until an alert with these label values fires that did not fire before. */
export async function untilAlert(
  { site, violations }: World,
  labels: readonly string[],
  inject: () => Undo | Promise<Undo>,
  holdMs = 0,
): Promise<string> {
  const isFiring = async (): Promise<boolean> =>
    (await site.firingAlerts()).some((alert) => labels.every((label) => alert.includes(label)));
  if (!(await within(alertLimitMs, async () => !(await isFiring()))))
    violations.falseAlerts.push(`${labels.join(" ")} fired before its fault`);
  const undo = await inject();
  try {
    const [hasFired] = await Promise.all([within(alertLimitMs, isFiring), pause(holdMs)]);
    if (!hasFired) violations.missingAlerts.push(`${labels.join(" ")} did not fire`);
    return `${labels.join(" ")} ${hasFired ? "fired" : "did not fire"}`;
  } finally {
    undo();
  }
}

export async function killAll(victims: readonly Member[]): Promise<Undo> {
  await Promise.all(victims.map((victim) => victim.kill()));
  return combineUndos(victims.map((victim) => () => victim.start()));
}

export const lastingNodeFaults: readonly ScheduledEvent[] = [
  {
    name: "member-down",
    impact: "timeouts",
    async run(world, random) {
      const victim = await chooseVictim(world.site, random, { isRestarted: true });
      return untilAlert(world, ["HoldfastMemberUnreachable", victim.id], () => killAll([victim]));
    },
  },
  {
    name: "disk-stalled",
    impact: "timeouts",
    async run(world, random) {
      const { node, diskDelayPath } = await chooseVictim(world.site, random);
      const stall = (): Undo => {
        writeFileSync(diskDelayPath, "Infinity");
        return () => rmSync(diskDelayPath);
      };
      return untilAlert(world, ["HoldfastMemberUnhealthy", node.endpoint], stall, ttlMs);
    },
  },
  {
    name: "inbound-firewall",
    impact: "timeouts",
    async run(world) {
      const { members } = world.site;
      const { id, node } = await members.leader();
      const dialers = ["clients", ...members.all.map((one) => one.id).filter((other) => other !== id)];
      const block = (): Undo => combineUndos(dialers.map((dialer) => members.network.blockDial(dialer, id)));
      return untilAlert(world, ["HoldfastMemberUnhealthy", node.endpoint], block, ttlMs);
    },
  },
];

export const issuerOutage: ScheduledEvent = {
  name: "issuer-outage",
  // The last JWTs that the nodes can verify expire.
  impact: "outages",
  async run(world) {
    const { issuer } = world.site;
    const detail = await untilAlert(world, ["HoldfastIssuerFailing"], () => {
      issuer.isUnreachable = true;
      issuer.rotate();
      return () => (issuer.isUnreachable = false);
    });
    // For the applications, the outage lasts until a node retries: within 10 s, unless all nodes hang.
    const { fetches } = issuer;
    if (!(await within(25_000, () => issuer.fetches > fetches)))
      throw new Error("no node fetched the keys again");
    return detail;
  },
};

export const flood: ScheduledEvent = {
  name: "flood",
  impact: "timeouts",
  run(world) {
    const begin = (): Undo => {
      world.tenant.isFlooding = true;
      return () => (world.tenant.isFlooding = false);
    };
    return untilAlert(world, ["HoldfastRefusesForLimits"], begin, 1.5 * ttlMs);
  },
};

export const jobFaults: readonly ScheduledEvent[] = (
  [
    ["job-failing", "fail", "HoldfastJobFailing"],
    ["job-stopped", "stopped", "HoldfastJobOverdue"],
  ] as const
).map(([name, state, alert]) => ({
  name,
  impact: "none",
  run: (world) =>
    untilAlert(world, [alert, alertedJob], () => {
      world.workload.alertedJobState = state;
      return () => (world.workload.alertedJobState = "succeed");
    }),
}));
