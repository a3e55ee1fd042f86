/**
 * A client's connection and sessions, from its first request until `shutdown` or `close`. A client ends in two
 * steps: it stops its sessions, which signals the holders, and closes them once the holders' work has ended.
 * It never frees a lock under a running callback, or one that the application has not released.
 */

import { setMaxListeners } from "node:events";
import { endpointOf, localEndpoints, nodeUrl } from "../../../api/endpoints.ts";
import { checkOptions } from "../../../base/check-options.ts";
import { waitMsMaxIn } from "../acquire/acquire.ts";
import type { AcquireContext } from "../acquire/acquire-request.ts";
import { type HoldfastOptions, type ShutdownOptions, shutdownOptions } from "../acquire/options.ts";
import { Places } from "../acquire/places.ts";
import { persistentQueueing } from "../acquire/queueing.ts";
import { createClaims, throwFailure } from "../protocol/claims.ts";
import { createRequests, defaultTimeoutMs, learnEveryMs, type Requests } from "../routing/requests.ts";
import type { ApiRequest } from "../routing/try.ts";
import { untilAborted, within } from "../transport/abort.ts";
import { createElapsedClock, type ElapsedClock } from "../transport/elapsed-clock.ts";
import type { ClientHost } from "../transport/host.ts";
import { ClosedError } from "../values/errors.ts";
import type { ApiResponse } from "../values/responses.ts";
import { warnOnce } from "../values/warn-once.ts";
import { Nesting } from "./owners.ts";
import { CallRegistry, type ClientCall } from "./registry.ts";
import { Sessions } from "./sessions.ts";

/** The states follow each other in this order. `close` skips `draining`. */
type ShutdownState =
  | { readonly kind: "open" }
  /** Holds stay valid, but only running callbacks may make new calls. */
  | { readonly kind: "draining" }
  /** No calls are accepted and no leases renewed. The cluster still keeps the locks. */
  | { readonly kind: "stopped"; readonly stop: Stop }
  /** `closed` resolves once the requests that close the sessions have ended. */
  | { readonly kind: "closed"; readonly stop: Stop; readonly closed: Promise<void> };

interface Stop {
  /**
   * What interrupted the calls in progress, or undefined if there were none. After the `deadline` of a shutdown, even
   * an unconfirmed release keeps the sessions from being closed.
   */
  readonly interruptedBy: "close" | "deadline" | undefined;
  /** Resolves once the holders have been signaled. */
  readonly signaled: Promise<void>;
}

const defaultShutdownMs = 30_000;
/** Grace period for in-flight requests after `close`. */
const closeGraceMs = 1_000;
/** How long `close` waits for running callbacks. */
const callbacksMsMax = 5_000;

export class Lifecycle {
  readonly requests: Requests;
  readonly clock: ElapsedClock;
  readonly sessions: Sessions;
  readonly calls: CallRegistry;
  readonly nesting = new Nesting();
  readonly timeoutMs: number;
  readonly #places: Places;
  readonly #host: ClientHost;
  readonly #ownsHost: boolean;
  readonly #draining = new AbortController();
  readonly #disconnected = new AbortController();
  #state: ShutdownState = { kind: "open" };
  #child: Lifecycle | undefined;

  /** A lifecycle with a `parent` shares its host, and is stopped and closed with it. A parent has one child. */
  constructor(host: ClientHost, options: HoldfastOptions, parent?: Lifecycle) {
    const clock = createElapsedClock(host);
    const timeoutMs = timeoutIn(options) ?? defaultTimeoutMs;
    this.timeoutMs = timeoutMs;
    const { signal: ended } = this.#disconnected;
    // Every request that is waiting to retry listens to this signal, so remove the listener limit.
    setMaxListeners(0, ended, this.draining);
    const requests = createRequests({
      endpoints: endpointsIn(options),
      timeoutMs,
      usesFullTimeout: timeoutIn(options) !== undefined,
      learnEveryMs,
      host,
      ended,
    });
    const claims = createClaims({ requests, host, timeoutMs });
    this.requests = requests;
    this.clock = clock;
    this.sessions = new Sessions({ requests, claims, clock, timeoutMs }, options);
    this.calls = new CallRegistry(this.draining);
    this.#places = new Places(clock, timeoutMs);
    this.#host = host;
    this.#ownsHost = parent === undefined;
    if (parent !== undefined) parent.#child = this;
  }

