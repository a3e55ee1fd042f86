/**
 * Carries out a client's acquiring calls: assigns the owner, acquires the hold, runs the callback if there is
 * one, reports its outcome and releases the hold. Each call is registered in `registry.ts`, so that a shutdown
 * can wait for it.
 */

import { lockNameErrorOf } from "../../../api/names.ts";
import type { ScheduleBody } from "../../../api/schemas.ts";
import { acquire } from "../acquire/acquire.ts";
import type { AcquireRequest } from "../acquire/acquire-request.ts";
import { createCallReporter, outcomeWithoutGrant } from "../acquire/call-events.ts";
import type { Hold, Lock } from "../acquire/hold.ts";
import type { ClaimScope } from "../acquire/hold-policy.ts";
import { createEventListener } from "../acquire/lock-events.ts";
import {
  deadlineIn,
  type HoldfastOptions,
  type LockOptions,
  type PermitOptions,
  signalIn,
  type WorkOptions,
} from "../acquire/options.ts";
import type { WorkFailure } from "../acquire/outcome.ts";
import { namedOwnerId } from "../protocol/named-session.ts";
import { sleep } from "../transport/abort.ts";
import { type ClientHost, jitter, randomHex } from "../transport/host.ts";
import {
  isWorthRetrying,
  LockLostError,
  NotAcquiredError,
  NotRecordedError,
  RefusedError,
} from "../values/errors.ts";
import { isOnlyPermits, locksIn, namesIn, type RequestedResources } from "../values/resources.ts";
import type { HeldWork, WorkFactory } from "./held-work.ts";
import { waitBehindEnclosingHold } from "./inherited-holds.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { enclosingOwner, heldAlready } from "./owners.ts";
import type { ClientCall } from "./registry.ts";

const retryBaseMs = 100;

type AnyOptions = LockOptions & PermitOptions;

/** How a call differs from a plain `withLock`. */
export interface CallTraits {
  /** Its wait is no sign of contention, like a campaign's. */
  readonly isStandby?: boolean;
  /** It supersedes the waiting runs for its schedule's earlier times. */
  readonly schedule?: ScheduleBody | undefined;
  /** Its hold is a leader's term, so the calls inside it do not count as nested in a hold. */
  readonly isTerm?: boolean;
  /** It never joins the owner of an enclosing callback. */
  readonly hasOwnOwner?: boolean;
  /** The `onCall` hook does not see it. */
  readonly isUnmeasured?: boolean;
}

interface CallPlan extends CallTraits {
  readonly wanted: RequestedResources;
  readonly options: AnyOptions;
  /** True if the caller releases the hold, and false if the end of a callback does. */
  readonly isOpen: boolean;
}

export class CallRunner {
  readonly #lifecycle: Lifecycle;
  readonly #host: ClientHost;
  readonly #options: HoldfastOptions;

  constructor(lifecycle: Lifecycle, host: ClientHost, options: HoldfastOptions) {
    this.#lifecycle = lifecycle;
    this.#host = host;
    this.#options = options;
  }

  #begin({ wanted, isUnmeasured }: CallPlan): ClientCall {
    const { onCall } = this.#options;
    const isReported = onCall !== undefined && isUnmeasured !== true;
    const report = isReported ? createCallReporter(onCall, wanted, this.#host) : undefined;
    const enclosing = this.#lifecycle.nesting.enclosing();
    try {
      this.#lifecycle.checkOpen(enclosing);
    } catch (error) {
      report?.("closed");
      throw error;
    }
    return this.#lifecycle.calls.begin(enclosing, wanted, report);
  }

