/// <reference lib="esnext.disposable" preserve="true" />
/**
 * The client library for Holdfast's locks and semaphores. Each client has one session, which is opened on the
 * first acquire and renewed from then on. If the session is lost, all of its locks are lost and their signals
 * are aborted; the next call opens a new session. The library never reacquires a lost lock automatically.
 */

import { setMaxListeners } from "node:events";
import { endpointOf, localEndpoints, nodeUrl } from "../../api/endpoints.ts";
import { encodeLockName, lockNameErrorOf } from "../../api/names.ts";
import type { ChangesView, ChangeView, ClusterView, LockView } from "../../api/types.ts";
import { sleep, untilAborted } from "./abort.ts";
import { acquire, holdOf, waitMsMaxIn } from "./acquire.ts";
import type { AcquireContext } from "./acquire-request.ts";
import type { ApiRequest, ApiResponse } from "./attempt.ts";
import { Calls, type ClientCall } from "./calls.ts";
import { eachChange, follow, type MissedChanges, pollChanges } from "./changes.ts";
import type { ClaimScope } from "./claim-scope.ts";
import { type Claims, createClaims, failureOf } from "./claims.ts";
import { createConnectedHost } from "./connection.ts";
import { caFor, tokenFor } from "./credentials.ts";
import { alreadyHeld } from "./denials.ts";
import { createElapsedClock, type ElapsedClock } from "./elapsed-clock.ts";
import { type ElectionContext, elect, observe } from "./elections.ts";
import {
  ClosedError,
  expectView,
  HoldfastError,
  isWorthRetrying,
  LockLostError,
  NotAcquiredError,
  NotRecordedError,
  RefusedError,
} from "./errors.ts";
import type { Hold, Lock } from "./hold.ts";
import { type ClientHost, jitter, randomHex } from "./host.ts";
import { isOver, type LeasePhase } from "./lease.ts";
import { createEventListener } from "./lock-events.ts";
import { closeNamed, ownerOf } from "./named-session.ts";
import { omitUndefined } from "./omit-undefined.ts";
import { jobOf, type OnceContext, type OnceKey, type OnceOptions, type OnceResult, once } from "./once.ts";
import {
  type ChangesOptions,
  changesOptions,
  checkOptions,
  clientOptions,
  type ElectOptions,
  electOptions,
  type Holder,
  type HoldfastOptions,
  type Leader,
  type LockOptions,
  lockOptions,
  type ObserveOptions,
  observeOptions,
  type PermitOptions,
  permitOptions,
  type ShutdownOptions,
  shutdownOptions,
  signalIn,
  type Term,
  type Work,
  type WorkOptions,
  warnOnce,
  workIn,
  workOptions,
} from "./options.ts";
import { enclosingOwner, heldAlready, Nesting } from "./owners.ts";
import { persistentQueueing } from "./queueing.ts";
import { createRequests, learnEveryMs, type Requests } from "./requests.ts";
import {
  isOnlyPermits,
  locksIn,
  namesIn,
  normalizeName,
  type RequestedResources,
  type Resource,
  requestedResources,
  resourcesIn,
} from "./resources.ts";
import { parseProblem, problemOf, viewOf } from "./responses.ts";
import { ClientSession } from "./session.ts";
import { createTokenSource } from "./token-supplier.ts";
import { createWebLocks, type WebLocks } from "./web-locks.ts";

/** A handle to a counting semaphore, returned by `Holdfast.semaphore`. */
export interface Semaphore {
  /** Waits for the permits and acquires them. */
  acquire(options?: PermitOptions): Promise<Lock>;
  /** Acquires the permits without waiting. Resolves with undefined if they are not available. */
  tryAcquire(options?: Omit<PermitOptions, "waitMs">): Promise<Lock | undefined>;
  /**
   * Acquires the permits, runs `work`, and releases the permits. Rejects with the same errors as
   * `Holdfast.withLock`.
   */
  withPermits<T>(work: Work<T>): Promise<T>;
  withPermits<T>(options: PermitOptions & WorkOptions, work: Work<T>): Promise<T>;
}

