/** One pass of `holdfast run` or `elect`: acquires the claim, supervises the command, and ends the hold. */

import { errorMessageOf } from "../../base/error-message.ts";
import type { OutcomeReport } from "../../clients/typescript/protocol/index.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { sessionLost } from "../sessions.ts";
import type { StopReason } from "../signals.ts";
import { Acquisition, type RunParts } from "./acquisition.ts";
import { commandEnvironment } from "./enclosing.ts";
import { finish, reportKept } from "./finish.ts";
import { Monitoring } from "./monitoring.ts";
import { checkCommand } from "./process/child.ts";
import { captureStderr, type StderrTail } from "./process/stderr-tail.ts";
import { ReleaseWatch } from "./release-watch.ts";
import type { Acquired } from "./session.ts";
import { StepLease } from "./step-lease.ts";
import { firstTermination, supervise } from "./supervise.ts";

/**
 * How often to verify that a named holder still holds the lock. With a long TTL, the next renewal may be an
 * hour away.
 */
const verifyIntervalMs = 5_000;

/** Polling interval for detecting that an enclosing run has released the hold that this run relies on. */
const coveredPollIntervalMs = 1_000;

/** Returns the report for a run that holds its lock, but fails before its command has started. */
function reportBeforeStart(error: unknown, stopped: AbortSignal): OutcomeReport {
  if (stopped.aborted) return { outcome: "terminated", cause: "signal" };
  const { exitCode, code } =
    error instanceof CliError ? error.failure : { exitCode: undefined, code: undefined };
  if (code === "superseded") return { outcome: "skipped" };
  const isAboutCommand = exitCode === exitCodes.notFound || exitCode === exitCodes.notExecutable;
  return { outcome: "failed", exitCode: isAboutCommand ? exitCode : undefined };
}

/**
 * With a minimum hold time, checks that the command is runnable before acquiring. Otherwise a host unable to run
 * the command would lock out the hosts that can run it.
 */
function commandErrorOf({ minHoldMs, file }: RunParts["plan"]): unknown {
  try {
    return minHoldMs === undefined ? undefined : checkCommand(file);
  } catch (error) {
    return error;
  }
}

