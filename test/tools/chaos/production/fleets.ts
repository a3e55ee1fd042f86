/** Events that add a fleet of Go clients with one lock each. None may lose it. */
import { pause } from "../../../support/wait.ts";
import { startBalancer } from "./balancer.ts";
import type { ScheduledEvent } from "./events.ts";
import { type Task, ttlMs } from "./ledger.ts";
import { checkGranted, type TemporaryReplica, withTemporaryReplica } from "./temporary-replicas.ts";
import { role } from "./workload.ts";

/** One for each node. A fast host can serve a fleet that opens far more, so the grants alone prove little. */
const dialsPerClientMax = 3;

export const fleetStart: ScheduledEvent = {
  name: "fleet-start",
  impact: "timeouts",
  run: (world) =>
    withTemporaryReplica(world, { client: "crowd" }, async (replica) => {
      const { network } = world.site.members;
      const [size, dialsBefore, fromMs] = [300, network.clientDials, Date.now()];
      await startFleet(replica, { size, perSecond: 100 });
      const dials = network.clientDials - dialsBefore;
      const detail = `${size} clients needed ${Date.now() - fromMs} ms and ${dials} connections`;
      await pause(ttlMs);
      if (dials > dialsPerClientMax * size) throw new Error(detail);
      return detail;
    }),
};

export const hungBackend: ScheduledEvent = {
  name: "hung-backend",
  impact: "none",
  async run(world, random) {
    const { environment, backends, stop } = await startBalancer(world.site);
    await withTemporaryReplica(world, { client: "crowd", environment }, async (replica) => {
      // About one client in 27 uses the hung backend, and is sent there twice more.
      await startFleet(replica, { size: 100, perSecond: 20 });
      await pause(ttlMs / 3);
      const { child } = random.pick(backends);
      child.kill("SIGSTOP");
      await pause(ttlMs + 1_000);
      child.kill("SIGCONT");
    }).finally(stop);
  },
};

async function startFleet(
  { prefix, send }: TemporaryReplica,
  { size, perSecond }: { readonly size: number; readonly perSecond: number },
): Promise<void> {
  const tasks: Task[] = [];
  while (tasks.length < size) {
    for (let i = 0; i < perSecond / 10; i++) tasks.push(send(role(`${prefix}${tasks.length}`)));
    await pause(100);
  }
  await checkGranted(tasks, ttlMs);
}