  /** Acquires the call's hold. If that fails, the call has ended. */
  async #acquire(call: ClientCall, plan: CallPlan): Promise<Hold> {
    const { wanted, options } = plan;
    const cleanups: Promise<unknown>[] = [];
    try {
      checkNames(wanted);
      const { waitMs, maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, metadata } = options;
      const signal = signalIn(options);
      signal?.throwIfAborted();
      call.isTerm = plan.isTerm === true;
      const isInherited = this.#inheritedName(call, plan) !== undefined;
      const { scope, owner } = this.#assignOwner(call, plan, isInherited);
      const deadlineMs = deadlineIn(options);
      const request: AcquireRequest = {
        wanted,
        waitMs,
        deadlineMs,
        slackMs: (options.deadlineMs ?? Infinity) - (deadlineMs ?? 0),
        maxHoldMs,
        minHoldMs,
        lockDelayMs,
        latest,
        latestNumber,
        beside: options.beside?.claimId,
        metadata,
        scope,
        isStandby: plan.isStandby === true,
        schedule: plan.schedule,
        isNested: call.enclosing.some(({ isTerm }) => !isTerm),
        owner,
        signal,
        interrupt: call.interrupt,
        onEvent: createEventListener(this.#options),
        trackCleanup: (work) => void cleanups.push(work),
      };
      const context = this.#lifecycle.acquireContext();
      const result = await (isInherited
        ? waitBehindEnclosingHold(
            {
              host: this.#host,
              timeoutMs: this.#lifecycle.timeoutMs,
              signal,
              heldName: () => this.#inheritedName(call, plan),
            },
            (limited) => acquire(context, { ...request, signal: limited }),
          )
        : acquire(context, request));
      if (result.kind === "denied") throw result.error;
      const { hold } = result;
      const { reason } = call.interrupt;
      if (reason !== undefined) {
        // The grant overtook a shutdown, which no longer waits for this call.
        await lossUntilRelease(hold);
        throw reason;
      }
      // The cluster counts a named holder's lock as the name's, whichever owner waited for it.
      if (scope === "named-holder") call.owner?.claims.delete(call);
      call.hold = hold;
      return hold;
    } catch (error) {
      this.#lifecycle.calls.end(call);
      const disown = (): void => void call.owner?.claims.delete(call);
      if (cleanups.length === 0) disown();
      else void Promise.allSettled(cleanups).then(disown);
      call.report?.(outcomeWithoutGrant(error, options.signal));
      throw error;
    }
  }

