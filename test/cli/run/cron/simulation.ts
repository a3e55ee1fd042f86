/** Plays a scenario with the real CLI, library and cluster, and records what a person could see. */
import { createPrng } from "../../../../src/base/prng.ts";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { VirtualRun } from "../../../support/virtual/run.ts";
import type { Faults, VirtualProcess } from "../../../support/virtual/world.ts";
import type { CronWorld } from "./cron-world.ts";
import type { Host, Scenario, Start } from "./scenario.ts";

export interface RunRecord {
  readonly start: Start;
  /** A library's call counts as 0 if it resolves, and as 1 if it rejects. */
  exitCode: number | undefined;
  /** The true time at which the command succeeded. */
  succeededAtMs: number | undefined;
  /** True if the run was killed or cut off between its command's success and its record. */
  isRecordPrevented: boolean;
  output: string;
}

export interface History {
  readonly runs: readonly RunRecord[];
  /** The true times at which the job was `failing` or `overdue`. */
  readonly alertsAtMs: readonly number[];
}

interface Launched {
  readonly process: VirtualProcess;
  readonly kill: () => void;
}

/** Ends the command, unless its run has ended it. Returns true if it has succeeded. */
type EndCommand = (exitCode: number) => boolean;

/** Far below the default, so that a dead run costs little virtual time. */
const ttlMs = 6_000;
const workMs = 200;
/** Long enough for an election. An expiry can take longer, and then reaches into the next scheduled time. */
const busyMsMax = 4_000;

export async function simulate(world: CronWorld, scenario: Scenario): Promise<History> {
  const runs: RunRecord[] = [];
  const alertsAtMs: number[] = [];
  const live = new Map<RunRecord, Launched>();
  const isBusy = () => runs.some(({ exitCode }) => exitCode === undefined);
  const lastStartMs = Math.max(...scenario.starts.map(({ trueMs, delayMs }) => trueMs + delayMs));
  const observe = async (): Promise<void> => {
    // Once cron has stopped, every job becomes overdue.
    if (world.trueMs > lastStartMs) return;
    const state = (await world.job("job"))?.state;
    if (state === "failing" || state === "overdue") alertsAtMs.push(world.trueMs);
  };
  for (const start of scenario.starts)
    world.at(start.trueMs + start.delayMs, () => {
      const run = {
        start,
        exitCode: undefined,
        succeededAtMs: undefined,
        isRecordPrevented: false,
        output: "",
      };
      runs.push(run);
      live.set(run, launch(world, scenario, run));
    });
  for (const [index, { clockStepAtMs: atMs, aheadMsAt }] of scenario.hosts.entries())
    if (atMs !== undefined)
      world.at(atMs, () => {
        for (const [{ start }, { process }] of live)
          if (start.host === index) process.machine.wallAheadMs += aheadMsAt(atMs) - aheadMsAt(atMs - 1);
      });
  // A run that is granted the lock at the very end can still add an overrun to the agenda.
  for (let idleMs = 0; idleMs < 300_000; )
    if (!(await world.next(isBusy, busyMsMax, observe))) idleMs += isBusy() ? busyMsMax : Infinity;
  return { runs, alertsAtMs };
}

function launch(world: CronWorld, scenario: Scenario, run: RunRecord): Launched {
  const { host: index, trueMs, mishap, lastsMs } = run.start;
  const host = scenario.hosts[index] as Host;
  const random = createPrng(scenario.seed, `${index} ${trueMs}`);
  const faults: Faults = () => (mishap === "loses-responses" && random.chance(0.3) ? "reset" : undefined);
  const work = (end: EndCommand) => runCommand(world, run, end, () => launched);
  const launcher = host.client === "cli" ? launchCli : launchLibrary;
  const launched = launcher({ world, scenario, run, faults, work, aheadMs: host.aheadMsAt(trueMs) });
  if (mishap === "stalls") {
    launched.process.machine.pause();
    world.at(world.trueMs + lastsMs, () => launched.process.machine.resume());
  }
  if (mishap === "failover") {
    // Before the grant, during the command, or just as it ends.
    const afterMs = random.pick([1, workMs / 2, workMs + 1, workMs + 2, workMs + 3]);
    world.host.after(afterMs, () => world.killLeader(2_000));
  }
  return launched;
}

function runCommand(world: CronWorld, run: RunRecord, end: EndCommand, launched: () => Launched): void {
  const { mishap, lastsMs } = run.start;
  const finish = (): void => {
    const { process, kill } = launched();
    if (mishap === "killed") return kill();
    if (!end(mishap === "fails" ? 1 : 0)) return;
    run.succeededAtMs = world.trueMs;
    if (mishap === "killed-after-success") kill();
    else if (mishap === "cut-off-after-success") {
      process.machine.isPartitioned = true;
      world.host.after(2 * ttlMs, () => void (process.machine.isPartitioned = false));
    } else return;
    run.isRecordPrevented = true;
  };
  if (mishap === "overruns") world.at(world.trueMs + lastsMs, finish);
  else world.host.after(workMs, finish);
}

interface LaunchParts {
  readonly world: CronWorld;
  readonly scenario: Scenario;
  readonly run: RunRecord;
  readonly faults: Faults;
  readonly work: (end: EndCommand) => void;
  readonly aheadMs: number;
}

function launchCli({ world, scenario, run, faults, work, aheadMs }: LaunchParts): Launched {
  const { host, expression, timeZone, trueMs } = run.start;
  const zone = timeZone === undefined ? "" : `--time-zone ${timeZone}`;
  const limits = `--due-within ${scenario.dueWithinMs}ms --ttl ${ttlMs}ms --lock-delay 1s`;
  const offsetMs = scenario.hosts[host]?.rules(trueMs + aheadMs) ?? 0;
  const process = new VirtualRun(world, `run job --schedule '${expression}' ${zone} ${limits}`, {
    faults,
    // The run is in a container, which does not know the scheduler's zone.
    environment: { TZ: "UTC" },
    ...(scenario.theme === "old-rules" && { systemZoneRules: { utcOffsetSeconds: offsetMs / 1_000 } }),
    wallAheadMs: world.skippedMs + aheadMs,
    onStart: (command) =>
      work((exitCode) => {
        command.exit(exitCode);
        return command.span.isFinished;
      }),
  });
  void process.ended.then((exitCode) => Object.assign(run, { exitCode, output: process.stderr }));
  return { process, kill: () => process.signal("SIGKILL") };
}

function launchLibrary({ world, scenario, run, faults, work, aheadMs }: LaunchParts): Launched {
  const { expression: schedule, timeZone = "" } = run.start;
  const process = new VirtualApplication(world, { faults, ttlMs, maxStallMs: 0 });
  process.machine.wallAheadMs = world.skippedMs + aheadMs;
  const exit = (exitCode: number, output = ""): void => {
    if (run.exitCode === undefined) Object.assign(run, { exitCode, output });
    process.exit();
  };
  const callback = ({ signal }: { readonly signal: AbortSignal }) =>
    new Promise<void>((resolve, reject) =>
      work((exitCode) => {
        const hasSucceeded = exitCode === 0 && !signal.aborted;
        process.host.after(0, () => (hasSucceeded ? resolve() : reject(new Error("the job has failed"))));
        return hasSucceeded;
      }),
    );
  const key = { schedule, timeZone, dueWithinMs: scenario.dueWithinMs };
  process.holdfast
    .once("job", key, { lockDelayMs: 1_000 }, callback)
    .finally(() => process.holdfast.close())
    .then(
      () => exit(0),
      (error: unknown) => exit(1, String(error)),
    );
  return { process, kill: () => exit(137) };
}
