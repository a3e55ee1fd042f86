/**
 * `holdfast run`: runs a command under a lock or semaphore. Waits for the claim, then starts and supervises
 * the command. Releases the claim once all of the command's processes have exited. See
 * docs/reference/run.md for the rules and their rationale.
 */

import { sleep, untilAborted } from "../../clients/typescript/transport/index.ts";
import type { Invocation } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect } from "../http-client.ts";
import { createOutput } from "../output.ts";
import type { RunParts } from "../run/acquisition.ts";
import { Cleanup } from "../run/cleanup.ts";
import { readEnclosing } from "../run/enclosing.ts";
import { processHost, type RunHost } from "../run/host.ts";
import { exitCodeBeforeStart, planRun, type RunOptions, type RunPlan } from "../run/plan.ts";
import { capThreadPool } from "../run/process/reserves.ts";
import { createRunReport, withOverloadNotice } from "../run/report.ts";
import { Run } from "../run/run.ts";
import { type ScheduledRun, scheduledRunOf, scheduleOf } from "../run/schedule.ts";
import { signalExitCode, watchRunSignals } from "../signals.ts";
import { flush, isBackedUp, queueWrites } from "../stderr-queue.ts";

export async function run(invocation: Invocation<RunOptions>, host = processHost): Promise<number> {
  return runUnder(host, invocation, async (parts, scheduled) => {
    const { plan, options, report, signals } = parts;
    const retryUntilMs = options.hasExplicitTimeout === true ? 0 : (scheduled?.retryUntilMs ?? 0);
    for (let { waitMs } = plan; ; ) {
      let attempt: Run | undefined;
      try {
        const stopped = signals.untilStopped();
        const schedule = scheduled && (await scheduleOf(parts, scheduled, stopped));
        stopped.throwIfAborted();
        attempt = new Run({ ...parts, plan: { ...plan, waitMs, schedule } });
        return await attempt.execute();
      } catch (error) {
        const earlySignal = attempt === undefined ? signals.lastStopSignal() : undefined;
        if (earlySignal !== undefined) return signalExitCode(earlySignal);
        const leftMs = retryUntilMs - host.readClocks().wallMs;
        if (attempt?.isStarted === true || !isOutage(error) || leftMs <= retryDelayMs) throw error;
        // Other hosts may have skipped because of this hold, so this host must not skip because of it too.
        if (attempt?.wasGranted === true && waitMs !== undefined) waitMs = Math.max(waitMs, leftMs);
        report.hint("again", `${plan.name}: trying again: ${error.failure.detail}`);
      }
      await sleep(retryDelayMs, signals.untilStopped(), host).catch(() => undefined);
      const stopSignal = signals.lastStopSignal();
      if (stopSignal !== undefined) return signalExitCode(stopSignal);
    }
  });
}

/** Waiting does not fix these. */
const configurationCodes: ReadonlySet<string> = new Set([
  "two-clusters",
  "wrong-cluster",
  "tls-required",
  "untrusted",
  "config-conflict",
]);

function isOutage(error: unknown): error is CliError {
  return (
    error instanceof CliError &&
    error.failure.exitCode === exitCodes.unavailable &&
    !configurationCodes.has(error.failure.code)
  );
}

/**
 * Campaigns for leadership and runs the command while elected. Campaigns again whenever leadership is lost.
 * Ends when the command exits on its own or this process is signaled to stop.
 */
export async function elect(invocation: Invocation<RunOptions>, host = processHost): Promise<number> {
  return runUnder(
    host,
    { ...invocation, options: { ...invocation.options, isElection: true } },
    async (parts) => {
      const { plan, report, signals } = parts;
      let isOutageReported = false;
      for (let isKnown = false; ; ) {
        const attempt = new Run(parts);
        try {
          const exitCode = await attempt.execute();
          if (!attempt.isLost) return exitCode;
          report.warn("again", `${plan.name}: lost leadership; campaigning again`);
          isOutageReported = false;
        } catch (error) {
          isKnown ||= attempt.hasSession;
          const isTransient = error instanceof CliError && transientCodes.has(error.failure.exitCode);
          // If the cluster has never responded, the cause is probably a wrong address rather than an outage.
          if (!isKnown || !isTransient) throw error;
          const text = `${plan.name}: campaigning again: ${error.failure.detail}`;
          if (isOutageReported) report.info("again", text);
          else report.warn("again", text);
          isOutageReported = true;
          await sleep(retryDelayMs, signals.untilStopped(), host).catch(() => undefined);
        }
        isKnown = true;
        const stopSignal = signals.lastStopSignal();
        if (stopSignal !== undefined) return signalExitCode(stopSignal);
      }
    },
  );
}

const retryDelayMs = 1_000;
const transientCodes: ReadonlySet<number> = new Set([exitCodes.unavailable, exitCodes.notAcquired]);

async function runUnder(
  host: RunHost,
  { operands, options, output, argv }: Invocation<RunOptions>,
  start: (parts: RunParts, scheduled: ScheduledRun | undefined) => Promise<number>,
): Promise<number> {
  capThreadPool();
  const words = operands.filter((word) => word !== undefined);
  const { env, stderr } = host.process;
  const report = createRunReport(host, output, options);
  // From this point until the claim is released, signals do not terminate this process.
  const signals = watchRunSignals(host, options.ignore, options.isElection === true && !host.isOnTerminal());
  const stopQueueing = queueWrites(stderr);
  let plan: RunPlan | undefined;
  try {
    const scheduled = await scheduledRunOf(options, host);
    plan = planRun(options, words, argv);
    const retryUntilMs = options.hasExplicitTimeout === true ? undefined : scheduled?.retryUntilMs;
    const timeout = Math.min(
      options.timeout,
      Math.max((retryUntilMs ?? Infinity) - host.readClocks().wallMs, 5_000),
    );
    // Cron would mail the notice from every host.
    const isQuiet = (plan.once ?? scheduled) !== undefined && !stderr.isTTY && !report.isVerbose;
    const { note } = createOutput(options.output ?? "text", stderr);
    const notify: typeof note = (event, text) => {
      if (!isQuiet && !isBackedUp(stderr)) note(event, text);
    };
    const client = connect({ ...options, timeout }, undefined, {
      // A cluster that the user has named may be restarting. At the default endpoints, there probably is none.
      ...((options.endpoint ?? scheduled) && { usesFullTimeout: true }),
      host: withOverloadNotice(host, notify),
      note: notify,
    });
    const cleanup = new Cleanup({ name: plan.name, client, signals, report });
    const parts = { host, enclosing: readEnclosing(env), plan, options, client, signals, report, cleanup };
    const stopSignal = signals.lastStopSignal();
    if (stopSignal !== undefined) return signalExitCode(stopSignal);
    return await start(parts, scheduled).finally(() => cleanup.finish());
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const { failure } = error;
    const exitCode = exitCodeBeforeStart(failure, plan?.notAcquiredCodes);
    // Always warn on `superseded`: a skipped deploy must not look like a completed one.
    const log = failure.code === "superseded" ? report.warn : report.hint;
    if (exitCode === exitCodes.ok)
      log("skipped", `skipped: ${failure.detail.replace(/\n\s*(?=[A-Z])/g, ". ").replace(/\n\s*/g, ", ")}`);
    else report.failure({ ...failure, exitCode });
    return exitCode;
  } finally {
    await untilAborted(flush(stderr), signals.untilStopped()).catch(report.flushBriefly);
    stopQueueing();
  }
}
