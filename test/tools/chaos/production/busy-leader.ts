/** Events that keep the leader busy. Their clients connect directly, so that the controller does not carry the load. */
import { spawn } from "node:child_process";
import { pause } from "../../../support/wait.ts";
import { Traffic } from "../../bench/testbed/traffic.ts";
import { rateOf, windowMs, windowRatesOf } from "../../bench/workloads/rates.ts";
import { cpuWaitShareOf, onManyHosts } from "./cpu-shares.ts";
import type { ScheduledEvent } from "./events.ts";
import { ttlMs } from "./ledger.ts";
import { credentials, type Site } from "./site.ts";
import { checkGranted, withTemporaryReplica } from "./temporary-replicas.ts";
import { environmentWith, within } from "./workspace.ts";

const deadlineMs = 10_000;
const loadMs = 3 * deadlineMs;
/** One deadline for the backlog, and one for the new call. */
const recoveryMsMax = 2 * deadlineMs;
/** Half of the best rate, of which backups and the other lanes' events can take half, because they share the quota. */
const lastingShareMin = 0.25;

/** Twenty Go clients offer three times the capacity of throttled nodes. */
const overloadWith = (name: string, kind: "long-lived" | "hot"): ScheduledEvent => ({
  name,
  impact: "timeouts",
  async run({ site }) {
    const { commands, directory } = site.candidate;
    const environment = { ...credentials(site, "load.token"), ...directEndpoints(site) };
    const [file = "", ...args] = onManyHosts([...commands.traffic, kind, String(deadlineMs)]);
    const child = spawn(file, args, { cwd: directory, env: environmentWith(environment) });
    const traffic = new Traffic(child);
    const unthrottle = site.quotas?.throttle();
    try {
      const capacity = await measureCapacity(traffic);
      const fromMs = Date.now();
      await offer(traffic, 3 * capacity);
      const rates = windowRatesOf(traffic.reports, fromMs, fromMs + loadMs).map(Math.round);
      // Only the calls that are offered after the first deadline compete with calls that have given up.
      // A hot lock's queue then needs another deadline to get rid of them.
      const lastingFromMs = fromMs + (kind === "hot" ? 2 : 1.5) * deadlineMs;
      const lasting = rateOf(traffic.reports, lastingFromMs, fromMs + loadMs);
      const hasRecovered = await within(recoveryMsMax, () => {
        traffic.send("probe", 1);
        return traffic.latest().probed > 0;
      });
      const recoveryMs = Date.now() - fromMs - loadMs;
      const detail = [
        `the capacity was ${Math.round(capacity)} calls per second`,
        `${rates.join(", ")} completed`,
        `recovery took ${recoveryMs} ms`,
        `and the clients waited for a CPU ${Math.round(100 * cpuWaitShareOf(traffic.pid))}% of the time`,
      ].join(", ");
      const { lost, error } = traffic.latest();
      if (lasting < lastingShareMin * capacity) throw new Error(`${detail}; ${error}`);
      if (!hasRecovered)
        throw new Error(`no call succeeded within ${recoveryMsMax} ms of the load: ${detail}; ${error}`);
      if (lost > 0) throw new Error(`${lost} calls lost their locks: ${detail}`);
      return detail;
    } finally {
      unthrottle?.();
      child.kill("SIGKILL");
      // The killed clients' claims would block the lock if this event came again.
      if (kind === "hot")
        await site.admin("session", "kill", "--of-token", "load", "--reason", name, "--holder-is-gone");
    }
  },
});

export const overload = overloadWith("overload", "long-lived");
export const hotLock = overloadWith("hot-lock", "hot");

/** Returns the best rate of a closed loop. */
async function measureCapacity(traffic: Traffic): Promise<number> {
  traffic.send("loop", 256);
  const fromMs = Date.now();
  await pause(3 * windowMs);
  const capacity = Math.max(...windowRatesOf(traffic.reports, fromMs, Date.now()));
  if (capacity === 0) throw new Error(`no call completed before the load; ${traffic.latest().error}`);
  return capacity;
}

async function offer(traffic: Traffic, perSecond: number): Promise<void> {
  const fromMs = performance.now();
  for (let [sent, elapsedMs] = [0, 0]; elapsedMs < loadMs; elapsedMs = performance.now() - fromMs) {
    const due = Math.floor((perSecond * elapsedMs) / 1_000);
    traffic.send("call", due - sent);
    sent = due;
    await pause(50);
  }
}

/** A thousand clients queue for a hundred locks, and all their polls break every second. */
export const brokenPolls: ScheduledEvent = {
  name: "broken-polls",
  impact: "timeouts",
  run: (world) =>
    withTemporaryReplica(
      world,
      { client: "pollers", environment: directEndpoints(world.site) },
      async ({ prefix, pid, send }) => {
        const tasks = Array.from({ length: 1_000 }, (_, i) =>
          send({ form: "elect", name: `${prefix}${i % 100}`, workMs: 50 }),
        );
        await checkGranted(tasks, 2 * ttlMs);
        for (let breaks = 0; breaks < 15; breaks++) {
          process.kill(pid, "SIGUSR2");
          await pause(1_000);
        }
        return `${tasks.reduce((sum, { holds }) => sum + holds.length, 0)} holds`;
      },
    ),
};

function directEndpoints({ members }: Site): Record<string, string> {
  return { HOLDFAST_ENDPOINTS: members.all.map(({ node }) => `https://${node.endpoint}`).join() };
}