export class Run {
  readonly #parts: RunParts;
  readonly #acquisition: Acquisition;
  readonly #commandError: unknown;
  #stderr: StderrTail | undefined;
  #stepLease: StepLease | undefined;
  isStarted = false;
  #hasSurvivors = false;
  /** True if the command was terminated because its lock was lost. */
  isLost = false;

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#commandError = commandErrorOf(parts.plan);
    const minHoldMs = this.#commandError === undefined ? parts.plan.minHoldMs : undefined;
    this.#acquisition = new Acquisition({ ...parts, plan: { ...parts.plan, minHoldMs } });
  }

  get wasGranted(): boolean {
    return this.#acquisition.wasGranted;
  }

  get hasSession(): boolean {
    return this.#acquisition.hasSession;
  }

  async execute(): Promise<number> {
    const { plan, signals, report } = this.#parts;
    // A monitored job acquires its lock anyway, to report the failure.
    if (this.#commandError !== undefined && (plan.overdueAfterMs ?? plan.schedule) === undefined)
      throw this.#commandError;
    const stopped = signals.untilStopped();
    let monitoring: Monitoring | undefined;
    try {
      const acquired = await this.#acquisition.acquire(stopped);
      monitoring = new Monitoring(this.#parts, acquired.session, acquired.held.hold);
      if (await monitoring.start(stopped, acquired.guard !== undefined))
        return await this.#runCommand(acquired, monitoring, stopped);
      if (acquired.held.hold.policy.releasedBy === "named-holder") reportKept(this.#parts, acquired.session);
      await this.#acquisition.abandon({ outcome: "skipped" }, monitoring);
    } catch (error) {
      if (monitoring !== undefined && error instanceof CliError) monitoring.error = error.failure.detail;
      if (!this.isStarted) await this.#acquisition.abandon(reportBeforeStart(error, stopped), monitoring);
      if (!stopped.aborted) throw this.#commandError ?? error;
      const { signal, exitCode } = stopped.reason as StopReason;
      report.info("cancelled", `cancelled by ${signal}; the command was not run`, {
        signal,
        lock: plan.name,
      });
      return exitCode;
    } finally {
      // If supervision has failed, the command's processes may not have exited.
      await Promise.all([
        this.#endStderr(),
        monitoring?.attempt.close(),
        this.#stepLease?.close(!this.isStarted),
      ]);
      if (!this.#hasSurvivors) await this.#acquisition.releaseGuard();
    }
    if (this.#commandError !== undefined) throw this.#commandError;
    return exitCodes.ok;
  }

  async #captureStderr(): Promise<void> {
    try {
      this.#stderr = await captureStderr();
    } catch (error) {
      const text = `warning: stderr is not kept, which takes tee, mkfifo and a writable TMPDIR: ${errorMessageOf(error)}`;
      this.#parts.report.warn("stderr-not-kept", text);
    }
  }

  async #endStderr(): Promise<string | undefined> {
    const stderr = this.#stderr;
    this.#stderr = undefined;
    return stderr?.end();
  }

  async #runCommand(acquired: Acquired, monitoring: Monitoring, stopped: AbortSignal): Promise<number> {
    if (this.#commandError !== undefined) throw this.#commandError;
    const { host, plan, client, signals, report } = this.#parts;
    const { held, session, isNested, lockDelayMs, guard } = acquired;
    const { hold } = held;
    const { releasedBy, watchesClaim, watchesSession } = hold.policy;
    const { file, args, ignored, maxHoldMs = Infinity } = plan;
    const stepLease = new StepLease(this.#parts, acquired);
    this.#stepLease = stepLease;
    if (session.kind === "named") await stepLease.open(stopped);
    // If this run relies on an enclosing run's hold, track its maximum hold time locally, because the cluster
    // enforces only the enclosing run's limit.
    const clusterLimitMs = releasedBy === "earlier-holder" ? Infinity : hold.untilMs;
    const maxHoldUntilMs = Math.min(session.clock.now() + maxHoldMs, clusterLimitMs);
    const isTerminal = host.isOnTerminal();
    const context = {
      ...acquired,
      sessionId: session.id,
      endpoints: client.endpoints,
      isMonitored: monitoring.isMonitored,
      note: monitoring.note,
      scheduledAt: plan.schedule && monitoring.marker?.note,
    };
    const environment = commandEnvironment(context, host.process.env);
    if (plan.keepsStderr) await this.#captureStderr();
    // The messages so far should precede the command's output.
    await report.flushBriefly();
    // Yield to the event loop so that pending signals are handled before the final check.
    await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    stopped.throwIfAborted();
    for (const status of [session.statusOf(hold.claimId), stepLease.status, guard?.()])
      if (status?.kind === "over") throw sessionLost(status.over);
    const watch = watchesClaim ? new ReleaseWatch(client, session, hold.claimId) : undefined;
    const hasOwnSession = !isTerminal && !isNested;
    const alsoNeeds = [() => guard?.(), () => watch?.status];
    const terms = { host, session, hold, stepLease, alsoNeeds, plan, lockDelayMs, maxHoldUntilMs };
    const group = await host.startChild({
      file,
      args,
      ignored,
      environment,
      stderrFd: this.#stderr?.fd,
      hasOwnSession,
      isNested,
      termination: firstTermination(terms),
    });
    this.isStarted = true;
    report.info("started", `started ${file} (pid ${group.pid})`, { pid: group.pid });
    const supervising = supervise({ ...terms, group, isOnTerminal: isTerminal, isNested, signals, report });
    const pollEveryMs = watchesSession ? verifyIntervalMs : coveredPollIntervalMs;
    const poll = (): void => {
      if (watchesSession) void session.verify(verifyIntervalMs);
      void watch?.poll(verifyIntervalMs);
      cancelPoll = host.after(pollEveryMs, poll);
    };
    let cancelPoll = watchesSession || watchesClaim ? host.after(pollEveryMs, poll) : undefined;
    const end = await supervising
      .catch((error: unknown) => {
        // An error here is a bug in `run`. Nothing supervises the command any longer, so it must not
        // continue.
        group.signal("SIGKILL");
        throw error;
      })
      .finally(() => cancelPoll?.());
    // After a success, nothing may delay its record.
    void stepLease.close(!end.hasSurvivors);
    if (end.child?.code !== 0 || end.cause !== undefined) monitoring.error = await this.#endStderr();
    this.#hasSurvivors = end.hasSurvivors;
    const { exitCode, isLost } = await finish({ ...this.#parts, monitoring }, held, end, watch);
    this.isLost = isLost;
    return exitCode;
  }
}
