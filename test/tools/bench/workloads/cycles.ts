/** Clients that acquire and release in a closed loop. They connect to the leader. */
import { startMeter } from "../processes.ts";
import type { Settings } from "../settings.ts";
import { percentile, sum } from "../stats.ts";
import { clientOf } from "../testbed/build-clients.ts";
import type { Testbed } from "../testbed/testbed.ts";
import type { Figures, Workload } from "./workload.ts";

export const cycles: Workload = {
  kind: "load",
  defaults: "clients=64,seconds=1,rounds=30",
  help: `Each client acquires and releases its own lock. With shared, all use one instance of the library.
For TypeScript, rate=N limits the cycles per second, and watchers=N adds watchers of all changes.`,
  supports,
  measure,
};

export const handOffs: Workload = {
  ...cycles,
  defaults: "contended,clients=16,seconds=1,rounds=30",
  help: "All clients acquire and release one lock, or with permits=N one semaphore.",
};

export const callers: Workload = {
  ...cycles,
  defaults: "shared,tls,token,clients=256,seconds=2,rounds=10",
  help: "Cycles as in an application server: that many callers share one instance of the library.",
};

function supports(settings: Settings): boolean {
  const client = clientOf(settings);
  if (client === "cli" || (settings.tls && (client === "redis" || client === "ZooKeeper"))) return false;
  if (client === "typescript") return true;
  if (settings.rate > 0 || settings.watchers > 0) return false;
  if (client === "ZooKeeper") return !settings.shared;
  return settings.permits === 0 && !(client === "etcd" && settings.shared && settings.contended);
}

async function measure(bed: Testbed, settings: Settings): Promise<Figures> {
  const { clients, tls, shared, contended, permits, rate, watchers } = settings;
  const leader = await bed.servers.leader();
  const endpoints = settings.address === "balancer" ? bed.addresses : bed.addresses.slice(leader, leader + 1);
  const load = bed.load(settings);
  const windowMs = 1_000 * settings.seconds;
  const rampUpMs = watchers > 0 ? 2_000 : 200;
  load.send({
    work: "cycles",
    // With a short TTL, the keepalives of one subject would slow the turns of the others.
    ttlMs: 600_000,
    endpoints,
    clients,
    tls,
    shared,
    contended,
    permits,
    rate,
    watchers,
    rampUpMs,
    windowMs,
  });
  await load.next("start");
  const [endServers, endClients] = [startMeter(bed.servers.pids), startMeter([load.pid])];
  await load.next("end", windowMs);
  const [servers, own] = [endServers(), endClients()];
  const { elapsedMs, acquireMs } = await load.next("samples");
  if (acquireMs.length === 0)
    throw new Error("no cycle completed in a window: lower clients, or raise seconds");
  const perCycle = 1_000 / acquireMs.length;
  return {
    "per second": (1_000 * acquireMs.length) / elapsedMs,
    "acquire p50 (ms)": percentile(acquireMs, 0.5),
    "acquire p99 (ms)": percentile(acquireMs, 0.99),
    "leader's CPU per cycle (µs)": perCycle * Number(servers.cpuMs[leader]),
    "all nodes' CPU per cycle (µs)": perCycle * sum(servers.cpuMs),
    "clients' CPU per cycle (µs)": perCycle * sum(own.cpuMs),
    "peak memory (MiB)": servers.peakMiB,
  };
}
