/**
 * `holdfast run`: runs a command under a lock or semaphore. Waits for the claim, then starts and supervises
 * the command. Releases the claim once all of the command's processes have exited. See
 * docs/reference/run.md for the rules and their rationale.
 */

import type { JobReport } from "../../clients/typescript/protocol/index.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import type { Invocation } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { Acquisition, type RunParts } from "../run/acquisition.ts";
import { Cleanup } from "../run/cleanup.ts";
import { commandEnvironment } from "../run/enclosing.ts";
import { finish, reportKept } from "../run/finish.ts";
import { startAttempt } from "../run/monitoring.ts";
import { isDue, noteHoldOf } from "../run/once.ts";
import { exitCodeBeforeStart, planRun, type RunOptions, type RunPlan } from "../run/plan.ts";
import { checkCommand, isOnTerminal, startChild } from "../run/process/child.ts";
import { ReleaseWatch } from "../run/release-watch.ts";
import { createRunReport } from "../run/report.ts";
import type { Acquired } from "../run/session.ts";
import { supervise } from "../run/supervise.ts";
import { sessionLost } from "../sessions.ts";
import { type StopReason, signalExitCode, watchRunSignals } from "../signals.ts";

export async function run(invocation: Invocation<RunOptions>): Promise<number> {
  return runUnder(invocation, (parts) => new Run(parts).execute());
}

/**
 * Campaigns for leadership and runs the command while elected. Campaigns again whenever leadership is lost.
 * Ends when the command exits on its own or this process is signaled to stop.
 */
export async function elect(invocation: Invocation<RunOptions>): Promise<number> {
  return runUnder({ ...invocation, options: { ...invocation.options, isElection: true } }, async (parts) => {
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
        await sleep(retryDelayMs, signals.untilStopped()).catch(() => undefined);
      }
      isKnown = true;
      const stopSignal = signals.lastStopSignal();
      if (stopSignal !== undefined) return signalExitCode(stopSignal);
    }
  });
}

const retryDelayMs = 1_000;
const transientCodes: ReadonlySet<number> = new Set([exitCodes.unavailable, exitCodes.notAcquired]);

async function runUnder(
  { operands, options, output, argv }: Invocation<RunOptions>,
  start: (parts: RunParts) => Promise<number>,
): Promise<number> {
  const words = operands.filter((word) => word !== undefined);
  const report = createRunReport(output, options);
  // From this point until the claim is released, signals do not terminate this process.
  const signals = watchRunSignals(options.ignore, options.isElection === true && !isOnTerminal());
  let plan: RunPlan | undefined;
  try {
    plan = planRun(options, words, argv);
    // A cluster that the user has named may be restarting. At the default endpoints, there probably is none.
    const client = connect(options, undefined, options.endpoint && { usesFullTimeout: true });
    const cleanup = new Cleanup({ name: plan.name, client, signals, report });
    return await start({ plan, options, client, signals, report, cleanup }).finally(() => cleanup.finish());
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
  }
}

/**
 * How often to verify that a named holder still holds the lock. With a long TTL, the next renewal may be an
 * hour away.
 */
const verifyIntervalMs = 5_000;

/** Polling interval for detecting that an enclosing run has released the hold that this run relies on. */
const coveredPollIntervalMs = 1_000;

/** Returns the report for a run that holds its lock, but fails before its command has started. */
function reportBeforeStart(error: unknown, stopped: AbortSignal): JobReport {
  if (stopped.aborted) return { outcome: "terminated", cause: "signal" };
  const { exitCode, code } =
    error instanceof CliError ? error.failure : { exitCode: undefined, code: undefined };
  if (code === "superseded") return { outcome: "skipped" };
  const isAboutCommand = exitCode === exitCodes.notFound || exitCode === exitCodes.notExecutable;
  return { outcome: "failed", exitCode: isAboutCommand ? exitCode : undefined };
}

