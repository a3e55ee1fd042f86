/** Starts a fleet of clients as a deploy does, without waiting for any of them. */
import { pause } from "../../../support/wait.ts";
import { startMeter } from "../processes.ts";
import type { Settings } from "../settings.ts";
import { sum } from "../stats.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { canHold, type Figures, type Workload } from "./workload.ts";

export const fleet: Workload = {
  kind: "destructive",
  defaults: "client=go,tls,clients=1000,seconds=5,settle=15,rounds=3",
  help: `All clients start within that many seconds, and are observed for settle seconds after the last grant.
With contended, they all wait for a lock that is held.`,
  supports: canHold,
  measure,
};

const waitMsMax = 55_000;

async function measure(bed: Testbed, { clients, seconds, settle, contended }: Settings): Promise<Figures> {
  // The first holder loads the library, and has the lock that all may wait for.
  const holders = await bed.startHolders(1);
  const [before, endMeter, begunMs] = [
    bed.countConnections(),
    startMeter(bed.servers.pids),
    performance.now(),
  ];
  for (let started = 0; started < clients; await pause(20))
    for (; started < clients * Math.min(1, (performance.now() - begunMs) / 1_000 / seconds); started++)
      holders.send("hold", `${holders.kind}-${contended ? 0 : started + 1}`);
  const decided = (): number => holders.events("held", begunMs).length + holders.events("error").length;
  const deadlineMs = performance.now() + (contended ? 10_000 : waitMsMax);
  while (decided() < clients && performance.now() < deadlineMs) await pause(100);
  const [{ cpuMs }, connections] = [endMeter(), bed.countConnections() - before];
  await pause(1_000 * settle);
  const grants = holders.events("held", begunMs);
  const last = grants.at(-1);
  return {
    granted: grants.length,
    failed: holders.events("error").length,
    "locks lost": holders.events("lost").length,
    ...(last && { "last grant (s)": (last.atMs - begunMs) / 1_000 }),
    "connections per client": connections / clients,
    "all nodes' CPU per client (ms)": sum(cpuMs) / clients,
    "client lag (ms)": holders.lagMs(begunMs),
  };
}
