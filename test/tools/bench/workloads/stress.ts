/** What `overload` and `burst` share: the earlier holders, the warm-up, the CPU quota, and the cost of the load. */
import { pause, until } from "../../../support/wait.ts";
import { residentMiBOf, startMeter } from "../processes.ts";
import type { Settings } from "../settings.ts";
import { clientOf } from "../testbed/build-clients.ts";
import type { Holders } from "../testbed/holders.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { type Counts, endedOf, type Traffic, trafficPrefix } from "../testbed/traffic.ts";
import { rateOf, windowMs } from "./rates.ts";
import type { Figures } from "./workload.ts";

const warmUpMs = 10_000;
/** With this weight, busy clients on the same host cannot take a node's quota. */
export const nodeWeight = 16;

export function canStress(settings: Settings): boolean {
  const isClient = ["typescript", "go", "java", "python", "etcd"].includes(clientOf(settings));
  return isClient && settings.tls && settings.address !== "balancer";
}

/** Returns once the holders have their locks, the nodes are warm and have their quota, and no call is pending. */
export async function prepareStress(
  bed: Testbed,
  settings: Settings,
): Promise<{ holders: Holders; traffic: Traffic }> {
  const holders = await bed.startHolders(settings.clients);
  const traffic = await bed.startTraffic();
  await runClosedLoop(traffic, settings, warmUpMs);
  await bed.throttle(nodeWeight);
  return { holders, traffic };
}

/** Returns the completed calls per second, after one second of ramp-up. */
export async function runClosedLoop(traffic: Traffic, settings: Settings, forMs: number): Promise<number> {
  // Long-lived clients need many pending calls to fill their batches.
  traffic.send("loop", settings.traffic === "long-lived" ? 256 : 32);
  const fromMs = Date.now() + 1_000;
  await pause(1_000 + forMs);
  traffic.send("call", 0);
  const stoppedMs = Date.now();
  await until(() => {
    const counts = traffic.latest();
    return counts.atMs > stoppedMs + 200 && endedOf(counts) === counts.started;
  });
  const rate = rateOf(traffic.reports, fromMs, fromMs + forMs);
  if (rate === 0) throw new Error(`no call completed in a closed loop: ${traffic.latest().error}`);
  return rate;
}

/** Measures one load, from its start until the cluster has settled, and prints the progress. */
export class StressObserver {
  readonly #bed: Testbed;
  readonly #holders: Holders;
  readonly #traffic: Traffic;
  readonly #before: Counts;
  readonly #begunMs = performance.now();
  readonly #leader: { readonly index: number; readonly term: number };
  readonly #peakMiB = { leader: 0, traffic: 0 };
  readonly #timers: NodeJS.Timeout[];
  #endMeter: ReturnType<typeof startMeter>;
  #printed: Counts;

  /** The leader is the one at the start of the load. */
  constructor(bed: Testbed, holders: Holders, traffic: Traffic, leader: { index: number; term: number }) {
    holders.checkHealthy();
    this.#bed = bed;
    this.#holders = holders;
    this.#traffic = traffic;
    this.#leader = leader;
    this.#before = traffic.latest();
    this.#printed = this.#before;
    this.#endMeter = this.#startMeter();
    this.#timers = [setInterval(() => this.#sampleMemory(), 250), setInterval(() => this.#print(), windowMs)];
  }

  /** The counts since the start of the load. */
  count(name: "completed" | "failed" | "lost"): number {
    return this.#traffic.latest()[name] - this.#before[name];
  }

  ended(): number {
    return this.count("completed") + this.count("failed");
  }

  /**
   * Ends a load of that many calls, after `settle` more seconds. The traffic process keeps running, so that its
   * sessions keep any claims.
   */
  async finish(calls: number, settle: number): Promise<Figures> {
    await pause(1_000 * settle);
    for (const timer of this.#timers) clearInterval(timer);
    this.#endMeter();
    const own = {
      "failed calls": this.count("failed"),
      "calls that never ended": calls - this.ended(),
      "locks lost by calls": this.count("lost"),
      "locks lost by earlier holders": this.#holders.events("lost").length,
    };
    // Overloaded nodes would not report their role in time.
    this.#bed.unthrottle();
    const { index, term } = await leaderOf(this.#bed);
    const claims = await countSettledClaims(this.#bed, index);
    return {
      ...own,
      elections: term - this.#leader.term,
      ...(claims !== undefined && { "claims left behind": claims }),
      "leader's peak memory (MiB)": this.#peakMiB.leader,
      "load process's peak memory (MiB)": this.#peakMiB.traffic,
      "earlier holders' lag (ms)": this.#holders.lagMs(this.#begunMs),
    };
  }

  #sampleMemory(): void {
    const leader = this.#bed.servers.pids.slice(this.#leader.index, this.#leader.index + 1);
    this.#peakMiB.leader = Math.max(this.#peakMiB.leader, residentMiBOf(leader));
    this.#peakMiB.traffic = Math.max(this.#peakMiB.traffic, residentMiBOf([this.#traffic.pid]));
  }

  #startMeter(): ReturnType<typeof startMeter> {
    return startMeter([this.#traffic.pid, ...this.#bed.servers.pids]);
  }

  #print(): void {
    const [last, now, { cpuMs, elapsedMs }] = [this.#printed, this.#traffic.latest(), this.#endMeter()];
    this.#printed = now;
    this.#endMeter = this.#startMeter();
    const perSecond = (count: number): number => Math.max(0, Math.round((1_000 * count) / elapsedMs));
    const [own, ...nodes] = cpuMs.map(perSecond);
    const parts = [
      `${perSecond(now.started - last.started)} started/s, ${perSecond(now.completed - last.completed)} completed/s`,
      `${now.started - endedOf(now)} pending, ${this.count("failed")} failed`,
      `${this.count("lost")}+${this.#holders.events("lost").length} lost`,
      `millicores: nodes ${nodes.join("+")}, load ${own}`,
      ...(now.failed > last.failed ? [now.error.replace(/\s+/g, " ").slice(0, 120)] : []),
    ];
    const seconds = ((performance.now() - this.#begunMs) / 1_000).toFixed(0);
    console.error(`${seconds.padStart(12)} s: ${parts.join("; ")}`);
  }
}

/** Waits while the number still falls, because clients may have a backlog of claims to withdraw. */
async function countSettledClaims(bed: Testbed, leader: number): Promise<number | undefined> {
  for (let previous = Number.POSITIVE_INFINITY; ; await pause(windowMs)) {
    const claims = await bed.system.countClaims?.(bed.member(leader), trafficPrefix);
    if (claims === undefined || claims === 0 || claims >= previous) return claims;
    previous = claims;
  }
}

export async function leaderOf(bed: Testbed): Promise<{ index: number; term: number }> {
  const index = await bed.servers.leader();
  return { index, term: (await bed.system.statusOf(bed.member(index))).term };
}
