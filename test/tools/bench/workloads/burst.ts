/** Starts many calls at once, on nodes that have a CPU quota. */
import { pause } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { canStress, leaderOf, prepareStress, StressObserver } from "./stress.ts";
import type { Figures, Workload } from "./workload.ts";

export const burst: Workload = {
  kind: "destructive",
  defaults:
    "client=go,tls,token,traffic=long-lived,calls=10000,deadline=10,millicores=250,clients=100,settle=20,rounds=1",
  help: "Like overload, but that many calls start at once, and there is no fault.",
  supports: canStress,
  measure,
};

/** The burst is abandoned if no call ends for this long after the deadline. */
const stallMsMax = 60_000;

async function measure(bed: Testbed, settings: Settings): Promise<Figures> {
  const { holders, traffic } = await prepareStress(bed, settings);
  const observer = new StressObserver(bed, holders, traffic, await leaderOf(bed));
  const begunMs = Date.now();
  traffic.send("call", settings.calls);
  let [ended, progressMs] = [0, begunMs];
  while (ended < settings.calls && Date.now() < progressMs + 1_000 * settings.deadline + stallMsMax) {
    await pause(20);
    if (observer.ended() > ended) [ended, progressMs] = [observer.ended(), traffic.latest().atMs];
  }
  return {
    "completed calls": observer.count("completed"),
    "until the last call ended (s)": ((ended < settings.calls ? Date.now() : progressMs) - begunMs) / 1_000,
    ...(await observer.finish(settings.calls, settings.settle)),
  };
}
