/**
 * Acquires everything that `holdfast run` needs before its command starts: a session and the claim. A job
 * that shares its hold with other jobs also gets a guard lock.
 */

import { basename } from "node:path";
import type { HeldClaimView, WaitingClaimView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import type { ClaimScope } from "../../clients/typescript/acquire/index.ts";
import type { OutcomeReport } from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { deriveController } from "../../clients/typescript/transport/index.ts";
import {
  isInvalidField,
  isOnlyPermits,
  parseProblem,
  requestedResources,
} from "../../clients/typescript/values/index.ts";
import { abandon, type ClaimRequest, claim, type HeldClaim, releaseMsMax, WaitDeadline } from "../claims.ts";
import { CliError } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import { age, formatWaiting } from "../messages.ts";
import { openSession } from "../sessions.ts";
import type { RunSignals } from "../signals.ts";
import { isOrphanedIn } from "./borrowers.ts";
import type { Cleanup } from "./cleanup.ts";
import type { Enclosing } from "./enclosing.ts";
import type { RunHost } from "./host.ts";
import { Monitoring } from "./monitoring.ts";
import { claimNested, enclosingHolds } from "./nesting.ts";
import { freeGuardOf } from "./once.ts";
import type { RunOptions, RunPlan } from "./plan.ts";
import { agedBy, type RunReport, remind } from "./report.ts";
import { type Acquired, lockDelayOf, openRunSession, type RunSession } from "./session.ts";

export interface RunParts {
  readonly host: RunHost;
  readonly enclosing: Enclosing;
  readonly plan: RunPlan;
  readonly options: RunOptions;
  readonly client: HttpClient;
  readonly signals: RunSignals;
  readonly report: RunReport;
  readonly cleanup: Cleanup;
}

/** Describes the holder of a lock that is held on this run's behalf rather than by the run itself. */
export function enclosingHolder({ options: { as } }: RunParts): string {
  return as === undefined ? "the enclosing run" : printable(as);
}

/** If a monitored job hangs, it becomes overdue. Its spare hosts are not a second problem. */
function isStandby({ plan }: RunParts): boolean {
  return plan.isElection || (plan.schedule ?? (plan.once && plan.overdueAfterMs)) !== undefined;
}

function needsGuard({ plan }: RunParts, { hold }: HeldClaim): boolean {
  return (plan.once ?? plan.schedule) !== undefined && hold.policy.releasedBy !== "caller";
}

/** The request fields shared by the main claim and the claim for the `--once` guard lock. */
type Waiting = Pick<ClaimRequest, "client" | "deadline" | "waiting" | "metadata">;

export class Acquisition {
  readonly #parts: RunParts;
  readonly #startedMs: number;
  readonly #deadline: WaitDeadline;
  #session: ClientSession | undefined;
  /** When the lease of the most recently reopened session started, on that session's clock. */
  #replacedAtMs: number | undefined;
  #held: HeldClaim | undefined;
  #guardSession: ClientSession | undefined;
  #guardHeld: HeldClaim | undefined;

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#deadline = new WaitDeadline(parts.plan.waitMs);
    this.#startedMs = this.#nowMs();
  }

  #nowMs(): number {
    return this.#parts.host.readClocks().monotonicMs;
  }

  get wasGranted(): boolean {
    return this.#held !== undefined;
  }

  get hasSession(): boolean {
    return this.#session !== undefined;
  }

  /**
   * Rejects with CliError or with the signal's reason. After any rejection, the caller must call `abandon`.
   */
  async acquire(signal: AbortSignal): Promise<Acquired> {
    let opened = await this.#open(signal);
    for (;;) {
      try {
        const acquired = await this.#acquireIn(opened, signal);
        if (acquired !== "orphaned") return acquired;
      } catch (error) {
        if (!(await this.#isClosedByOuterRun(error, opened.session, signal))) {
          opened = await this.#reopen(error, opened.session, signal);
          continue;
        }
      }
      await Promise.all([this.releaseGuard(), abandon(this.#parts.client, opened.session, this.#held)]);
      this.#held = undefined;
      opened = await this.#open(signal);
    }
  }

  /** Gives up the claim and the session. If the claim was granted, `jobReport` says why no command ran. */
  async abandon(jobReport: OutcomeReport, started?: Monitoring): Promise<void> {
    const session = this.#session;
    const held = this.#held;
    if (session === undefined) return;
    const { isElection, schedule } = this.#parts.plan;
    // With a long TTL, a run that will try again times out before its lease lapses. Its claim must not stay
    // behind.
    const mayRetry =
      held === undefined
        ? isElection || schedule !== undefined
        : schedule !== undefined && held.hold.policy.releasedBy === "caller";
    // Without its guard lock, a job has made no attempt.
    const lacksGuard = held !== undefined && needsGuard(this.#parts, held) && this.#guardHeld === undefined;
    if (session.hasLapsed || (mayRetry && jobReport.outcome === "failed" && jobReport.exitCode === undefined))
      return this.#freeInBackground(
        session,
        held,
        lacksGuard ? undefined : (started?.complete(jobReport) ?? jobReport),
      );
    if (held !== undefined && !lacksGuard)
      await (started ?? new Monitoring(this.#parts, session, held.hold)).maybeSend(jobReport, releaseMsMax);
    await abandon(this.#parts.client, session, held);
  }

  async releaseGuard(): Promise<void> {
    const [session, held] = [this.#guardSession, this.#guardHeld];
    this.#guardSession = this.#guardHeld = undefined;
    if (session?.hasLapsed === true) this.#freeInBackground(session, held);
    else await session?.close();
  }

  /** A claim that was still waiting is already being withdrawn (`pending-claim.ts`). */
  #freeInBackground(session: ClientSession, held: HeldClaim | undefined, jobReport?: OutcomeReport): void {
    if (held?.hold.policy.releasedBy === "caller")
      void session.releaseWithRetry(held.hold.claimId, jobReport);
    this.#parts.cleanup.add(session);
  }

  async #open(signal: AbortSignal): Promise<RunSession> {
    const opened = await openRunSession({ ...this.#parts, wanted: this.#parts.plan.wanted, signal });
    this.#session = opened.session;
    this.#parts.cleanup.resetLimit();
    return opened;
  }

  /**
   * Replaces a session that lapsed during an outage, retrying until `--timeout` expires. This is safe because
   * nothing relies on the session before the command starts.
   */
  async #reopen(error: unknown, lapsed: ClientSession, signal: AbortSignal): Promise<RunSession> {
    const { client, report } = this.#parts;
    const isLapse = error instanceof CliError && error.failure.code === "lapsed";
    const { nowMs, renewedAtMs } = lapsed.lease();
    const leftMs = Math.floor(client.timeoutMs - (nowMs - renewedAtMs));
    // If a replacement session lapses without a single renewal, do not replace it again. Otherwise this could
    // loop forever.
    if (!isLapse || leftMs <= 0 || renewedAtMs === this.#replacedAtMs) throw error;
    report.info("session", `the session lease lapsed; retrying for up to ${age(leftMs)} (--timeout)`);
    this.#freeInBackground(lapsed, this.#held);
    this.#held = undefined;
    await this.releaseGuard();
    const { controller, release } = deriveController(signal);
    const cancelTimer = client.host.after(leftMs, () => controller.abort(error));
    const opened = await this.#open(controller.signal).finally(() => {
      cancelTimer();
      release();
    });
    this.#replacedAtMs = opened.session.lease().renewedAtMs;
    return opened;
  }

  async #isClosedByOuterRun(error: unknown, { id }: ClientSession, signal: AbortSignal): Promise<boolean> {
    const hasEnded = error instanceof CliError && error.failure.code === "session-expired";
    return hasEnded && isOrphanedIn(this.#parts, id, signal);
  }

  /** Returns "orphaned" if the outer run may close the session without seeing the claim (`borrowers.ts`). */
  async #acquireIn(opened: RunSession, signal: AbortSignal): Promise<Acquired | "orphaned"> {
    const { plan, client, options } = this.#parts;
    const { session } = opened;
    const sentAtMs = session.clock.now();
    // Discover all node addresses for the command's environment. A nested run can then reach the cluster even
    // if this node is down.
    const [lockDelayMs, holds] = await Promise.all([
      options.lockDelay ?? lockDelayOf(client, session, signal),
      session.kind === "own" ? [] : enclosingHolds(this.#parts, signal),
      client.learnMembers(),
    ]);
    this.#warnOfGrace(lockDelayMs);
    const { wanted, maxHoldMs, minHoldMs, schedule } = plan;
    const { latest, newer } = options;
    const rank = { latest, latestNumber: latest === undefined ? undefined : newer };
    // Permits are always released when the command that acquired them exits.
    const scope: ClaimScope = options.as === undefined || isOnlyPermits(wanted) ? "run" : "named-holder";
    const request = {
      session,
      wanted,
      lockDelayMs,
      maxHoldMs,
      minHoldMs,
      ...rank,
      schedule,
      scope,
      isStandby: isStandby(this.#parts),
      signal,
    };
    const isOrphaned = (): Promise<boolean> => isOrphanedIn(this.#parts, session.id, signal);
    // Check as soon as a claim is queued, so that it keeps its position if the outer run ends meanwhile.
    const earlyChecks = new Map<string | undefined, Promise<boolean | undefined>>();
    const { owner, ...held } = await this.#wait(plan.name, (shared) => {
      const waiting: Waiting["waiting"] = (queued) => {
        if (!earlyChecks.has(queued.claimId))
          earlyChecks.set(
            queued.claimId,
            isOrphaned().catch(() => undefined),
          );
        shared.waiting(queued);
      };
      return claimNested({ ...request, ...shared, waiting, owner: opened.owner }, { holds, sentAtMs });
    });
    this.#held = held;
    if ((await earlyChecks.get(held.hold.claimId)) ?? (await isOrphaned())) return "orphaned";
    this.#reportAcquired(held);
    const claimIds = [...new Set([...holds, held.hold].map(({ claimId }) => claimId))];
    const acquired = { ...opened, owner, held, lockDelayMs, claimIds, guard: undefined };
    return needsGuard(this.#parts, held) ? this.#guard(acquired, holds, signal) : acquired;
  }

  /**
   * Acquires the guard lock that serializes jobs under a shared hold. Uses a separate session, because the
   * shared session outlives this process and would keep the guard lock held after a crash.
   */
  async #guard(
    acquired: Acquired,
    enclosing: readonly HeldClaimView[],
    signal: AbortSignal,
  ): Promise<Acquired> {
    const { client, options } = this.#parts;
    const { held, lockDelayMs, claimIds } = acquired;
    const { clock } = acquired.session;
    const session = await openSession(client, { ttlMs: undefined, label: options.label, signal, clock });
    this.#guardSession = session;
    const name = freeGuardOf(held.hold.names[0] ?? "", enclosing);
    const request = {
      session,
      wanted: requestedResources(name),
      lockDelayMs,
      maxHoldMs: undefined,
      owner: undefined,
      scope: "session",
      isStandby: isStandby(this.#parts),
      signal,
    } as const;
    this.#guardHeld = await this.#wait(name, (waiting) => claim({ ...request, ...waiting }));
    const { claimId } = this.#guardHeld.hold;
    return { ...acquired, claimIds: [...claimIds, claimId], guard: () => session.statusOf(claimId) };
  }

  /**
   * Sends a claim with the remaining `--wait` time as its timeout, and reports progress while the claim is
   * queued.
   */
  #wait<T>(name: string, send: (waiting: Waiting) => Promise<T>): Promise<T> {
    const { plan, client, options, report } = this.#parts;
    let lastReported = "";
    let last: { readonly claim: Partial<WaitingClaimView>; readonly atMs: number } = { claim: {}, atMs: 0 };
    const stopReminders = remind(client.host, (passedMs) => {
      const aged = agedBy(last.claim, this.#nowMs() - last.atMs);
      const text = `${formatWaiting(name, aged)}; waited ${age(passedMs)} so far`;
      // With --once, all hosts but one normally wait. Do not warn in that case, because cron would email the
      // output from every host.
      const log = (options.once ?? options.schedule) === undefined ? report.warn : report.hint;
      log("still-waiting", text, aged);
    });
    const waiting = (queued: Partial<WaitingClaimView>): void => {
      last = { claim: queued, atMs: this.#nowMs() };
      const progress = JSON.stringify([queued.position, queued.blockedBy?.[0]?.claimId]);
      if (progress === lastReported) return;
      lastReported = progress;
      report.info("waiting", formatWaiting(name, queued), queued);
    };
    const deadline = this.#deadline;
    const { metadata } = plan;
    const isJob = name === plan.name && !plan.isElection && isStandby(this.#parts);
    // Omit the command's arguments, which may contain secrets: any client that can read the lock can read its
    // metadata.
    const about = {
      command: basename(plan.file),
      pid: String(this.#parts.host.process.pid),
      ...(isJob && { standby: "job" }),
    };
    return send({ client, deadline, waiting, metadata: { ...about, ...metadata } })
      .catch((error: unknown) => {
        if (!isAboutMetadata(error)) throw error;
        // The metadata exceeds the cluster's limit, so retry without the command name and PID.
        return send({ client, deadline, waiting, metadata });
      })
      .finally(stopReminders);
  }

  /**
   * Warns if the lock-delay shortens an explicit `--grace`. The default grace period is shortened silently.
   */
  #warnOfGrace(lockDelayMs: number): void {
    const { plan, options, report } = this.#parts;
    if (options.grace === undefined || plan.graceMs <= lockDelayMs) return;
    const fields = { graceMs: plan.graceMs, lockDelayMs };
    const text = `--grace exceeds the lock-delay: if the lease lapses, the grace period is cut to ${age(lockDelayMs)}, after which other clients can acquire the lock`;
    report.warn("grace", `warning: ${text}`, fields);
  }

  #reportAcquired({ hold }: HeldClaim): void {
    const { name, claimId, fence } = hold;
    const waitedMs = this.#nowMs() - this.#startedMs;
    const fields = { lock: name, claimId, fence, waitedMs: Math.round(waitedMs) };
    const holder = enclosingHolder(this.#parts);
    const [event, text] =
      hold.policy.releasedBy === "earlier-holder"
        ? [
            "covered",
            `${name} is already held by ${holder} (fence ${fence}); reusing that hold, which stays in place when the command exits`,
          ]
        : ["acquired", `acquired ${name} after ${age(waitedMs)} (fence ${fence})`];
    this.#parts.report.info(event, text, fields);
  }
}

function isAboutMetadata(error: unknown): boolean {
  return error instanceof CliError && isInvalidField(parseProblem(error.failure.body), "/metadata");
}
