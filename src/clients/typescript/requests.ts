/**
 * Sends requests to a cluster, for the library and the CLI. Finds the leader, fails over to the next node,
 * and retries. Retries are idempotent, because every request carries its own IDs. Returns any definitive
 * response, and throws only if no such response arrives in time.
 */
import { nodeUrl } from "../../api/endpoints.ts";
import type { ClusterView } from "../../api/types.ts";
import { sleep, untilAborted } from "./abort.ts";
import {
  type ApiRequest,
  type ApiResponse,
  type AttemptFailure,
  type AttemptLimits,
  attempt,
} from "./attempt.ts";
import { findOtherCluster } from "./cluster-id-check.ts";
import type { TokenSource } from "./credentials.ts";
import { FailoverWatch } from "./failover-watch.ts";
import { type ClientHost, jitter, machineHost } from "./host.ts";
import { NodeIds } from "./node-ids.ts";
import { NoResponse, RequestFailures } from "./request-failures.ts";
import { RequestRoute } from "./request-route.ts";
import { viewOf } from "./responses.ts";
import { Schemes } from "./schemes.ts";

export interface Requests {
  /** The configured endpoints, plus those discovered from the cluster. */
  readonly endpoints: readonly string[];
  /** True if no token may be sent (`schemes.ts`). */
  readonly isAnonymous: boolean;
  /** Spells an origin for another client or process, which then chooses the same scheme and token. */
  portable(origin: string): string;
  /** The node that the next request is sent to, which is usually the leader. */
  readonly origin: string;
  /** Rejects with NoResponse, or with the signal's reason if it is aborted. */
  request(request: ApiRequest): Promise<ApiResponse>;
  /**
   * Fetches the cluster's members to discover more endpoints. From then on, a successful request triggers a
   * refresh once `learnEveryMs` has passed. Failures are ignored.
   */
  learnMembers(): Promise<void>;
  /** Calls `learnMembers` unless the known members are those of this configuration. */
  followConfiguration(index: number): void;
  /**
   * Rejects with NoResponse if the configured endpoints belong to different clusters. The check runs only
   * once.
   */
  checkCluster(): Promise<void>;
  /** The error that `checkCluster` has rejected with, if any. */
  readonly mismatch: NoResponse | undefined;
  /**
   * Replaces the discovered endpoints with a list discovered elsewhere. The configured endpoints are kept.
   */
  adopt(endpoints: readonly string[]): void;
}

export interface RequestsOptions {
  /** Node origins, or `host:port` if the user wrote no scheme. Must not be empty. */
  readonly endpoints: readonly string[];
  /**
   * Timeout for one request, including all attempts. If the server may hold the request open, that time is
   * added to the timeout.
   */
  readonly timeoutMs: number;
  /**
   * If true, a request uses its full timeout even if no endpoint is listening, because the nodes may start
   * soon. Default: false.
   */
  readonly usesFullTimeout?: boolean;
  /**
   * A request fails after this many rounds in which every endpoint refused the connection. Default: 7, or
   * about two seconds.
   */
  readonly refusedRounds?: number;
  /** Per-attempt timeout. Default: 5,000. */
  readonly attemptMs?: number;
  /**
   * Minimum interval between refreshes of the member list. If set, the first refresh follows the first
   * response. By default, the interval is one minute and refreshes start only after `learnMembers` is called.
   */
  readonly learnEveryMs?: number;
  /** Aborting this signal rejects all in-flight requests with its reason. */
  readonly ended?: AbortSignal;
  /** Default: the real machine. */
  readonly host?: ClientHost;
}

const defaultAttemptMs = 5000;
const defaultRefusedRounds = 7;
const learnMsMax = 2000;
const getCluster = { method: "GET", path: "/v1/cluster" } as const;
/** Member discovery interval for long-lived clients. */
export const learnEveryMs = 60_000;
const pauseMsMin = 50;
const pauseMsMax = 1000;

export function createRequests(options: RequestsOptions): Requests {
  return new RotatingRequests(options);
}

class RotatingRequests implements Requests {
  mismatch: NoResponse | undefined;
  readonly #options: RequestsOptions;
  readonly #host: ClientHost;
  readonly #schemes: Schemes;
  #configurationIndex: number | undefined;
  #endpoints: readonly string[];
  /** Monotonic time of the next member discovery. */
  #learnAgainMs: number;
  /** True once any node has responded. */
  #hasResponded = false;
  #check: Promise<void> | undefined;
  readonly #nodes: NodeIds;
  readonly #watch: FailoverWatch;
  /** How many times `FailoverWatch` has switched this client to another node. */
  #failovers = 0;
  /** The node that sent the last response, which is usually the leader. */
  #origin: string;
  /** True if the node that sent the last response was asked to proxy, because the leader was unreachable. */
  #passOn = false;

