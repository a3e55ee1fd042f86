/** The leader fails while clients acquire and release their own locks. */
import { pause } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import { clientOf } from "../testbed/build-clients.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { gapsOf, hasRecovered } from "./gaps.ts";
import { type Figures, hasHostFault, type Workload } from "./workload.ts";

export const failover: Workload = {
  kind: "destructive",
  defaults: "fault=kill,clients=16,seconds=2,rounds=5",
  help: "After that many seconds of cycles, the leader is killed, hangs (fault=stop) or is cut off (fault=drop).",
  supports: (settings) =>
    !settings.tls &&
    hasHostFault(settings) &&
    settings.victims === "leader" &&
    ["typescript", "python", "go", "java", "etcd", "ZooKeeper"].includes(clientOf(settings)),
  measure,
};

const boundMs = 30_000;

async function measure(bed: Testbed, settings: Settings): Promise<Figures> {
  const load = bed.load(settings);
  load.send({
    work: "failover",
    ttlMs: 15_000,
    endpoints: bed.addresses,
    clients: settings.clients,
    attemptMs: 250,
    pauseMs: 10,
  });
  const times = Array.from({ length: settings.clients }, (): number[] => []);
  /** Returns the time up to which `times` is complete. */
  const readUntil = async (isDone: (own: readonly number[]) => boolean): Promise<number> => {
    for (const deadlineMs = Date.now() + boundMs; ; ) {
      const { grants, atMs } = await load.next("grants");
      for (const [client, grantMs] of grants) times[client]?.push(grantMs);
      if (times.every(isDone) || atMs >= deadlineMs) return atMs;
    }
  };
  await readUntil((own) => own.length > 0);
  if (times.some((own) => own.length === 0)) throw new Error("a client acquired no lock before the fault");
  // The random part keeps the fault from always falling at the same point between two heartbeats.
  await pause(1_000 * settings.seconds + 100 * Math.random());
  const heal = bed.inject(await bed.servers.leader());
  const faultMs = Date.now();
  const endedMs = await readUntil((own) => hasRecovered(own, faultMs));
  heal();
  return gapsOf(times, { faultMs, endedMs, boundMs });
}