  /** Returns the first requested lock that an enclosing callback holds. A named holder shares such a lock instead. */
  #inheritedName(call: ClientCall, { wanted, hasOwnOwner }: CallPlan): string | undefined {
    const isChecked = call.enclosing.length > 0 && hasOwnOwner !== true && this.#options.as === undefined;
    return isChecked ? heldAlready(call, locksIn(wanted)) : undefined;
  }

  /** Adds the call to its owner, if it has one. An owner cannot wait for its own lock, so an inherited one needs another. */
  #assignOwner(
    call: ClientCall,
    { wanted, isOpen, hasOwnOwner }: CallPlan,
    isInherited: boolean,
  ): { readonly scope: ClaimScope; readonly owner: string | undefined } {
    const { as } = this.#options;
    const isPermits = isOnlyPermits(wanted);
    if (as !== undefined && isPermits && isOpen) return { scope: "named-holder", owner: undefined };
    const scope = as === undefined ? "caller" : isPermits ? "process" : "named-holder";
    // A named holder's lock joins the owner of enclosing permits, which stay held while it waits.
    if (hasOwnOwner !== true && !isInherited && call.enclosing.length > 0) call.owner = enclosingOwner(call);
    if (!isOpen && scope !== "named-holder")
      call.owner ??= { id: randomHex(this.#host, 8), claims: new Set() };
    call.owner?.claims.add(call);
    return { scope, owner: call.owner?.id ?? (as === undefined ? undefined : namedOwnerId(as)) };
  }

  /** Ends a call whose hold has ended. */
  #end(call: ClientCall): void {
    call.owner?.claims.delete(call);
    const retried = call.hold?.retriedRelease;
    if (retried === undefined) this.#lifecycle.calls.end(call);
    else void retried.then(() => this.#lifecycle.calls.end(call));
  }

  /** Acquires a hold that the caller must release. */
  async open(wanted: RequestedResources, options: AnyOptions, isTry = false): Promise<Lock> {
    const plan = { wanted, options, isOpen: true };
    const call = this.#begin(plan);
    call.isTry = isTry;
    const hold = await this.#acquire(call, plan);
    hold.isOpen = true;
    const callback = call.enclosing.at(-1);
    if (callback !== undefined) callback.openHolds = (callback.openHolds ?? new Set()).add(hold);
    hold.onEnd = (isReleased) => {
      callback?.openHolds?.delete(hold);
      // A hold that the client itself has signaled is still in use.
      if (!isReleased && this.#lifecycle.isStopped) return;
      this.#end(call);
      void this.#lifecycle.maybeCloseSessions();
    };
    call.report?.("acquired");
    return hold;
  }

  /** Like `open`, but resolves with undefined instead of waiting. */
  async tryOpen(wanted: RequestedResources, options: AnyOptions): Promise<Lock | undefined> {
    try {
      return await this.open(wanted, { ...options, waitMs: 0 }, true);
    } catch (error) {
      if (error instanceof NotAcquiredError) return undefined;
      throw error;
    }
  }

  /** Runs work under a hold, up to `options.attempts` times. */
  async withHold<T>(
    wanted: RequestedResources,
    options: AnyOptions & WorkOptions,
    createWork: WorkFactory<T>,
    traits?: CallTraits,
  ): Promise<T> {
    const { attempts = 1, signal } = options;
    const plan = { ...traits, wanted, options, isOpen: false };
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#acquireAndRun(plan, createWork);
      } catch (error) {
        const isNotAcquired = error instanceof NotAcquiredError;
        if (!isWorthRetrying(error) || isNotAcquired || attempt >= attempts || this.#lifecycle.isStopped)
          throw error;
        await sleep(retryBaseMs * 2 ** Math.min(attempt, 6) * jitter(this.#host), signal, this.#host);
      }
    }
  }

  async #acquireAndRun<T>(plan: CallPlan, createWork: WorkFactory<T>): Promise<T> {
    const call = this.#begin(plan);
    const hold = await this.#acquire(call, plan);
    const work = createWork(hold);
    let result: T;
    try {
      result = await this.#run(call, work);
    } catch (error) {
      const loss = await this.#finish(call, hold);
      const hasStartFailed = work.omission?.() === "start-failed";
      const outcome = hasStartFailed ? outcomeWithoutGrant(error, plan.options.signal) : "failed";
      call.report?.(loss === undefined ? outcome : "lost");
      // If `work` was aborted because the lock was lost, throw the LockLostError instead. Any other error
      // from `work` is more informative than the loss, so rethrow it.
      throw loss !== undefined && isAbort(error, loss) ? loss : error;
    }
    const loss = await this.#finish(call, hold);
    call.report?.(loss !== undefined ? "lost" : work.omission?.() === "skipped" ? "skipped" : "succeeded");
    if (loss !== undefined) throw loss;
    return result;
  }

  async #run<T>(call: ClientCall, work: HeldWork<T>): Promise<T> {
    // The client may have been closed since the grant, and then no longer waits for callbacks.
    this.#lifecycle.checkNotStopped();
    call.isRunning = true;
    let failure: WorkFailure;
    try {
      return await this.#lifecycle.nesting.run(call, () => work.run());
    } catch (error) {
      failure = { error };
      throw error;
    } finally {
      // The callback still counts as running, so that `close` does not end the session before the report.
      const reporting = work.report(failure);
      if (reporting !== undefined) await reporting;
      this.#lifecycle.calls.stopRunning(call);
    }
  }

  /** Releases a callback's hold, and returns its loss, if any. */
  async #finish(call: ClientCall, hold: Hold): Promise<LockLostError | undefined> {
    const loss = await lossUntilRelease(hold);
    this.#end(call);
    const closing = this.#lifecycle.maybeCloseSessions();
    if (closing !== undefined) await closing;
    return loss;
  }
}

function checkNames(wanted: RequestedResources): void {
  const names = namesIn(wanted);
  for (const name of names.length === 0 ? [""] : names) {
    const problem = typeof name === "string" ? lockNameErrorOf(name) : "must be a string";
    if (problem !== undefined) throw new RefusedError({ code: "invalid", detail: `The name ${problem}.` });
  }
}

/**
 * Releases the lock, and returns a LockLostError if it had already been lost. A failed release request does
 * not count as a loss, because it is retried in the background.
 */
function lossUntilRelease(hold: Lock): Promise<LockLostError | undefined> {
  return hold.release().then(
    () => undefined,
    (error: unknown) => (error instanceof LockLostError ? error : undefined),
  );
}

function isAbort(error: unknown, loss: LockLostError): boolean {
  if (error instanceof NotRecordedError) return false;
  return error instanceof Error && (error.name === "AbortError" || error.cause === loss);
}