class Run {
  readonly #parts: RunParts;
  readonly #acquisition: Acquisition;
  #isStarted = false;
  #hasSurvivors = false;
  /** True if the command was terminated because its lock was lost. */
  isLost = false;

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#acquisition = new Acquisition(parts);
  }

  get hasSession(): boolean {
    return this.#acquisition.hasSession;
  }

  async execute(): Promise<number> {
    const { plan, signals, report } = this.#parts;
    // With a minimum hold time, check that the command is runnable before acquiring. Otherwise a host unable
    // to run the command would lock out the hosts that can run it.
    if (plan.minHoldMs !== undefined) checkCommand(plan.file);
    const stopped = signals.untilStopped();
    try {
      const acquired = await this.#acquisition.acquire(stopped);
      await startAttempt(this.#parts, acquired.session, acquired.held.hold, stopped);
      if (await this.#isDue(acquired, stopped)) return await this.#runCommand(acquired, stopped);
      if (acquired.held.hold.policy.releasedBy === "named-holder") reportKept(this.#parts, acquired.session);
      await this.#acquisition.abandon({ outcome: "skipped" });
      return exitCodes.ok;
    } catch (error) {
      if (!this.#isStarted) await this.#acquisition.abandon(reportBeforeStart(error, stopped));
      if (!stopped.aborted) throw error;
      const { signal, exitCode } = stopped.reason as StopReason;
      report.info("cancelled", `cancelled by ${signal}; the command was not run`, {
        signal,
        lock: plan.name,
      });
      return exitCode;
    } finally {
      if (!this.#hasSurvivors) await this.#acquisition.releaseGuard();
    }
  }

  async #isDue({ session, held, guard }: Acquired, signal: AbortSignal): Promise<boolean> {
    const { client, plan, report } = this.#parts;
    if (plan.once === undefined) return true;
    const request: HttpClient["request"] = (apiRequest) => client.request({ ...apiRequest, signal });
    const hold = noteHoldOf(session, held.hold);
    return isDue({ request, report, hold, marker: plan.once, isShared: guard !== undefined });
  }

  async #runCommand(acquired: Acquired, stopped: AbortSignal): Promise<number> {
    const { plan, client, signals, report } = this.#parts;
    const { held, session, isNested, lockDelayMs, guard } = acquired;
    const { hold } = held;
    const { releasedBy, watchesClaim, watchesSession } = hold.policy;
    const { file, args, ignored, maxHoldMs = Infinity } = plan;
    // If this run relies on an enclosing run's hold, track its maximum hold time locally, because the cluster
    // enforces only the enclosing run's limit.
    const clusterLimitMs = releasedBy === "earlier-holder" ? Infinity : hold.untilMs;
    const maxHoldUntilMs = Math.min(session.clock.now() + maxHoldMs, clusterLimitMs);
    const isTerminal = isOnTerminal();
    const environment = commandEnvironment({
      ...acquired,
      sessionId: session.id,
      endpoints: client.endpoints,
      isMonitored: plan.overdueAfterMs !== undefined,
    });
    // Yield to the event loop so that pending signals are handled before the final check.
    await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    stopped.throwIfAborted();
    for (const status of [session.statusOf(hold.claimId), guard?.()])
      if (status?.kind === "over") throw sessionLost(status.over);
    const watch = watchesClaim ? new ReleaseWatch(client, session, hold.claimId) : undefined;
    const hasOwnSession = !isTerminal && !isNested;
    const termination = {
      signal: `SIG${plan.onLost}`,
      graceMs: plan.graceMs,
      leftMs: session.leftMs(),
    } as const;
    const group = await startChild({
      file,
      args,
      ignored,
      environment,
      hasOwnSession,
      isNested,
      termination,
    });
    this.#isStarted = true;
    report.info("started", `started ${file} (pid ${group.pid})`, { pid: group.pid });
    const supervising = supervise({
      group,
      session,
      hold,
      alsoNeeds: [() => guard?.(), () => watch?.status],
      plan,
      lockDelayMs,
      maxHoldUntilMs,
      isOnTerminal: isTerminal,
      isNested,
      signals,
      report,
    });
    const poll = (): void => {
      if (watchesSession) void session.verify(verifyIntervalMs);
      void watch?.poll(verifyIntervalMs);
    };
    const isPolling = watchesSession || watchesClaim;
    const pollTimer = isPolling
      ? setInterval(poll, watchesSession ? verifyIntervalMs : coveredPollIntervalMs)
      : undefined;
    const end = await supervising
      .catch((error: unknown) => {
        // An error here is a bug in `run`. Nothing supervises the command any longer, so it must not
        // continue.
        group.signal("SIGKILL");
        throw error;
      })
      .finally(() => clearInterval(pollTimer));
    this.#hasSurvivors = end.hasSurvivors;
    const { exitCode, isLost } = await finish(this.#parts, held, end, watch);
    this.isLost = isLost;
    return exitCode;
  }
}
