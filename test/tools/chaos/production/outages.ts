/** Outages of the whole cluster: short ones that every holder must survive, and long ones that work must recover from. */
import { pause } from "../../../support/wait.ts";
import { type Member, startLimitMs } from "../members.ts";
import { combineUndos, type Undo } from "../network.ts";
import type { ScheduledEvent } from "./events.ts";
import { killAll, untilAlert } from "./incidents.ts";
import { survivedMs, ttlMs } from "./ledger.ts";
import type { Site } from "./site.ts";

/** The outage that a holder survives includes the election and the reconnection. */
const shortMsMax = survivedMs - 1_500;

const faults: Readonly<Record<string, (site: Site) => Undo>> = {
  "hang-all": ({ members }) => hang(members.all),
  "hang-two": (site) => hang(othersOf(site)),
  "cut-clients": ({ members }) =>
    members.network.split(
      ["clients"],
      members.all.map(({ id }) => id),
      "hold",
    ),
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

const shortOutages: readonly ScheduledEvent[] = Object.entries(faults).map(([name, inject]) => ({
  name: `short-${name}`,
  impact: "outages",
  run: ({ site }, random) => pause(random.between(shortMsMax - 2_000, shortMsMax)).then(inject(site)),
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
