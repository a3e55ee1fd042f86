/** Holders that only renew their sessions. */
import { pause } from "../../../support/wait.ts";
import { residentMiBOf, startMeter } from "../processes.ts";
import { sum } from "../stats.ts";
import { canHold, type Workload } from "./workload.ts";

export const idle: Workload = {
  kind: "passive",
  defaults: "client=go,tls,clients=1000,seconds=5,rounds=8",
  help: "Each client holds one lock. The clients open their other connections during the warm-up.",
  supports: canHold,
  async prepare(bed, { clients }) {
    await bed.startHolders(clients);
  },
  async measure({ servers, holders }, { seconds }) {
    const leader = await servers.leader();
    const endMeter = startMeter(servers.pids);
    await pause(1_000 * seconds);
    const { cpuMs, elapsedMs, peakMiB } = endMeter();
    for (const each of holders) each.checkHealthy();
    return {
      "CPU (millicores)": (1_000 * sum(cpuMs)) / elapsedMs,
      "leader's CPU (millicores)": (1_000 * Number(cpuMs[leader])) / elapsedMs,
      "memory (MiB)": peakMiB,
      "largest node's memory (MiB)": Math.max(...servers.pids.map((pid) => residentMiBOf([pid]))),
    };
  },
};
