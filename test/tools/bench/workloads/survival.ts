/** Counts the locks that idle holders lose in failovers, while each node has a CPU quota. */
import { pause, until } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import type { Holders } from "../testbed/holders.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { canHold, type Figures, type Workload } from "./workload.ts";

export const survival: Workload = {
  kind: "destructive",
  defaults: "client=go,tls,clients=500,victims=leader,fault=kill,seconds=5,settle=30,failovers=1,rounds=1",
  help: `The victims fail for that many seconds, each time after settle seconds, until a lock is lost.
millicores=N sets a CPU quota per node, which needs permission to create cgroups.`,
  supports: canHold,
  measure,
};

/** By this time after the fault, every client that has not renewed its 15 s session has given up. */
const observeMs = 20_000;

async function measure(bed: Testbed, { clients, seconds, settle, failovers }: Settings): Promise<Figures> {
  const holders = await bed.startHolders(clients);
  const probe = await bed.startProbe();
  probe.send("probe", "warm-up");
  await until(() => probe.events("held").length > 0);
  await pause(1_000 * settle);
  const termNow = async (): Promise<number> =>
    (await bed.system.statusOf(bed.member(await bed.servers.leader()))).term;
  const [term, connections, begunMs] = [await termNow(), bed.countConnections(), performance.now()];
  holders.checkHealthy();
  const waitsMs: number[] = [];
  // Fewer holders would have an easier failover, so a loss ends the round.
  while (waitsMs.length < failovers && holders.events("lost").length === 0) {
    const leader = await bed.servers.leader();
    await bed.throttle();
    await pause(500 + 100 * Math.random());
    const heal = bed.inject(leader);
    const [observed, wait] = [pause(observeMs), probeUntilGranted(probe)];
    await pause(1_000 * seconds);
    heal();
    await bed.throttle();
    await Promise.all([observed, pause(1_000 * settle)]);
    waitsMs.push(await wait);
    // Overloaded nodes would not report their role in time.
    bed.unthrottle();
  }
  return {
    failovers: waitsMs.length,
    elections: (await termNow()) - term,
    "locks lost": holders.events("lost").length,
    "new connections per client": (bed.countConnections() - connections) / clients,
    "longest wait for a grant (ms)": Math.max(...waitsMs),
    "client lag (ms)": holders.lagMs(begunMs),
  };
}

/** Returns the wait, at most `observeMs`. Attempts overlap, because one may be stuck at the dead leader. */
async function probeUntilGranted(probe: Holders): Promise<number> {
  const faultMs = performance.now();
  const prefix = `probe-${Math.round(faultMs)}-`;
  for (let i = 0; performance.now() < faultMs + observeMs; i++) {
    probe.send("probe", `${prefix}${i}`);
    await pause(250);
    const grant = probe.events("held").find(({ name }) => name.startsWith(prefix));
    if (grant !== undefined) return grant.atMs - faultMs;
  }
  return observeMs;
}