/** A client of a Holdfast cluster, returned by `createHoldfast`. */
export interface Holdfast {
  /**
   * Waits for the lock and acquires it. Multiple locks and permits are acquired atomically, as in
   * `lock(["acct/1", "acct/2"])`. None is held until all are granted, so calls that list them in different
   * orders cannot deadlock.
   */
  lock(resources: string | readonly Resource[], options?: LockOptions): Promise<Lock>;
  /** Acquires the lock without waiting. Resolves with undefined if it is not available. */
  tryLock(
    resources: string | readonly Resource[],
    options?: Omit<LockOptions, "waitMs">,
  ): Promise<Lock | undefined>;
  /**
   * Acquires the lock, runs `work`, and releases the lock. Rejects with LockLostError if the lock was lost
   * before `work` finished. This applies even if `work` succeeded, because another holder may have run
   * concurrently.
   */
  withLock<T>(resources: string | readonly Resource[], work: Work<T>): Promise<T>;
  withLock<T>(
    resources: string | readonly Resource[],
    options: LockOptions & WorkOptions,
    work: Work<T>,
  ): Promise<T>;
  /**
   * Acquires the lock and runs `work`, unless `work` has already succeeded with this key on any machine. A
   * lock remembers its last 400 keys. With `{ newer: n }`, runs `work` only if no job with an equal or higher
   * number has succeeded. If `work` throws or the process crashes, nothing is recorded and the next caller
   * runs the job.
   *
   * Rejects with the same errors as `withLock`. Also rejects with RefusedError, before `work` starts, if
   * there is no space to record the result, and with NotRecordedError if `work` succeeded but
   * that could not be recorded.
   */
  once<T>(name: string, key: OnceKey, work: Work<T>): Promise<OnceResult<T>>;
  once<T>(name: string, key: OnceKey, options: OnceOptions, work: Work<T>): Promise<OnceResult<T>>;
  /**
   * Returns a handle to a semaphore. `options` are the defaults for calls on the handle, as in
   * `semaphore("jobs", { capacity: 3 })`.
   */
  semaphore(name: string, options?: PermitOptions): Semaphore;
  /**
   * Campaigns for leadership, runs `lead` once elected, and campaigns again if leadership is lost. Resolves
   * with the result of `lead`, or with undefined if `signal` is aborted or the client shuts down.
   */
  elect<T>(name: string, lead: (term: Term) => Promise<T> | T): Promise<T | undefined>;
  elect<T>(name: string, options: ElectOptions, lead: (term: Term) => Promise<T> | T): Promise<T | undefined>;
  /**
   * Yields the current leader and then each new leader, or undefined when there is no leader: `for await
   * (const leader of holdfast.observe("mailer")) …`
   */
  observe(name: string, options?: ObserveOptions): AsyncIterable<Leader | undefined>;
  /**
   * Yields the changes to every lock and semaphore under the prefix: `for await (const change of
   * holdfast.changes("deploy/")) …`
   *
   * A change occurs whenever a claim starts waiting, is granted or ends. Each change is delivered exactly
   * once and in order, even across node failures. After a long disconnection, the cluster may no longer
   * retain some changes. `{ state: "missed" }` is then yielded in their place.
   */
  changes(prefix?: string, options?: ChangesOptions): AsyncIterable<ChangeView | MissedChanges>;
  /** Lists the lock's current holders. The result may be out of date by the time it arrives. */
  holders(name: string): Promise<readonly Holder[]>;
  /**
   * Releases all locks and permits held by the named holder (the `as` option), regardless of which process
   * acquired them. Rejects with LockLostError if any of them had already been lost. Rejects with TypeError if
   * `as` is not set.
   */
  releaseAll(): Promise<void>;
  /**
   * Reports the client's health, for use in an application's health check. Never rejects, and takes at most
   * two seconds.
   */
  health(): Promise<Health>;
  /** The same locks, exposed through the Web Locks API (`navigator.locks`). */
  readonly locks: WebLocks;
  /**
   * Drains the client and then closes it: `process.once("SIGTERM", () => holdfast.shutdown())`. Waits and
   * campaigns end, leader terms are signaled, and new calls are rejected unless a running callback makes them.
   * All other holds stay valid. Resolves with true when the last one has been released. Inside a callback, it
   * does not wait for that callback. If other work needs that callback's lock, it resolves with false and
   * continues in the background.
   *
   * Resolves with false after `timeoutMs`, or on `close`. At the deadline, the remaining holds are signaled and
   * the session is left to expire.
   */
  shutdown(options?: ShutdownOptions): Promise<boolean>;
  /**
   * Closes the client without draining it. Every lock that is still held counts as lost, and its signal is
   * aborted. The locks are released once no callback of `withLock`, `withPermits`, `once` or `elect` is running.
   * This waits up to 5 s for that, but not for a callback that calls it. If a callback never returns, the
   * session expires.
   */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface Health {
  /** True if a node is reachable, the cluster has a leader, and this client's lease is not in jeopardy. */
  readonly ok: boolean;
  /** The phase of this client's lease, or `none` if it currently has no session. */
  readonly session: LeasePhase | "none";
  /** Why `ok` is false. */
  readonly reason?: string;
}

/** Creates a client. It does not contact the cluster until its first call. */
export function createHoldfast(options: HoldfastOptions = {}): Holdfast {
  const { ca, token: given } = options;
  const token = typeof given === "function" ? createTokenSource(given) : given;
  // Fail fast on an invalid `ca` or `token`. If the error surfaced only at the first acquire, it would look
  // like an unreachable cluster.
  caFor(ca);
  tokenFor(token);
  return createHoldfastOn(createConnectedHost(undefined, { ca, token }), options);
}

/** Like `createHoldfast`, but uses the clocks, timers and transport of `host`. */
export function createHoldfastOn(host: ClientHost, options: HoldfastOptions): Holdfast {
  checkOptions("createHoldfast", options, clientOptions);
  return new Client(host, options);
}

const defaultTimeoutMs = 10_000;
const defaultStallMs = 60_000;
const healthMs = 2_000;
const retryBaseMs = 100;
/** Grace period for in-flight requests after `close`. */
const closeGraceMs = 1_000;
/** How long `close` waits for running callbacks. */
const callbacksMsMax = 5_000;
const defaultShutdownMs = 30_000;
const overdueAfterMsMax = 400 * 86_400_000;

type AnyOptions = LockOptions & PermitOptions;
type HoldWork<T> = (hold: Hold) => Promise<T> | T;
/**
 * How a hold is used: the caller releases an `open` one, and the end of a callback releases the others. A
 * `web-lock` never joins the owner of an enclosing callback. A `guard` reports no outcome, and a `campaign` only
 * a failure.
 */
type Form = "open" | "callback" | "web-lock" | "guard" | "campaign";

class Client implements Holdfast {
  readonly #options: HoldfastOptions;
  readonly #host: ClientHost;
  readonly #timeoutMs: number;
  readonly #requests: Requests;
  readonly #claims: Claims;
  readonly #clock: ElapsedClock;
  readonly #nesting = new Nesting();
  readonly #calls = new Calls();
  readonly #draining = new AbortController();
  readonly #ended = new AbortController();
  readonly locks: WebLocks;
  #session: Promise<ClientSession> | undefined;
  #lastSession: ClientSession | undefined;
  /** Sessions that accept no new claims but still have holds. */
  #retired: readonly ClientSession[] = [];
  /** Set by `close`, and at the end of a shutdown. Resolves once the holders have been notified. */
  #closing: Promise<readonly ClientSession[]> | undefined;
  #stopped: readonly ClientSession[] = [];
  #closed: Promise<void> | undefined;
  /** True if the sessions were stopped while a call was still in progress. */
  #isAborted = false;
  /** True after the deadline of a shutdown. Open holds then keep the sessions from being closed. */
  #isExpiring = false;
  readonly #ownsHost: boolean;
  #unnamed: Client | undefined;