  /** Aborted by `shutdown`, but not by `close`. */
  get draining(): AbortSignal {
    return this.#draining.signal;
  }

  get #stop(): Stop | undefined {
    return "stop" in this.#state ? this.#state.stop : undefined;
  }

  /** True after `close`, and at the end of a shutdown. */
  get isStopped(): boolean {
    return this.#stop !== undefined;
  }

  checkNotStopped(): void {
    if (this.isStopped) throw closedError();
  }

  /** Throws ClosedError unless the client accepts a call from inside these callbacks. */
  checkOpen(enclosing = this.nesting.enclosing()): void {
    this.checkNotStopped();
    if (this.#state.kind === "draining" && enclosing.length === 0) throw closedError();
  }

  async get(
    path: string,
    limits: Pick<ApiRequest, "timeoutMs" | "pollMs" | "signal" | "isEnough"> = {},
  ): Promise<ApiResponse> {
    this.checkOpen();
    return this.requests.request({ method: "GET", path, ...limits }).catch(throwFailure);
  }

  /** Like `get`, but ends when a shutdown begins, unless a running callback encloses it. */
  watch(path: string, limits: Pick<ApiRequest, "pollMs" | "signal">): Promise<ApiResponse> {
    const isNested = this.nesting.enclosing().length > 0;
    return untilAborted(this.get(path, limits), isNested ? undefined : this.draining);
  }

  /** Makes a watch end normally at a shutdown. An error in a top-level loop would crash the draining process. */
  async *endAtShutdown<T>(watch: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    const wasOpen = this.#state.kind === "open";
    try {
      yield* watch;
    } catch (error) {
      const isEnded = wasOpen && this.draining.aborted && this.nesting.enclosing().length === 0;
      if (!isEnded || !(error instanceof ClosedError)) throw error;
    }
  }

  acquireContext(): AcquireContext {
    return {
      clock: this.clock,
      queueing: persistentQueueing,
      places: this.#places,
      session: () => this.sessions.live(() => this.checkNotStopped()),
      waitMsMax: async () => waitMsMaxIn(await this.get("/v1/cluster")),
    };
  }

  async shutdown(options: ShutdownOptions = {}): Promise<boolean> {
    checkOptions("shutdown", options, shutdownOptions);
    const own = this.#markClosing();
    this.#becomeDraining();
    const finished = this.#drain(timeoutIn(options) ?? defaultShutdownMs);
    const isLast = (): boolean => this.isStopped || !this.calls.some(({ isClosing }) => !isClosing);
    const isNeeded = (): boolean => own.some((call) => this.calls.isNeeded(call));
    if (own.length === 0) await finished;
    else await this.calls.until(() => isLast() || isNeeded(), Infinity, this.#host);
    return isLast() && this.#stop?.interruptedBy === undefined;
  }

  async #drain(timeoutMs: number): Promise<void> {
    await this.calls.until(() => this.isStopped || this.calls.isIdle, timeoutMs, this.#host);
    await this.#becomeStopped("deadline");
    await this.#closeOrDisconnect();
  }

  async close(): Promise<void> {
    const isInside = this.#markClosing().length > 0;
    await this.#becomeStopped("close");
    const isAwaited = ({ isRunning, isClosing }: ClientCall): boolean =>
      isRunning && !(isInside && isClosing);
    await this.calls.until(() => !this.calls.some(isAwaited), callbacksMsMax, this.#host);
    if (this.sessions.unreleased.length > 0) await this.#leaveHolds();
    await this.#closeOrDisconnect();
  }

  /** The sessions stay in the cluster, so their waiting claims must be withdrawn before the process can exit. */
  async #leaveHolds(): Promise<void> {
    const [name] = this.sessions.unreleased;
    warnOnce(
      `"${name}" stays held until it is released or the session expires: release each hold before you close the client`,
      "unreleased at close",
    );
    await this.calls.until(
      () => !this.calls.some(({ hold }) => hold === undefined),
      closeGraceMs,
      this.#host,
    );
    await within(closeGraceMs, this.sessions.releasesSettled(), this.#host);
  }

  /** Marks and returns the calls whose callbacks enclose a `close` or `shutdown`. */
  #markClosing(): readonly ClientCall[] {
    const own = this.nesting.enclosing();
    for (const call of own) call.isClosing = true;
    return own;
  }

  #becomeDraining(): void {
    if (this.#state.kind === "open") this.#state = { kind: "draining" };
    this.calls.interruptWaits();
    this.#draining.abort(closedError());
  }

  #becomeStopped(cause: "close" | "deadline"): Promise<void> {
    if (this.#stop !== undefined) return this.#stop.signaled;
    const stop = { interruptedBy: this.calls.isIdle ? undefined : cause, signaled: this.#stopSessions() };
    this.#state = { kind: "stopped", stop };
    this.calls.notify();
    return stop.signaled;
  }

  async #stopSessions(): Promise<void> {
    // A session that is still being opened holds nothing, so the request can be aborted without notifying the
    // cluster.
    const cancelTimer = this.#host.after(closeGraceMs, () => this.#disconnect());
    await this.sessions.stop(cancelTimer);
    if (this.#child !== undefined) await this.#child.#becomeStopped("close");
    this.clock.stop();
  }

  /** Closes a stopped client's sessions. Returns undefined if it has not stopped, or work needs them. */
  maybeCloseSessions(): Promise<void> | undefined {
    const stop = this.#stop;
    if (stop === undefined) return undefined;
    if (this.calls.some(({ isRunning }) => isRunning || stop.interruptedBy === "deadline")) return undefined;
    if (this.sessions.unreleased.length > 0) return undefined;
    if (this.#state.kind !== "closed")
      this.#state = { kind: "closed", stop, closed: this.#closeSessions(stop) };
    return this.#state.closed;
  }

  async #closeOrDisconnect(): Promise<void> {
    const closed = this.maybeCloseSessions();
    if (closed !== undefined) return closed;
    // The last call to end closes the sessions. If one never ends, they expire.
    this.#disconnectSoon();
  }

  async #closeSessions({ signaled }: Stop): Promise<void> {
    await signaled;
    await Promise.all([this.sessions.close(), this.#child?.close()]);
    this.#disconnectSoon();
  }

  /** Gives withdrawals that are in flight a moment to finish. */
  #disconnectSoon(): void {
    this.#host.after(closeGraceMs, () => this.#disconnect(), true);
  }

  /** A request that gets no response must not keep the process alive. */
  #disconnect(): void {
    this.sessions.abandon();
    this.#disconnected.abort(closedError());
    if (this.#ownsHost) this.#host.close?.();
  }
}

function closedError(): ClosedError {
  return new ClosedError("the client is closed");
}

/**
 * Returns the configured timeout. NaN counts as unset, because otherwise no call would ever time out. A
 * missing setting can produce NaN through `Number(undefined)`.
 */
function timeoutIn({ timeoutMs }: ShutdownOptions | HoldfastOptions): number | undefined {
  const given = Number(timeoutMs ?? Number.NaN);
  return Number.isNaN(given) ? undefined : given;
}

/** Throws TypeError if an address is invalid, or if there is none. */
function endpointsIn({ endpoints: given = endpointsFromEnvironment() }: HoldfastOptions): readonly string[] {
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

function endpointsFromEnvironment(): readonly string[] {
  const endpoints = listed(process.env["HOLDFAST_ENDPOINTS"] ?? "");
  return endpoints.length === 0 ? localEndpoints : endpoints;
}

function listed(text: string): readonly string[] {
  return text.split(",").filter((each) => each.trim() !== "");
}
