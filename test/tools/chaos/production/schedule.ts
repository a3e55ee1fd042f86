/**
 * Plays the events. The lanes run concurrently, each repeating its events in a seeded order. All events that take
 * a member out share one lane, so only an outage ever affects two members. The events with temporary replicas are in that
 * lane too, so that their load does not add up.
 */
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import { pause, until } from "../../../support/wait.ts";
import { shuffled } from "../schedule.ts";
import { brokenPolls, hotLock, overload } from "./busy-leader.ts";
import type { ScheduledEvent, World } from "./events.ts";
import { fleetStart, hungBackend } from "./fleets.ts";
import * as incidents from "./incidents.ts";
import { isOutage, resumeMs } from "./ledger.ts";
import type { LedgerFile } from "./ledger-file.ts";
import { outages } from "./outages.ts";
import { alertsSettleMs } from "./prometheus.ts";
import * as routine from "./routine.ts";
import * as shortages from "./shortages.ts";
import { frozenRun, stalledLogReader } from "./stalled-runs.ts";

const lanes: readonly { readonly events: readonly ScheduledEvent[]; readonly pauseMs: number }[] = [
  {
    events: [
      ...incidents.briefFaults,
      ...incidents.lastingNodeFaults,
      routine.replaceMember,
      incidents.flood,
      overload,
      hotLock,
      brokenPolls,
      shortages.throttledFailover,
      shortages.memoryFull,
      shortages.unequalMembers,
    ]
      .map(thenReady)
      .concat(outages, fleetStart, hungBackend, frozenRun, stalledLogReader),
    pauseMs: 4_000,
  },
  {
    events: [routine.deploy, routine.deploy, routine.restartBridge, incidents.crashApplication],
    pauseMs: 20_000,
  },
  {
    events: [
      routine.backUp,
      routine.renewCertificates,
      routine.rotateCa,
      routine.reloadNginx,
      shortages.slowDisks,
    ],
    pauseMs: 12_000,
  },
  {
    events: [
      routine.rotateIssuerKey,
      routine.rotateIssuerKey,
      incidents.issuerOutage,
      ...incidents.jobFaults,
    ],
    pauseMs: 20_000,
  },
];

export const eventNames = [...new Set(lanes.flatMap(({ events }) => events.map(({ name }) => name)))];

function thenReady(event: ScheduledEvent): ScheduledEvent {
  return {
    ...event,
    run: (world, random) => event.run(world, random).finally(() => routine.checkReady(world.site)),
  };
}

const observedMs = 10_000;
/** Each cycle ends with a healthy period. */
const cycleMsMax = 6 * 60_000;

const healthy: ScheduledEvent = {
  name: "healthy",
  impact: "none",
  async run({ site, workload, violations }) {
    workload.isHealthy = true;
    await until(() => !workload.isRetryPending);
    await pause(alertsSettleMs);
    const fired = new Set<string>();
    for (let ms = 0; ms < observedMs; ms += 500) {
      for (const alert of await site.firingAlerts()) fired.add(alert.join(" "));
      await pause(500);
    }
    violations.falseAlerts.push(...fired);
    workload.isHealthy = false;
  },
};

export async function playSchedule(
  world: World,
  file: LedgerFile,
  { durationMs, names }: { readonly durationMs: number; readonly names: readonly string[] },
  progress: (text: string) => void,
): Promise<void> {
  const startMs = performance.now();
  const streamOf = (name: string): Prng => createPrng(world.site.seed, name);
  const play = async ({ name, impact, run }: ScheduledEvent, random = streamOf(name)): Promise<void> => {
    const id = file.ledger.events.size;
    const fromMs = performance.now();
    file.write({ kind: "event", id, name, impact });
    world.site.timeline.add("chaos", `${name} begins`);
    const detail = await run(world, random).catch((error) => {
      world.violations.events.push(`${name}: ${error}`);
      return `FAILED: ${error}`;
    });
    file.write({ kind: "event-ended", id });
    progress(`${name}, ${Math.round((performance.now() - fromMs) / 1_000)} s${detail ? `: ${detail}` : ""}`);
    // The lane's next fault would excuse a slow recovery.
    if (isOutage(impact)) await pause(resumeMs);
  };

  await play(routine.backUp);
  await world.workload.startCrowd();
  await Promise.all(
    [routine.upgradeNodes, routine.renewCertificates, incidents.briefFault("slow-link")].map((event) =>
      play(event),
    ),
  );
  await Promise.all([play(routine.upgradeClients), play(routine.backUp)]);

  const players = lanes.map(({ events: all, pauseMs }, i) => {
    const events = all.filter(({ name }) => names.includes(name));
    const random = streamOf(`lane ${i}`);
    const queue: ScheduledEvent[] = [];
    let count = 0;
    return async (untilMs: number): Promise<void> => {
      for (;;) {
        const stream = streamOf(`lane ${i} event ${count}`);
        const waitMs = stream.between(pauseMs / 2, 1.5 * pauseMs);
        await pause(Math.max(0, Math.min(waitMs, untilMs - performance.now() + 10)));
        if (performance.now() > untilMs) return;
        count++;
        if (queue.length === 0) queue.push(...shuffled(events, random));
        for (const event of queue.splice(0, 1)) await play(event, stream);
      }
    };
  });
  const cycles = Math.ceil(durationMs / cycleMsMax);
  for (let cycle = 1; cycle <= cycles; cycle++) {
    const untilMs = startMs + (durationMs * cycle) / cycles - alertsSettleMs - observedMs;
    await Promise.all(players.map((player) => player(untilMs)));
    await play(healthy);
  }
}