  constructor(options: RequestsOptions) {
    this.#options = options;
    const host = options.host ?? machineHost;
    this.#schemes = new Schemes(options.endpoints, host);
    this.#host = withholdingToken(host, this.#schemes);
    const { origins: endpoints } = this.#schemes;
    const isLasting = options.learnEveryMs !== undefined;
    this.#endpoints = (isLasting ? this.#host.inOrder?.(endpoints) : undefined) ?? endpoints;
    this.#origin = this.#endpoints[0] ?? "";
    this.#learnAgainMs = isLasting ? 0 : Number.POSITIVE_INFINITY;
    this.#nodes = new NodeIds(this.#host);
    this.#watch = new FailoverWatch(
      this.#host,
      this.#nodes,
      () => this.#endpoints,
      (origin, isNewLeader) => {
        this.#origin = origin;
        if (isNewLeader) this.#passOn = false;
        this.#failovers++;
      },
    );
  }

  get endpoints(): readonly string[] {
    return this.#endpoints;
  }

  get origin(): string {
    return this.#origin;
  }

  get isAnonymous(): boolean {
    return this.#schemes.isAnonymous;
  }

  portable(origin: string): string {
    return this.#schemes.portable(origin);
  }

  #nowMs(): number {
    return this.#host.readClocks().monotonicMs;
  }

  request(request: ApiRequest): Promise<ApiResponse> {
    const { token } = this.#host;
    return typeof token === "object" ? this.#requestWith(token, request) : this.#request(request);
  }

  async #requestWith(token: TokenSource, request: ApiRequest): Promise<ApiResponse> {
    const { signal = this.#options.ended } = request;
    if (token.current === undefined) await untilAborted(token.refresh(), signal);
    const sent = token.current;
    const response = await this.#request(request);
    if (response.status !== 401) return response;
    if (token.current === sent) await untilAborted(token.refresh(), signal);
    return token.current === sent ? response : this.#request(request);
  }

  #routeOf({ hedge }: ApiRequest): RequestRoute {
    if (hedge === undefined) return new RequestRoute(this.#origin, this.#passOn);
    const endpoints = this.#endpoints;
    const origin = endpoints[(endpoints.indexOf(this.#origin) + hedge) % endpoints.length];
    return new RequestRoute(origin ?? this.#origin, true);
  }

  /** Returns true if the endpoints now use HTTP. */
  #maybeFallBack(): boolean {
    const wasAnonymous = this.#schemes.isAnonymous;
    if (!this.#schemes.fallBack()) return false;
    if (wasAnonymous) return true;
    this.#endpoints = this.#schemes.origins;
    this.#origin = this.#endpoints[0] ?? "";
    // The check has so far only tried TLS.
    if (this.#check !== undefined) {
      this.#check = undefined;
      this.checkCluster().catch(() => undefined);
    }
    return true;
  }

  async #request(request: ApiRequest): Promise<ApiResponse> {
    const { signal = this.#options.ended } = request;
    const startedMs = this.#nowMs();
    const time = new RequestTime(request, this.#options);
    const route = this.#routeOf(request);
    const failures = new RequestFailures();
    /** A response that `isEnough` rejected, kept in case no other node returns a better one. */
    let fallback: ApiResponse | undefined;
    for (;;) {
      signal?.throwIfAborted();
      const { origin } = route;
      route.tried.add(origin);
      const { limitMs, isCutShort } = time.nextAttempt();
      const sentMs = this.#nowMs();
      const failovers = this.#failovers;
      const limits = this.#limitsOf(route, limitMs);
      const result = await attempt(this.#host, origin, request, limits);
      // Charge the request's time budget at most the attempt's timeout. An attempt takes longer than that
      // only if this process was too busy to run its timer.
      time.spend(Math.min(this.#nowMs() - sentMs, limitMs));
      if (limits.wasQueued) {
        failures.wasQueued = true;
        time.restart();
      }
      if (result.kind === "response") {
        if (request.isEnough?.(result.response) !== false || !route.moveToUntried(this.#endpoints)) {
          this.#recordResponse(route, startedMs);
          if (result.term > 0) this.#watch.term = result.term;
          return result.response;
        }
        fallback = result.response;
        continue;
      }
      const failure = route.follow(result);
      if (failure === undefined) {
        failures.isAnyReached = true;
        continue;
      }
      if (failure.lacksTls === true && time.leftMs > 0 && this.#maybeFallBack()) {
        route.moveTo(this.#origin);
        continue;
      }
      const hasFailedOver = this.#failovers > failovers && this.#origin !== origin;
      const pauseMs = hasFailedOver ? 0 : this.#pauseMs(failures.count, failure);
      failures.add(origin, failure, { isCutShort, hasResponded: this.#hasResponded });
      const isPermanent = failures.haveAllFailedPermanently(this.#endpoints);
      if (isPermanent || this.#isNothingListening(failures) || pauseMs >= time.leftMs) {
        if (fallback !== undefined) return fallback;
        throw failures.toError(
          (isPermanent ? undefined : failures.mostInformative()) ?? failure,
          route.tried,
        );
      }
      time.spend(pauseMs);
      await sleep(pauseMs, signal, this.#host);
      if (hasFailedOver) route.moveTo(this.#origin, this.#passOn);
      else route.rotate(this.#endpoints);
    }
  }

  #limitsOf(
    { origin, passOn }: RequestRoute,
    timeoutMs: number,
  ): AttemptLimits & { readonly wasQueued: boolean } {
    const sentInTerm = this.#watch.term;
    const limits = {
      timeoutMs,
      passOn,
      wasQueued: false,
      onQueued: (): void => void (limits.wasQueued = true),
      slow: (giveUp: () => void) => this.#watch.add({ origin, sentInTerm, giveUp }),
    };
    return limits;
  }

  #recordResponse({ origin, passOn }: RequestRoute, startedMs: number): void {
    this.#origin = origin;
    this.#passOn = passOn;
    this.#hasResponded = true;
    this.#schemes.recordResponse(origin);
    // Membership can change during a client's lifetime.
    if (startedMs >= this.#learnAgainMs) void this.learnMembers();
  }

  #isNothingListening({ isAnyReached, count }: RequestFailures): boolean {
    const { refusedRounds = defaultRefusedRounds, usesFullTimeout = false } = this.#options;
    return !isAnyReached && !usesFullTimeout && count >= refusedRounds * this.#endpoints.length;
  }

  /**
   * Returns the delay before the next attempt. There is no delay until every node has been tried. Between
   * such rounds, uses exponential backoff with jitter.
   */
  #pauseMs(failures: number, failure: AttemptFailure): number {
    if (failure.retryAfterMs !== undefined) return Math.min(failure.retryAfterMs, 2 * pauseMsMax);
    const round = Math.floor(failures / this.#endpoints.length);
    if ((failures + 1) % this.#endpoints.length !== 0) return 0;
    return Math.min(pauseMsMin * 2 ** round, pauseMsMax) * jitter(this.#host);
  }

  async learnMembers(): Promise<void> {
    this.#learnAgainMs = this.#nowMs() + (this.#options.learnEveryMs ?? learnEveryMs);
    try {
      const cluster = viewOf<ClusterView>(await this.request({ ...getCluster, timeoutMs: learnMsMax }));
      if (cluster?.leader !== undefined) this.#watch.term = cluster.term;
      const members = cluster?.members ?? [];
      this.#nodes.members = members;
      const learned = members.flatMap(({ http }) => (typeof http === "string" ? [originOf(http)] : []));
      this.adopt(learned);
      this.#configurationIndex = cluster?.configuration?.index;
    } catch {
      // Keep the endpoints that are already known. The next keepalive triggers another try.
      this.#configurationIndex = undefined;
    }
  }

  followConfiguration(index: number): void {
    if (index === this.#configurationIndex) return;
    // Set now, so that the sessions that share this object do not all fetch the members.
    this.#configurationIndex = index;
    void this.learnMembers();
  }

  checkCluster(): Promise<void> {
    this.#check ??= findOtherCluster(this.#nodes, this.#schemes.origins).then((failure) => {
      if (failure === undefined) return;
      this.mismatch = new NoResponse(failure, this.#schemes.origins, {
        isInDoubt: false,
        wasQueued: false,
      });
      throw this.mismatch;
    });
    return this.#check;
  }

  adopt(endpoints: readonly string[]): void {
    // If all configured endpoints use https, never adopt an http endpoint.
    const { origins: given } = this.#schemes;
    const isPlain = given.some((origin) => origin.startsWith("http:"));
    const learned = endpoints.filter((origin) => isPlain || origin.startsWith("https:"));
    const all = new Set([...given, ...learned]);
    this.#endpoints = [...new Set([...this.#endpoints.filter((each) => all.has(each)), ...all])];
  }
}

/** Returns a host that sends no token once the client has fallen back to HTTP. */
function withholdingToken(host: ClientHost, schemes: Schemes): ClientHost {
  if (!schemes.mayFallBack) return host;
  return {
    ...host,
    exchange: (url, request) => host.exchange(url, { ...request, isAnonymous: schemes.isAnonymous }),
  };
}

/** The remaining time budget of one request, across all attempts. */
class RequestTime {
  leftMs: number;
  readonly #totalMs: number;
  readonly #attemptMs: number;

  constructor(request: ApiRequest, options: RequestsOptions) {
    const {
      pollMs = 0,
      timeoutMs = options.timeoutMs,
      attemptMs = options.attemptMs ?? defaultAttemptMs,
    } = request;
    this.#totalMs = timeoutMs + pollMs;
    this.#attemptMs = attemptMs === "all" ? this.#totalMs : Math.min(attemptMs, timeoutMs) + pollMs;
    this.leftMs = this.#totalMs;
  }

  nextAttempt(): { readonly limitMs: number; readonly isCutShort: boolean } {
    const limitMs = Math.max(1, Math.min(this.#attemptMs, this.leftMs));
    return { limitMs, isCutShort: limitMs !== this.#attemptMs };
  }

  spend(ms: number): void {
    this.leftMs -= ms;
  }

  /**
   * Resets the time budget after the request has waited in a node's queue, so that there is time to fail
   * over.
   */
  restart(): void {
    this.leftMs = this.#totalMs;
  }
}

/** Returns the origin of a node address. Throws TypeError if the address is invalid. */
function originOf(address: string): string {
  const url = nodeUrl(address);
  if (url !== undefined) return url.origin;
  throw new TypeError(`${address} is not a valid node address`);
}
