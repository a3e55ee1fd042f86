/**
 * `holdfast run`: runs a command under a lock or semaphore. Waits for the claim, then starts and supervises
 * the command. Releases the claim once the command's whole process group has exited. See
 * docs/reference/run.md for the rules and their rationale.
 */

import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { sleep } from "../../clients/typescript/abort.ts";
import type { Hold } from "../../clients/typescript/hold.ts";
import { type JobHold, recordJob } from "../../clients/typescript/jobs.ts";
import { endClaim } from "../../clients/typescript/long-poll.ts";
import type { ClientSession } from "../../clients/typescript/session.ts";
import { type HeldClaim, sessionLost } from "../claims.ts";
import type { Invocation } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age, formatNoteLine } from "../messages.ts";
import { Acquisition, enclosingHolder, isKeptByNamedHolder, type RunParts } from "../run/acquisition.ts";
import { checkCommand, isOnTerminal, startGroup, startWitness } from "../run/child-group.ts";
import { isDue } from "../run/once.ts";
import { childExitCode, exitCodeBeforeStart, planRun, type RunOptions, type RunPlan } from "../run/plan.ts";
import { ReleaseWatch } from "../run/release-watch.ts";
import { createRunReport } from "../run/report.ts";
import { retryUntilDecided } from "../run/retry.ts";
import { type Acquired, childEnvironment } from "../run/session.ts";
import { type SupervisionEnd, supervise } from "../run/supervise.ts";
import { type StopReason, signalExitCode, watchRunSignals } from "../signals.ts";

export async function run(invocation: Invocation<RunOptions>): Promise<number> {
  return runUnder(invocation, (parts) => new Run(parts).execute());
}

/**
 * Campaigns for leadership and runs the command while elected. Campaigns again whenever leadership is lost.
 * Ends when the command exits on its own or this process is signaled to stop.
 */
