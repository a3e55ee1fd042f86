/**
 * Events that obstruct a `holdfast run` until the next holder has its lock. The command would work forever, so the
 * ledger shows two holders unless it is stopped in time.
 */
import { present } from "../../../../src/base/assert.ts";
import { pause } from "../../../support/wait.ts";
import { processTreeOf } from "../../bench/processes.ts";
import type { ScheduledEvent, World } from "./events.ts";
import { type Task, ttlMs } from "./ledger.ts";
import { checkGranted, type TemporaryReplica, withTemporaryReplica } from "./temporary-replicas.ts";
import { role } from "./workload.ts";
import { within } from "./workspace.ts";

export const frozenRun: ScheduledEvent = {
  name: "frozen-run",
  impact: "none",
  run: (world, random) =>
    withTemporaryReplica(world, { client: "cli" }, async (shell) => {
      const task = await startRun(shell, "freeze");
      await pause(random.between(1_000, 5_000));
      const pid = present(processTreeOf(shell.pid)[1], "the run's process");
      process.kill(pid, "SIGSTOP");
      await takeOver(world, task).finally(() => process.kill(pid, "SIGCONT"));
      await checkLossReported(task);
    }),
};

/** The application reads the run's stderr only after SIGUSR2. */
export const stalledLogReader: ScheduledEvent = {
  name: "stalled-log-reader",
  impact: "none",
  run: (world) =>
    withTemporaryReplica(world, { client: "cli" }, async (shell) => {
      const task = await startRun(shell, "fill-stderr");
      await takeOver(world, task).finally(() => process.kill(shell.pid, "SIGUSR2"));
      await checkLossReported(task);
    }),
};

async function startRun({ prefix, send }: TemporaryReplica, ending: "freeze" | "fill-stderr"): Promise<Task> {
  const task = send({ form: "exclusive", name: `${prefix}run`, workMs: 0, ending });
  await checkGranted([task], 2 * ttlMs);
  return task;
}

function takeOver(world: World, { name }: Task): Promise<void> {
  return withTemporaryReplica(world, { client: "crowd" }, async ({ send }) => {
    // A TTL and a lock-delay, which a new leader would start again.
    await checkGranted([send(role(name))], 3 * ttlMs);
    // A command that has survived writes to the ledger meanwhile.
    await pause(2_000);
  });
}

async function checkLossReported(task: Task): Promise<void> {
  await within(ttlMs, () => task.result);
  if (task.result?.code !== "lock-lost")
    throw new Error(`the run's result is ${task.result?.code ?? "missing"}, not lock-lost`);
}