  constructor(host: ClientHost, options: HoldfastOptions, ownsHost = true) {
    this.#ownsHost = ownsHost;
    this.#options = options;
    this.#host = host;
    this.#clock = createElapsedClock(host);
    const { endpoints = endpointsFromEnvironment() } = options;
    const timeoutMs = timeoutIn(options) ?? defaultTimeoutMs;
    this.#timeoutMs = timeoutMs;
    const { signal: ended } = this.#ended;
    // Every request that is waiting to retry listens to this signal, so remove the listener limit.
    setMaxListeners(0, ended, this.#draining.signal);
    this.#requests = createRequests({
      endpoints: originsOf(endpoints),
      timeoutMs,
      usesFullTimeout: timeoutIn(options) !== undefined,
      learnEveryMs,
      host,
      ended,
    });
    this.#claims = createClaims({ requests: this.#requests, host, timeoutMs });
    this.locks = createWebLocks({
      withLock: (name, given, work) =>
        this.#with(requestedResources(name, given.mode), given, work, "web-lock"),
      get: (path) => this.#get(path),
    });
  }

  /** Throws ClosedError unless the client accepts a call from inside these callbacks. */
  #checkOpen(enclosing = this.#nesting.enclosing()): void {
    if (this.#closing !== undefined || (this.#calls.isDraining && enclosing.length === 0))
      throw new ClosedError("the client is closed");
  }