export async function elect(invocation: Invocation<RunOptions>): Promise<number> {
  return runUnder(invocation, async (parts) => {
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
  const signals = watchRunSignals(options.ignore);
  let plan: RunPlan | undefined;
  try {
    plan = planRun(options, words, argv);
    return await start({ plan, options, client: connect(options), signals, report });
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

/** Exit codes for a command that was terminated because its hold was about to end. */
const endedCodes = { "max-hold": exitCodes.maxHold, revoked: exitCodes.lost } as const;

/** Timeout for acknowledging that a hold has ended. */
const acknowledgeMsMax = 2_000;

/**
 * How often to verify that a named holder still holds the lock. With a long TTL, the next renewal may be an
 * hour away.
 */
const verifyIntervalMs = 5_000;

/** Polling interval for detecting that an enclosing run has released the hold that this run relies on. */
const coveredPollIntervalMs = 1_000;

class Run {
  readonly #parts: RunParts;
  readonly #acquisition: Acquisition;
  #isStarted = false;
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
      if (await this.#isDue(acquired, stopped)) return await this.#runCommand(acquired, stopped);
      if (isKeptByNamedHolder(this.#parts) && !acquired.held.isCovered)
        this.#reportKept(plan.name, acquired.session);
      await this.#acquisition.abandon();
      return exitCodes.ok;
    } catch (error) {
      if (!this.#isStarted) await this.#acquisition.abandon();
      if (!stopped.aborted) throw error;
      const { signal, exitCode } = stopped.reason as StopReason;
      report.info("cancelled", `cancelled by ${signal}; the command was not run`, {
        signal,
        lock: plan.name,
      });
      return exitCode;
    } finally {
      await this.#acquisition.releaseGuard();
    }
  }

  async #isDue({ session, held, guard }: Acquired, signal: AbortSignal): Promise<boolean> {
    const { client, plan, report } = this.#parts;
    if (plan.once === undefined) return true;
    const request: HttpClient["request"] = (apiRequest) => client.request({ ...apiRequest, signal });
    const hold = jobHoldOf(session, held.hold);
    return isDue({ request, report, hold, job: plan.once, isShared: guard !== undefined });
  }

  async #runCommand(acquired: Acquired, stopped: AbortSignal): Promise<number> {
    const { plan, client, signals, report } = this.#parts;
    const { held, session, isNested, lockDelayMs, guard } = acquired;
    const { hold, isCovered } = held;
    const { file, args, ignored, maxHoldMs = Infinity } = plan;
    // If this run relies on an enclosing run's hold, track its maximum hold time locally, because the cluster
    // enforces only the enclosing run's limit.
    const maxHoldUntilMs = Math.min(session.clock.now() + maxHoldMs, isCovered ? Infinity : hold.untilMs);
    const isTerminal = isOnTerminal();
    const environment = childEnvironment(acquired, client);
    // Yield to the event loop so that pending signals are handled before the final check.
    await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    stopped.throwIfAborted();
    for (const status of [session.statusOf(hold.claimId), guard?.()])
      if (status?.kind === "over") throw sessionLost(status.over);
    const watch =
      isCovered || isKeptByNamedHolder(this.#parts)
        ? new ReleaseWatch(client, session, hold.claimId)
        : undefined;
    const isOwnGroup = !isTerminal && !isNested;
    const group = await startGroup({ file, args, ignored, environment, isOwnGroup });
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
      witness: isOwnGroup ? startWitness() : undefined,
      signals,
      report,
    });
    const poll = (): void => {
      if (session.isNamedHolder) void session.verify(verifyIntervalMs);
      void watch?.poll(verifyIntervalMs);
    };
    const isPolling = session.isNamedHolder || watch !== undefined;
    const pollTimer = isPolling
      ? setInterval(poll, session.isNamedHolder ? verifyIntervalMs : coveredPollIntervalMs)
      : undefined;
    const end = await supervising
      .catch((error: unknown) => {
        // An error here is a bug in `run`. The lock is no longer being renewed, so the command must not
        // continue.
        group.signal("SIGKILL");
        throw error;
      })
      .finally(() => clearInterval(pollTimer));
    return await this.#finish(held, end, watch);
  }

  async #finish(held: HeldClaim, end: SupervisionEnd, watch: ReleaseWatch | undefined): Promise<number> {
    const { client, report, signals } = this.#parts;
    const stopped = signals.untilStopped();
    const { hold, isCovered } = held;
    const { name, claimId } = hold;
    const { cause, session } = end;
    const stopSignal = signals.lastStopSignal();
    const isKept = watch !== undefined;
    // No release will be sent, so check explicitly that the lock was held until the end.
    if (isKept && cause === undefined)
      await Promise.all([
        session.isNamedHolder && session.verify(acknowledgeMsMax),
        watch.poll(acknowledgeMsMax),
      ]);
    watch?.stop();
    // The command no longer relies on the hold, so it is safe to acknowledge that the hold has ended.
    session.remove(hold);
    if (cause?.kind === "lost") {
      // The process group has exited. Only now is it safe to acknowledge the end of the hold. The
      // acknowledgment lets the next client acquire the lock (Guarantees §4).
      if (cause.over.kind !== "lapsed" || !cause.isOwnLease) {
        if (session.isOwn) await session.verify(acknowledgeMsMax);
        await session.close();
      } else if (!isCovered) {
        await Promise.race([session.releaseInTheEnd(claimId), sleep(acknowledgeMsMax)]);
      }
      const isMaxHold = cause.over.kind === "claim-ended" && cause.over.reason === "max-hold";
      this.isLost = !isMaxHold;
      return isMaxHold ? exitCodes.maxHold : exitCodes.lost;
    }
    this.isLost = cause?.kind === "revoked";
    const endCode = cause === undefined ? childExitCode(end.child) : endedCodes[cause.kind];
    // The lease may expire during the requests below. That is harmless, because the command no longer needs
    // the lease.
    const status = watch?.status ?? session.statusOf(claimId);
    const isSuccess = cause === undefined && endCode === exitCodes.ok;
    const ownCode = isSuccess ? await this.#recordDone(hold, session, { stopSignal, stopped }) : endCode;
    if (typeof ownCode !== "number") {
      if (!isKept) await session.close();
      return this.#reportUnprotected(ownCode.lost);
    }
    if (isKept) {
      if (status.kind !== "held")
        return this.#reportUnprotected(`${enclosingHolder(this.#parts)} lost ${name}`);
      if (!isCovered) this.#reportKept(name, session);
      return ownCode;
    }
    const outcome = await retryUntilDecided(session, stopped, ({ timeoutMs, signal }) =>
      endClaim(client.request, session.id, claimId, timeoutMs, signal),
    );
    if (outcome.kind === "lost") {
      await session.close();
      return cause === undefined ? this.#reportUnprotected(outcome.detail) : ownCode;
    }
    if (outcome.kind === "undecided") {
      if (status.kind === "over") return this.#reportUnprotected(outcome.detail);
      const text = `could not release ${name}; it expires within ${age(outcome.leftMs)}: ${outcome.detail}`;
      report.warn("unreleased", text, { lock: name, leftMs: Math.floor(outcome.leftMs) });
      return ownCode;
    }
    await session.close();
    report.info("released", `released ${name}`, { lock: name });
    return ownCode;
  }

  /**
   * Records a `--once` or `--newer` job as done after the command has succeeded. Returns the exit code or, if
   * the lock was lost, the reason for the loss.
   */
  async #recordDone(
    hold: Hold,
    session: ClientSession,
    {
      stopSignal,
      stopped,
    }: { readonly stopSignal: NodeJS.Signals | undefined; readonly stopped: AbortSignal },
  ): Promise<number | { readonly lost: string }> {
    const { client, plan, report } = this.#parts;
    const { once } = plan;
    const { name } = hold;
    if (once === undefined) return exitCodes.ok;
    if (stopSignal !== undefined) {
      // Exit code 0 does not prove that the work is complete. Many programs exit with 0 when signaled to
      // stop, for example at shutdown.
      const text = `${name}: the command exited with 0 but was interrupted by ${stopSignal}, so ${formatNoteLine(once.note)} is not recorded as done`;
      report.warn("unnoted", text, { lock: name, signal: stopSignal });
      return signalExitCode(stopSignal);
    }
    const written = await retryUntilDecided(session, stopped, (limits) =>
      recordJob((apiRequest) => client.request({ ...apiRequest, ...limits }), jobHoldOf(session, hold), once),
    );
    if (written.kind === "done") return exitCodes.ok;
    if (written.kind === "lost") return { lost: written.detail };
    const text = `${name}: the command succeeded, but its completion could not be recorded, so it may run again: ${written.detail}`;
    report.warn("unnoted", text, { lock: name });
    return exitCodes.unavailable;
  }

  /**
   * Reports that the claim remains held. Only `holdfast release --as` releases it, because another command of
   * the same named holder may be working under it.
   */
  #reportKept(name: string, session: ClientSession): void {
    const leftMs = session.leftMs();
    const { as = "" } = this.#parts.options;
    const text = `${name} remains held by ${printable(as)} for ${age(leftMs)}: release it with \`holdfast release --as ${shellQuote(as)}\``;
    this.#parts.report.info("kept", text, { lock: name, leftMs: Math.floor(leftMs) });
  }

  #reportUnprotected(why: string): number {
    const { plan, report } = this.#parts;
    const { name } = plan;
    const detail = `${name} was lost while the command was running, so it ran unprotected: ${why}`;
    report.failure({ exitCode: exitCodes.lost, code: "claim-lost", detail, fields: { lock: name } });
    return exitCodes.lost;
  }
}

function jobHoldOf({ id: sessionId }: ClientSession, { claimId, revision: seen, names }: Hold): JobHold {
  return { sessionId, claimId, lock: names[0] ?? "", seen };
}
