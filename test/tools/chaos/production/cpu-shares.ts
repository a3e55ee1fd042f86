/**
 * Divides the CPUs between the simulated hosts. Linux's autogroup scheduling gives each session an equal share,
 * however many threads it has. The controller's session carries all network traffic, so nothing busy may run in it:
 * a pause there is a partition of the whole cluster, which no event allows for.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { Undo } from "../network.ts";

const autogroup = "/proc/self/autogroup";

/**
 * Gives the controller's session nine times the usual share, if that is permitted. With the usual share, it waits for
 * a CPU three quarters of the time after an outage, and every message waits with it.
 */
export function prioritizeNetwork(): Undo {
  try {
    const nice = readFileSync(autogroup, "utf8").trim().split(" ").at(-1) ?? "0";
    writeFileSync(autogroup, "-10");
    return () => writeFileSync(autogroup, nice);
  } catch {
    return () => {};
  }
}

/**
 * Returns a command that runs with a third of the usual share. A process that starts then delays neither the nodes
 * nor the applications on other hosts for long. `nice` does the same where there are no autogroups.
 */
export function onOwnHost(command: readonly string[]): readonly string[] {
  const script = '{ echo 5 > /proc/self/autogroup; } 2> /dev/null; exec nice -n 5 "$@"';
  return ["setsid", "sh", "-c", script, "sh", ...command];
}

/**
 * Returns a command that runs with six times the usual share, if that is permitted, because it stands for many hosts.
 * With the usual share, the threads of a load generator wait for a CPU five times as long as they run.
 */
export function onManyHosts(command: readonly string[]): readonly string[] {
  const script = '{ echo -8 > /proc/self/autogroup; } 2> /dev/null; exec "$@"';
  return ["setsid", "sh", "-c", script, "sh", ...command];
}

/** Returns the share of their runnable time that a process's threads have waited for a CPU, or NaN if it is unknown. */
export function cpuWaitShareOf(pid: number): number {
  try {
    let [ranNs, waitedNs] = [0, 0];
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const [ran, waited] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1").split(" ");
      ranNs += Number(ran);
      waitedNs += Number(waited);
    }
    return waitedNs / (ranNs + waitedNs);
  } catch {
    return Number.NaN;
  }
}
