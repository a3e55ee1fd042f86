/** Offers calls at a fixed rate, whether or not earlier ones have ended, to nodes that have a CPU quota. */
import { pause, until } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import { clientOf } from "../testbed/build-clients.ts";
import type { Testbed } from "../testbed/testbed.ts";
import type { Traffic } from "../testbed/traffic.ts";
import { rateOf, windowMs, windowRatesOf } from "./rates.ts";
import { canStress, leaderOf, nodeWeight, prepareStress, runClosedLoop, StressObserver } from "./stress.ts";
import { type Figures, hasHostFault, type Workload } from "./workload.ts";

export const overload: Workload = {
  kind: "destructive",
  defaults:
    "client=go,tls,token,traffic=long-lived,load=3,seconds=30,deadline=10,millicores=250,clients=100,fault=none,settle=20,rounds=1",
  help: `While that many earlier clients hold locks, calls arrive at load times the measured capacity, or times capacity=N
per second. traffic is long-lived, short-lived, http (no library) or hot (one lock). deadline=0 means none.
A fault strikes after 40% of the load, for 6 s: fault=kill (the leader), fault=stop,victims=all, or fault=reset
(the earlier clients' connections). The CPU quota needs permission to create cgroups; millicores=0 turns it off.`,
  supports: (settings) =>
    canStress(settings) && (hasHostFault(settings) || ["none", "reset"].includes(settings.fault)),
  measure,
};

const faultMs = 6_000;
const recoveryMsMax = 60_000;

async function measure(bed: Testbed, settings: Settings): Promise<Figures> {
  const { holders, traffic } = await prepareStress(bed, settings);
  const capacity = await runClosedLoop(traffic, settings, windowMs);
  const rate = settings.load * (settings.capacity || capacity);
  console.error(
    `         ${clientOf(settings)}: capacity ${capacity.toFixed(0)}/s, offering ${rate.toFixed(0)}/s`,
  );
  const leader = await leaderOf(bed);
  const observer = new StressObserver(bed, holders, traffic, leader);
  const fromMs = Date.now();
  const toMs = fromMs + 1_000 * settings.seconds;
  const [, { sent, recoveryMs }] = await Promise.all([
    strike(bed, settings, leader.index),
    offer(traffic, observer, settings, rate).then(async (count) => ({
      sent: count,
      recoveryMs: (await probeUntilCompleted(traffic, toMs + recoveryMsMax)) - toMs,
    })),
  ]);
  await until(() => observer.ended() >= sent || Date.now() > toMs + recoveryMsMax);
  const aftermath = await observer.finish(sent, settings.settle);
  const starts = traffic.reports.map(({ atMs, started }) => ({ atMs, completed: started }));
  const rates = windowRatesOf(traffic.reports, fromMs, toMs);
  return {
    "capacity (per second)": capacity,
    "offered per second": rate,
    "started per second": rateOf(starts, fromMs, toMs),
    "completed per second": rateOf(traffic.reports, fromMs, toMs),
    "in the best 5 s": Math.max(...rates),
    "in the last 5 s": Number(rates.at(-1)),
    "then until a new call succeeds (s)": recoveryMs / 1_000,
    ...aftermath,
  };
}

async function strike(bed: Testbed, { fault, seconds }: Settings, leader: number): Promise<void> {
  if (fault === "none") return;
  await pause(400 * seconds);
  console.error(`         fault: ${fault}`);
  const heal = bed.inject(leader);
  await pause(faultMs);
  heal();
  if (fault === "kill") await bed.throttle(nodeWeight);
}

/** Returns the number of calls that it has requested. */
async function offer(
  traffic: Traffic,
  observer: StressObserver,
  settings: Settings,
  rate: number,
): Promise<number> {
  const pendingMax = pendingMaxOf(settings);
  const begunMs = performance.now();
  let [seconds, due, sent] = [0, 0, 0];
  while (seconds < settings.seconds) {
    await pause(5);
    seconds = Math.min(settings.seconds, (performance.now() - begunMs) / 1_000);
    const arrivals = Math.floor(rate * seconds) - due;
    const count = Math.min(arrivals, pendingMax - (sent - observer.ended()));
    if (count > 0) traffic.send("call", count);
    due += arrivals;
    sent += count;
  }
  return sent;
}

/** Arrivals are skipped beyond this, if each pending call has its own connection or threads and could exhaust the host. */
function pendingMaxOf(settings: Settings): number {
  if (settings.traffic === "http") return 10_000;
  if (settings.traffic !== "short-lived") return Number.POSITIVE_INFINITY;
  return ["java", "python"].includes(clientOf(settings)) ? 1_000 : 10_000;
}

/** Returns when a new call completed, or else `untilMs`. Attempts overlap, because one may wait for its whole deadline. */
async function probeUntilCompleted(traffic: Traffic, untilMs: number): Promise<number> {
  for (; Date.now() < untilMs && traffic.latest().probed === 0; await pause(250)) traffic.send("probe", 1);
  return traffic.reports.find(({ probed }) => probed > 0)?.atMs ?? untilMs;
}
