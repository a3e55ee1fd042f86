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
import { sleep } from "./abort.ts";
import { acquire, holdOf, waitMsMaxIn } from "./acquire.ts";
import type { AcquireContext } from "./acquire-request.ts";
import type { ApiRequest, ApiResponse } from "./attempt.ts";
import { Callbacks } from "./callbacks.ts";
import { eachChange, follow, type MissedChanges, pollChanges } from "./changes.ts";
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
  signalIn,
  type Term,
  type Work,
  type WorkOptions,
  warnOnce,
  workIn,
  workOptions,
} from "./options.ts";
import { type ClientOwner, heldAlready, Owners, runInOrder } from "./owners.ts";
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
   * with the result of `lead`, or with undefined if `signal` is aborted.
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
   * Closes the client: `process.once("SIGTERM", () => holdfast.close())`. Every lock that is still held counts
   * as lost, and its signal is aborted. The locks are released once no callback of `withLock`, `withPermits`,
   * `once` or `elect` is running. This waits up to 5 s for that, but not for a callback that calls it. If a
   * callback never returns, the session expires.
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

type AnyOptions = LockOptions & PermitOptions;
type HoldWork<T> = (hold: Hold) => Promise<T> | T;

class Client implements Holdfast {
  readonly #options: HoldfastOptions;
  readonly #host: ClientHost;
  readonly #timeoutMs: number;
  readonly #requests: Requests;
  readonly #claims: Claims;
  readonly #clock: ElapsedClock;
  readonly #owners = new Owners();
  readonly #ended = new AbortController();
  readonly locks: WebLocks;
  #session: Promise<ClientSession> | undefined;
  #lastSession: ClientSession | undefined;
  /** Sessions that accept no new claims but still have holds. */
  #retired: readonly ClientSession[] = [];
  /** Set by `close`. Resolves once the holders have been notified. */
  #closing: Promise<readonly ClientSession[]> | undefined;
  #stopped: readonly ClientSession[] = [];
  #closed: Promise<void> | undefined;
  readonly #callbacks = new Callbacks();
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
    setMaxListeners(0, ended);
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
      withLock: (name, given, work) => this.#owners.detached(() => this.withLock(name, given, work)),
      get: (path) => this.#get(path),
    });
  }

  async #get(
    path: string,
    limits: Pick<ApiRequest, "timeoutMs" | "pollMs" | "signal"> = {},
  ): Promise<ApiResponse> {
    if (this.#closing !== undefined) throw new ClosedError("the client is closed");
    return this.#requests.request({ method: "GET", path, ...limits }).catch((error: unknown) => {
      throw failureOf(error);
    });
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

  /** `isProcessScoped` is true if the hold is released when its callback ends. */
  async #acquire(
    wanted: RequestedResources,
    options: AnyOptions,
    owner: ClientOwner | undefined,
    isProcessScoped = false,
  ): Promise<Hold> {
    const names = namesIn(wanted);
    for (const name of names.length === 0 ? [""] : names) {
      const problem = typeof name === "string" ? lockNameErrorOf(name) : "must be a string";
      if (problem !== undefined) throw new RefusedError({ code: "invalid", detail: `The name ${problem}.` });
    }
    const signal = signalIn(options);
    const { waitMs, maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, metadata } = options;
    const beside = options.beside?.claimId;
    const limits = { waitMs, maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, beside };
    const onEvent = createEventListener(this.#options);
    const request = { wanted, ...limits, metadata, signal, onEvent };
    const { as } = this.#options;
    if (as !== undefined) {
      const isScopedPermits = isProcessScoped && isOnlyPermits(wanted);
      if (owner !== undefined) owner.hasPermits ||= isScopedPermits;
      // Once a callback holds permits, its nested claims use the same owner, so that the cluster knows that
      // the permits stay held while those claims wait.
      const around = owner?.hasPermits === true ? owner.id : ownerOf(as);
      const named = {
        ...request,
        sharesOwner: true,
        isProcessScoped: isScopedPermits,
        trackCleanup: () => undefined,
      };
      const isOwnerless = isOnlyPermits(wanted) && !isScopedPermits;
      return holdOf(await acquire(this.#context(), { ...named, owner: isOwnerless ? undefined : around }));
    }
    return runInOrder(owner, signal, async (trackCleanup) => {
      const held = owner && heldAlready(owner, locksIn(wanted));
      if (held !== undefined) throw alreadyHeld(held);
      const hold = holdOf(await acquire(this.#context(), { ...request, owner: owner?.id, trackCleanup }));
      owner?.holds.add(hold);
      return hold;
    });
  }

  async #try(wanted: RequestedResources, options: AnyOptions): Promise<Lock | undefined> {
    try {
      return await this.#acquire(wanted, { ...options, waitMs: 0 }, this.#owners.current());
    } catch (error) {
      if (error instanceof NotAcquiredError) return undefined;
      throw error;
    }
  }

  async #with<T>(
    wanted: RequestedResources,
    options: AnyOptions & WorkOptions,
    work: HoldWork<T>,
  ): Promise<T> {
    const { attempts = 1, signal } = options;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#attempt(wanted, options, work);
      } catch (error) {
        const isNotAcquired = error instanceof NotAcquiredError;
        if (!isWorthRetrying(error) || isNotAcquired || attempt >= attempts || this.#closing !== undefined)
          throw error;
        await sleep(retryBaseMs * 2 ** Math.min(attempt, 6) * jitter(this.#host), signal, this.#host);
      }
    }
  }

  async #attempt<T>(wanted: RequestedResources, options: AnyOptions, work: HoldWork<T>): Promise<T> {
    const around = this.#owners.current();
    const owner = around ?? this.#owners.create(randomHex(this.#host, 8));
    const hold = await this.#acquire(wanted, options, owner, true);
    let result: T;
    try {
      result = await this.#run(owner, hold, work);
    } catch (error) {
      const loss = await lossUntilRelease(hold);
      // If `work` was aborted because the lock was lost, throw the LockLostError instead. Any other error
      // from `work` is more informative than the loss, so rethrow it.
      throw loss !== undefined && isAbort(error, loss) ? loss : error;
    } finally {
      if (around === undefined) owner.isOver = true;
    }
    const loss = await lossUntilRelease(hold);
    if (loss !== undefined) throw loss;
    return result;
  }

  async #run<T>(owner: ClientOwner, hold: Hold, work: HoldWork<T>): Promise<T> {
    // The client may have been closed since the grant, and then no longer waits for callbacks.
    if (this.#closing !== undefined) throw new ClosedError("the client is closed");
    this.#callbacks.begin(owner);
    try {
      return await this.#owners.run(owner, async () => work(hold));
    } finally {
      this.#callbacks.end(owner);
      if (this.#closing !== undefined && !this.#callbacks.areRunning) await this.#closeSessions();
    }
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
    return this.#acquire(requestedResources(resources, options.mode), options, this.#owners.current());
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
          : (lock, given, run) => this.#unnamedClient().withLock(lock, given, run),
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
        return this.#acquire(permitsOf(name, all), all, this.#owners.current());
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
      withLock: (name, options, work) => this.withLock(name, options, work),
      getLock: async (name, signal) => {
        const path = `/v1/locks/${encodeURIComponent(name)}`;
        return expectView<LockView>(await this.#get(path, { signal }));
      },
      change: async (name, since, signal) => {
        const get = (path: string, pollMs: number) => this.#get(path, { pollMs, signal });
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
      get: (path, pollMs) => this.#get(path, { pollMs, signal }),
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

  async close(): Promise<void> {
    const own = this.#owners.current();
    await (this.#closing ??= this.#stopSessions());
    await this.#callbacks.finished(own, callbacksMsMax, this.#host);
    if (!this.#callbacks.areRunning) return this.#closeSessions();
    // The last callback to return closes the sessions. If one never returns, they expire.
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
    if (this.#unnamed !== undefined) await (this.#unnamed.#closing ??= this.#unnamed.#stopSessions());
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
function timeoutIn({ timeoutMs }: HoldfastOptions): number | undefined {
  const given = Number(timeoutMs ?? Number.NaN);
  return Number.isNaN(given) ? undefined : given;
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
