/** Outages of the whole cluster: short ones that every holder must survive, and long ones that work must recover from. */
import { pause } from "../../../support/wait.ts";
import { type Member, startLimitMs } from "../members.ts";
import { combineUndos, type Undo } from "../network.ts";
import type { ScheduledEvent } from "./events.ts";
import { killAll, untilAlert } from "./incidents.ts";
import { survivedMs, ttlMs } from "./ledger.ts";
import type { Site } from "./site.ts";

/** The outage that a holder survives includes the election and the reconnection. */
const recoveryMs = { usual: 1_500, shortOfCpu: 3_000 };

interface Fault {
  readonly recoveryMs: number;
  inject(site: Site): Undo;
}

const faults: Readonly<Record<string, Fault>> = {
  // All nodes and clients then work off their backlogs at once, on the same cores. See README.md.
  "hang-all": { recoveryMs: recoveryMs.shortOfCpu, inject: ({ members }) => hang(members.all) },
  "hang-two": { recoveryMs: recoveryMs.usual, inject: (site) => hang(othersOf(site)) },
  "cut-clients": {
    recoveryMs: recoveryMs.usual,
    inject: ({ members }) =>
      members.network.split(
        ["clients"],
        members.all.map(({ id }) => id),
        "hold",
      ),
  },
};

/** It lasts until the restarted nodes have elected a leader. */
const quorumLost: ScheduledEvent = {
  name: "quorum-lost",
  impact: "losses",
  run: (world, random) =>
    untilAlert(
      world,
      ["HoldfastNobodyServes"],
      () => killAll(othersOf(world.site)),
      random.between(0, 1.5 * ttlMs),
    ).finally(() => world.site.members.leader(startLimitMs)),
};

const shortOutages: readonly ScheduledEvent[] = Object.entries(faults).map(([name, fault]) => ({
  name: `short-${name}`,
  impact: "outages",
  run({ site }, random) {
    const msMax = survivedMs - fault.recoveryMs;
    return pause(random.between(msMax - 2_000, msMax)).then(fault.inject(site));
  },
}));

/** Each ends with its fault, so that the time that the nodes need to recover counts against `resumeMs`. */
export const outages: readonly ScheduledEvent[] = [
  ...shortOutages,
  quorumLost,
  {
    name: "long-hang-two",
    impact: "losses",
    run: ({ site }, random) => pause(random.between(ttlMs, 2 * ttlMs)).then(hang(othersOf(site))),
  },
];

function othersOf({ members, longLived }: Site): readonly Member[] {
  return members.all.filter((member) => member !== longLived);
}

function hang(victims: readonly Member[]): Undo {
  for (const { node } of victims) node.signal("SIGSTOP");
  return combineUndos(victims.map((victim) => () => victim.node.signal("SIGCONT")));
}