  async #get(
    path: string,
    limits: Pick<ApiRequest, "timeoutMs" | "pollMs" | "signal"> = {},
  ): Promise<ApiResponse> {
    this.#checkOpen();
    return this.#requests.request({ method: "GET", path, ...limits }).catch((error: unknown) => {
      throw failureOf(error);
    });
  }

  /** Like `#get`, but ends when a shutdown begins, unless a running callback encloses it. */
  #watch(path: string, limits: Pick<ApiRequest, "pollMs" | "signal">): Promise<ApiResponse> {
    const isNested = this.#nesting.enclosing().length > 0;
    return untilAborted(this.#get(path, limits), isNested ? undefined : this.#draining.signal);
  }

  // ---- the session ----------------------------------------------------------------------------------------

  /** Returns the live session, opening one if necessary. Concurrent callers share the same session. */
  async #live(): Promise<ClientSession> {
    for (;;) {
      if (this.#closing !== undefined) throw new ClosedError("the client is closed");
      // Recheck for a cluster ID mismatch, which a slow endpoint may reveal only after the session has
      // opened.
      if (this.#requests.mismatch !== undefined) throw failureOf(this.#requests.mismatch);
      const opening = this.#session ?? this.#open();
      this.#session = opening;
      const session = await opening;
      this.#lastSession = session;
      if (!session.isOver && !session.isRetired) return session;
      if (this.#session !== opening) continue;
      this.#session = undefined;
      this.#retired = [...this.#retired, session].filter((one) => !isOver(one.lease()));
    }
  }

  #open(): Promise<ClientSession> {
    const { ttlMs, lockDelayMs, label, metadata, onState } = this.#options;
    const { maxStallMs = defaultStallMs, as } = this.#options;
    const options = {
      requests: this.#requests,
      claims: this.#claims,
      clock: this.#clock,
      timeoutMs: this.#timeoutMs,
      ttlMs,
      lockDelayMs,
      label,
      metadata,
      maxStallMs,
      changed: (phase: LeasePhase) => onState?.(phase),
    };
    const opening = as === undefined ? ClientSession.open(options) : ClientSession.openNamed(options, as);
    return opening.catch((error: unknown) => {
      this.#session = undefined;
      throw namedHolderLoss(as, failureOf(error));
    });
  }

  #context(): AcquireContext {
    return {
      clock: this.#clock,
      queueing: persistentQueueing,
      session: () => this.#live(),
      waitMsMax: async () => waitMsMaxIn(await this.#get("/v1/cluster")),
    };
  }

  // ---- acquiring and holding ------------------------------------------------------------------------------

  #begin(wanted: RequestedResources): ClientCall {
    const enclosing = this.#nesting.enclosing();
    this.#checkOpen(enclosing);
    return this.#calls.begin(enclosing, wanted);
  }

  /** Acquires the call's hold. If that fails, the call has ended. */
  async #acquire(
    call: ClientCall,
    wanted: RequestedResources,
    options: AnyOptions,
    form: Form,
  ): Promise<Hold> {
    const cleanups: Promise<unknown>[] = [];
    try {
      checkNames(wanted);
      const { waitMs, maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, metadata } = options;
      const signal = signalIn(options);
      signal?.throwIfAborted();
      const { scope, owner } = this.#assignOwner(call, wanted, form);
      const result = await acquire(this.#context(), {
        wanted,
        waitMs,
        maxHoldMs,
        minHoldMs,
        lockDelayMs,
        latest,
        latestNumber,
        beside: options.beside?.claimId,
        metadata,
        scope,
        isStandby: form === "campaign",
        owner,
        signal,
        interrupt: call.interrupt,
        onEvent: createEventListener(this.#options),
        trackCleanup: (work) => void cleanups.push(work),
      });
      const hold = holdOf(result);
      const { reason } = call.interrupt;
      if (reason !== undefined) {
        // The grant overtook a shutdown, which no longer waits for this call.
        await lossUntilRelease(hold);
        throw reason;
      }
      // The cluster counts a named holder's lock as the name's, whichever owner waited for it.
      if (scope === "owner") call.owner?.claims.delete(call);
      call.hold = hold;
      return hold;
    } catch (error) {
      this.#calls.end(call);
      const disown = (): void => void call.owner?.claims.delete(call);
      if (cleanups.length === 0) disown();
      else void Promise.allSettled(cleanups).then(disown);
      throw error;
    }
  }

  /** Adds the call to its owner, if it has one. Throws AlreadyHeldError if it would wait for its own callback. */
  #assignOwner(
    call: ClientCall,
    wanted: RequestedResources,
    form: Form,
  ): { readonly scope: ClaimScope; readonly owner: string | undefined } {
    const { as } = this.#options;
    const isPermits = isOnlyPermits(wanted);
    if (as !== undefined && isPermits && form === "open") return { scope: "owner", owner: undefined };
    const scope = as === undefined ? "caller" : isPermits ? "process" : "owner";
    if (form !== "web-lock" && call.enclosing.length > 0) {
      const held = as === undefined ? heldAlready(call, locksIn(wanted)) : undefined;
      if (held !== undefined) throw alreadyHeld(held);
      // A named holder's lock joins the owner of enclosing permits, which stay held while it waits.
      call.owner = enclosingOwner(call);
    }
    if (form !== "open" && scope !== "owner")
      call.owner ??= { id: randomHex(this.#host, 8), claims: new Set() };
    call.owner?.claims.add(call);
    return { scope, owner: call.owner?.id ?? (as === undefined ? undefined : ownerOf(as)) };
  }

  /** Ends a call whose hold has ended. */
  #end(call: ClientCall): void {
    call.owner?.claims.delete(call);
    const retried = call.hold?.retriedRelease;
    if (retried === undefined) this.#calls.end(call);
    else void retried.then(() => this.#calls.end(call));
  }

  /** Acquires a hold that the caller must release. */
  async #acquireOpen(wanted: RequestedResources, options: AnyOptions): Promise<Lock> {
    const call = this.#begin(wanted);
    const hold = await this.#acquire(call, wanted, options, "open");
    const callback = call.enclosing.at(-1);
    if (callback !== undefined) callback.openHolds = (callback.openHolds ?? new Set()).add(hold);
    hold.onEnd = (isReleased) => {
      callback?.openHolds?.delete(hold);
      // A hold that the client itself has signaled is still in use.
      if (!isReleased && this.#closing !== undefined) return;
      this.#end(call);
      if (this.#isExpiring && this.#canCloseSessions) void this.#closeSessions();
    };
    return hold;
  }

  async #try(wanted: RequestedResources, options: AnyOptions): Promise<Lock | undefined> {
    try {
      return await this.#acquireOpen(wanted, { ...options, waitMs: 0 });
    } catch (error) {
      if (error instanceof NotAcquiredError) return undefined;
      throw error;
    }
  }

  async #with<T>(
    wanted: RequestedResources,
    options: AnyOptions & WorkOptions,
    work: HoldWork<T>,
    form: Form = "callback",
  ): Promise<T> {
    const { attempts = 1, signal } = options;
    checkMonitoring(wanted, options);
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#attempt(wanted, options, work, form);
      } catch (error) {
        const isNotAcquired = error instanceof NotAcquiredError;
        if (!isWorthRetrying(error) || isNotAcquired || attempt >= attempts || this.#closing !== undefined)
          throw error;
        await sleep(retryBaseMs * 2 ** Math.min(attempt, 6) * jitter(this.#host), signal, this.#host);
      }
    }
  }

  async #attempt<T>(
    wanted: RequestedResources,
    options: AnyOptions & WorkOptions,
    work: HoldWork<T>,
    form: Form,
  ): Promise<T> {
    const call = this.#begin(wanted);
    const hold = await this.#acquire(call, wanted, options, form);
    let result: T;
    try {
      result = await this.#run(call, hold, options, form, work);
    } catch (error) {
      const loss = await this.#finish(call, hold);
      // If `work` was aborted because the lock was lost, throw the LockLostError instead. Any other error
      // from `work` is more informative than the loss, so rethrow it.
      throw loss !== undefined && isAbort(error, loss) ? loss : error;
    }
    const loss = await this.#finish(call, hold);
    if (loss !== undefined) throw loss;
    return result;
  }

  async #run<T>(
    call: ClientCall,
    hold: Hold,
    { overdueAfterMs, signal }: AnyOptions & WorkOptions,
    form: Form,
    work: HoldWork<T>,
  ): Promise<T> {
    // The client may have been closed since the grant, and then no longer waits for callbacks.
    if (this.#closing !== undefined) throw new ClosedError("the client is closed");
    call.isRunning = true;
    let failure: { readonly error: unknown } | undefined;
    try {
      const problem = typeof overdueAfterMs === "number" ? await hold.startJob(overdueAfterMs) : undefined;
      if (problem !== undefined) warnOnce(`the job ${hold.name} runs without monitoring: ${problem}`);
      return await this.#nesting.run(call, () => work(hold));
    } catch (error) {
      failure = { error };
      throw error;
    } finally {
      const isReported =
        form === "campaign"
          ? failure !== undefined && hold.isHeld && signal?.aborted !== true
          : form !== "guard";
      // The callback still counts as running, so that `close` does not end the session before the report.
      const reporting = isReported ? hold.reportOutcome(failure) : undefined;
      if (reporting !== undefined) await reporting;
      this.#calls.stopRunning(call);
    }
  }

  /** Releases a callback's hold, and returns its loss, if any. */
  async #finish(call: ClientCall, hold: Hold): Promise<LockLostError | undefined> {
    const loss = await lossUntilRelease(hold);
    this.#end(call);
    if (this.#closing !== undefined && this.#canCloseSessions) await this.#closeSessions();
    return loss;
  }

  async holders(name: string): Promise<readonly Holder[]> {
    const view = expectView<LockView>(await this.#get(`/v1/locks/${encodeLockName(normalizeName(name))}`));
    return view.holders.map(({ label, token, fence, metadata }) => ({
      label,
      ...(token !== undefined && { token }),
      fence,
      metadata,
    }));
  }

  async lock(resources: string | readonly Resource[], options: LockOptions = {}): Promise<Lock> {
    checkOptions("lock", options, lockOptions);
    return this.#acquireOpen(requestedResources(resources, options.mode), options);
  }

  async tryLock(
    resources: string | readonly Resource[],
    options: Omit<LockOptions, "waitMs"> = {},
  ): Promise<Lock | undefined> {
    checkOptions("tryLock", options, lockOptions);
    return this.#try(requestedResources(resources, options.mode), options);
  }

  async withLock<T>(
    resources: string | readonly Resource[],
    ...rest: [Work<T>] | [LockOptions & WorkOptions, Work<T>]
  ): Promise<T> {
    const [options, work] = workIn("withLock", rest);
    checkOptions("withLock", options, { ...lockOptions, ...workOptions });
    return this.#with(requestedResources(resources, options.mode), options, work);
  }

  async once<T>(
    name: string,
    key: OnceKey,
    ...rest: [Work<T>] | [OnceOptions, Work<T>]
  ): Promise<OnceResult<T>> {
    const [options, work] = workIn("once", rest);
    const { mode: _, ...known } = { ...lockOptions, ...workOptions };
    checkOptions("once", options, known);
    const context: OnceContext = {
      clock: this.#clock,
      withLock: (lock, given, run) => this.#with(requestedResources(lock), given, run),
      withGuard:
        this.#options.as === undefined
          ? undefined
          : (lock, given, run) => this.#unnamedClient().#with(requestedResources(lock), given, run, "guard"),
    };
    return once(context, { name, job: jobOf(key), options }, work);
  }

  /**
   * Returns a client without `as` that shares this client's host. The new client's session has the default
   * TTL. A job's guard lock is therefore freed soon after this process dies.
   */
  #unnamedClient(): Client {
    if (this.#closing !== undefined) throw new ClosedError("the client is closed");
    const { as: _, ttlMs: __, onState: ___, ...options } = this.#options;
    this.#unnamed ??= new Client(this.#host, options, false);
    return this.#unnamed;
  }

  semaphore(name: string, common: PermitOptions = {}): Semaphore {
    checkOptions("semaphore", common, permitOptions);
    const known = { ...permitOptions, ...workOptions };
    return {
      acquire: async (options = {}) => {
        checkOptions("acquire", options, permitOptions);
        const all = { ...common, ...omitUndefined(options) };
        return this.#acquireOpen(permitsOf(name, all), all);
      },
      tryAcquire: async (options = {}) => {
        checkOptions("tryAcquire", options, permitOptions);
        const all = { ...common, ...omitUndefined(options) };
        return this.#try(permitsOf(name, all), all);
      },
      withPermits: async <T>(...rest: [Work<T>] | [PermitOptions & WorkOptions, Work<T>]) => {
        const [options, work] = workIn("withPermits", rest);
        checkOptions("withPermits", options, known);
        const all = { ...common, ...omitUndefined(options) };
        return this.#with(permitsOf(name, all), all, work);
      },
    };
  }

  #elections(): ElectionContext {
    return {
      host: this.#host,
      draining: this.#draining.signal,
      withLock: (name, options, work) =>
        this.#with(requestedResources(name, options.mode), options, work, "campaign"),
      getLock: async (name, signal) => {
        const path = `/v1/locks/${encodeURIComponent(name)}`;
        return expectView<LockView>(await this.#watch(path, { signal }));
      },
      change: async (name, since, signal) => {
        const get = (path: string, pollMs: number) => this.#watch(path, { pollMs, signal });
        const response = await pollChanges(get, `name=${encodeURIComponent(name)}`, since);
        return viewOf<ChangesView>(response)?.revision;
      },
    };
  }

  async elect<T>(
    name: string,
    ...rest: [(term: Term) => Promise<T> | T] | [ElectOptions, (term: Term) => Promise<T> | T]
  ): Promise<T | undefined> {
    const [options, lead] = workIn("elect", rest);
    if (this.#options.as !== undefined)
      throw new TypeError(
        "elect: cannot be used with a named holder, because every process that shares the name would become leader; use a client without `as`",
      );
    checkOptions("elect", options, electOptions);
    return elect(this.#elections(), normalizeName(name), options, lead);
  }

  observe(name: string, options: ObserveOptions = {}): AsyncIterable<Leader | undefined> {
    checkOptions("observe", options, observeOptions);
    return observe(this.#elections(), normalizeName(name), options);
  }

  changes(prefix = "", options: ChangesOptions = {}): AsyncIterable<ChangeView | MissedChanges> {
    checkOptions("changes", options, changesOptions);
    const signal = signalIn(options);
    const responses = follow({
      prefix: normalizeName(prefix),
      since: options.since,
      signal,
      get: (path, pollMs) => this.#watch(path, { pollMs, signal }),
      failed: (error) => {
        if (!(error instanceof HoldfastError) || !error.retryable) throw error;
        warnOnce(`failed to watch changes, retrying: ${error.message}`);
      },
      host: this.#host,
    });
    return eachChange(responses, signal);
  }

  async releaseAll(): Promise<void> {
    const { as } = this.#options;
    if (as === undefined) throw new TypeError("releaseAll: requires the `as` option of createHoldfast");
    if (this.#closing !== undefined) throw new ClosedError("the client is closed");
    const call = this.#calls.begin([]);
    await this.#closeNamed(as).finally(() => this.#calls.end(call));
  }

  async #closeNamed(as: string): Promise<void> {
    await this.#lastSession?.close();
    const request = this.#requests.request.bind(this.#requests);
    const { response, lost } = await closeNamed(request, as).catch((error) => {
      throw failureOf(error);
    });
    if (lost !== undefined) throw new LockLostError(lost.what, { reason: lost.reason, certain: true });
    if (response.status !== 200 && response.status !== 404) throw new RefusedError(problemOf(response));
  }

  async health(): Promise<Health> {
    // Ignore a session that has ended: its locks have already been reported as lost, and the next acquire
    // opens a new session.
    const session = this.#lastSession?.isOver === false ? this.#lastSession.phase : "none";
    try {
      const { leader } = expectView<ClusterView>(await this.#get("/v1/cluster", { timeoutMs: healthMs }));
      if (leader === undefined) return { ok: false, session, reason: "the cluster has no leader" };
    } catch (error) {
      return { ok: false, session, reason: (error as Error).message };
    }
    if (session === "none" || session === "healthy") return { ok: true, session };
    return { ok: false, session, reason: `the session's lease is in the "${session}" phase` };
  }

  async shutdown(options: ShutdownOptions = {}): Promise<boolean> {
    checkOptions("shutdown", options, shutdownOptions);
    const own = this.#markClosing();
    this.#calls.drain();
    this.#draining.abort(new ClosedError("the client is closed"));
    const finished = this.#drain(timeoutIn(options) ?? defaultShutdownMs);
    const isLast = (): boolean =>
      this.#closing !== undefined || !this.#calls.some(({ isClosing }) => !isClosing);
    const isNeeded = (): boolean => own.some((call) => this.#calls.isNeeded(call));
    if (own.length === 0) await finished;
    else await this.#calls.until(() => isLast() || isNeeded(), Infinity, this.#host);
    return isLast() && !this.#isAborted;
  }

  async #drain(timeoutMs: number): Promise<void> {
    const isOver = (): boolean => this.#closing !== undefined || this.#calls.isIdle;
    await this.#calls.until(isOver, timeoutMs, this.#host);
    this.#isExpiring ||= !isOver();
    await this.#stop();
    await this.#maybeCloseSessions();
  }

  async close(): Promise<void> {
    const isInside = this.#markClosing().length > 0;
    await this.#stop();
    const isAwaited = ({ isRunning, isClosing }: ClientCall): boolean =>
      isRunning && !(isInside && isClosing);
    await this.#calls.until(() => !this.#calls.some(isAwaited), callbacksMsMax, this.#host);
    await this.#maybeCloseSessions();
  }

  /** Marks and returns the calls whose callbacks enclose a `close` or `shutdown`. */
  #markClosing(): readonly ClientCall[] {
    const own = this.#nesting.enclosing();
    for (const call of own) call.isClosing = true;
    return own;
  }

  #stop(): Promise<unknown> {
    if (this.#closing !== undefined) return this.#closing;
    this.#isAborted = !this.#calls.isIdle;
    this.#closing = this.#stopSessions();
    this.#calls.notify();
    return this.#closing;
  }

  get #canCloseSessions(): boolean {
    return this.#isExpiring ? this.#calls.isIdle : !this.#calls.some(({ isRunning }) => isRunning);
  }

  async #maybeCloseSessions(): Promise<void> {
    if (this.#canCloseSessions) return this.#closeSessions();
    // The last call to end closes the sessions. If one never ends, they expire.
    this.#disconnectSoon();
  }

  async #stopSessions(): Promise<readonly ClientSession[]> {
    // A session that is still being opened holds nothing, so the request can be aborted without notifying the
    // cluster.
    const cancelTimer = this.#host.after(closeGraceMs, () => this.#disconnect());
    const session = await this.#session?.catch(() => undefined);
    cancelTimer();
    this.#stopped = session === undefined ? this.#retired : [...this.#retired, session];
    for (const one of this.#stopped) one.stop();
    if (this.#unnamed !== undefined) await this.#unnamed.#stop();
    this.#clock.stop();
    return this.#stopped;
  }

  #closeSessions(): Promise<void> {
    this.#closed ??= (async () => {
      const sessions = (await this.#closing) ?? [];
      await Promise.all([...sessions.map((one) => one.close()), this.#unnamed?.close()]);
      this.#disconnectSoon();
    })();
    return this.#closed;
  }

  /** Gives withdrawals that are in flight a moment to finish. */
  #disconnectSoon(): void {
    this.#host.after(closeGraceMs, () => this.#disconnect(), true);
  }

  /** A request that gets no response must not keep the process alive. */
  #disconnect(): void {
    for (const session of this.#stopped) session.abandon();
    this.#ended.abort(new ClosedError("the client is closed"));
    if (this.#ownsHost) this.#host.close?.();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Returns the configured timeout. NaN counts as unset, because otherwise no call would ever time out. A
 * missing setting can produce NaN through `Number(undefined)`.
 */
function timeoutIn({ timeoutMs }: ShutdownOptions | HoldfastOptions): number | undefined {
  const given = Number(timeoutMs ?? Number.NaN);
  return Number.isNaN(given) ? undefined : given;
}

function checkMonitoring(wanted: RequestedResources, { overdueAfterMs }: WorkOptions): void {
  if (overdueAfterMs === undefined || overdueAfterMs === null) return;
  if (!Number.isInteger(overdueAfterMs) || overdueAfterMs < 1_000 || overdueAfterMs > overdueAfterMsMax)
    throw new TypeError("overdueAfterMs must be an integer number of milliseconds, from 1 s to 400 days");
  const [first, ...others] = resourcesIn(wanted);
  if (first === undefined || others.length > 0 || !("lock" in first) || first.mode === "shared")
    throw new TypeError("overdueAfterMs requires a single exclusive lock");
}

function checkNames(wanted: RequestedResources): void {
  const names = namesIn(wanted);
  for (const name of names.length === 0 ? [""] : names) {
    const problem = typeof name === "string" ? lockNameErrorOf(name) : "must be a string";
    if (problem !== undefined) throw new RefusedError({ code: "invalid", detail: `The name ${problem}.` });
  }
}

function endpointsFromEnvironment(): readonly string[] {
  const endpoints = listed(process.env["HOLDFAST_ENDPOINTS"] ?? "");
  return endpoints.length === 0 ? localEndpoints : endpoints;
}

function listed(text: string): readonly string[] {
  return text.split(",").filter((each) => each.trim() !== "");
}

function originsOf(given: string | readonly string[]): readonly string[] {
  const endpoints = typeof given === "string" ? listed(given) : given;
  if (endpoints.length === 0)
    throw new TypeError("endpoints: at least one node address is required, such as http://10.0.3.7:7400");
  return endpoints.map((endpoint) => {
    const url = nodeUrl(endpoint.trim());
    if (url !== undefined) return endpointOf(endpoint.trim(), url);
    throw new TypeError(
      `endpoints: ${endpoint} is not a valid node address; expected one like http://10.0.3.7:7400`,
    );
  });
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

/**
 * Converts an error about a named holder's lost holds to a LockLostError. The holder's session has ended, and
 * cannot be reopened until the loss is acknowledged.
 */
function namedHolderLoss(name: string | undefined, error: Error): Error {
  const { ended } = parseProblem(error instanceof RefusedError ? error.problem : undefined);
  if (name === undefined || ended?.lostHolds !== true) return error;
  return new LockLostError(`everything held by ${name}`, {
    reason: `session-${ended.reason}`,
    certain: true,
  });
}

function isAbort(error: unknown, loss: LockLostError): boolean {
  if (error instanceof NotRecordedError) return false;
  return error instanceof Error && (error.name === "AbortError" || error.cause === loss);
}

function permitsOf(name: string, { permits = 1, capacity, slots }: PermitOptions): RequestedResources {
  return { semaphore: normalizeName(name), permits, capacity, slots };
}
