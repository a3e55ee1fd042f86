/**
 * The send loop: retries one request until a response is definitive. Retries are idempotent, because every request
 * carries its own IDs.
 */
import { areDefaultEndpoints } from "../../../api/endpoints.ts";
import { sleep, untilAborted } from "../transport/abort.ts";
import { lacksLeader, needsToken, type TryFailure, type TryResult } from "../transport/classify.ts";
import { jitter } from "../transport/host.ts";
import type { ApiResponse } from "../values/responses.ts";
import { Address } from "./address-table.ts";
import type { Addresses, Try } from "./addresses.ts";
import { backoffMs } from "./backoff.ts";
import type { Discovery } from "./discovery.ts";
import type { FailoverWatch } from "./failover-watch.ts";
import { OpenTries } from "./open-tries.ts";
import { RequestFailures } from "./request-failures.ts";
import type { ApiRequest } from "./try.ts";

export interface SendOptions {
  /**
   * Timeout for one request, including all tries. If the server may hold the request open, that time is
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
   * about two seconds, at the default local endpoints until a node has responded, and otherwise no limit.
   */
  readonly refusedRounds?: number;
  /** Per-try timeout. Default: 5,000. */
  readonly perTryMs?: number;
  /** Aborting this signal rejects all in-flight requests with its reason. */
  readonly ended?: AbortSignal;
}

/** The parts that a client's requests share. */
export interface Routing {
  readonly options: SendOptions;
  readonly addresses: Addresses;
  readonly discovery: Discovery;
  readonly watch: FailoverWatch;
}

export const redirectsMax = 5;
export const defaultRefusedRounds = 7;
const defaultPerTryMs = 5000;
const searchMs = 1_000;
const shortOfTimeMs = 2_000;

/** The explanation for a session that was lost with its cluster. */
export const replacedDetail = "The cluster was restored from a backup or replaced, which ended its sessions.";

/** The protected members are for a keepalive's hedges (`keepalive-loop.ts`). */
export class SendLoop {
  latest: Try | undefined;
  /** The addresses of its tries, the latest last. */
  protected tried: Address[] = [];
  readonly #routing: Routing;
  readonly #request: ApiRequest;
  readonly #isKeepAlive: boolean;
  readonly #time: RequestTime;
  readonly #failures = new RequestFailures();
  readonly #open = new OpenTries();
  /** The token is refreshed once for a node's 401, and once for a proxy's. */
  #refreshedFor: readonly TryResult["kind"][] = [];
  #redirects = 0;
  #failingSinceMs: number | undefined;

  constructor(routing: Routing, request: ApiRequest) {
    this.#routing = routing;
    this.#request = request;
    this.#isKeepAlive = request.leaseLeftMs !== undefined;
    this.#time = new RequestTime(request, routing.options);
    this.#time.spend(request.observer?.stalledMs ?? 0);
  }

  /** Rejects with NoResponse, or with the signal's reason if it is aborted. */
  async run(): Promise<ApiResponse> {
    const { addresses, options } = this.#routing;
    const [request, time, failures] = [this.#request, this.#time, this.#failures];
    const { clusterId = addresses.clusterId, signal = options.ended } = request;
    const { token } = addresses.host;
    /** A response that `isEnough` rejected, kept in case no other node returns a better one. */
    let fallback: ApiResponse | undefined;
    for (let next: Address | undefined; ; ) {
      signal?.throwIfAborted();
      if (request.observer?.isCancelled === true) throw new Error("the caller has given up");
      if (clusterId !== undefined && clusterId !== addresses.clusterId && usesSession(request))
        return sessionReplaced;
      if (this.#open.winner !== undefined) return this.#finish(this.#open.winner);
      const address: Address = next ?? this.pick([]);
      const { limitMs, isCutShort } = time.nextTry();
      const sentToken = typeof token === "object" ? token.current : undefined;
      const attempt = this.#beginTry(address, limitMs);
      const result = await this.send(attempt);
      this.#endTry(attempt, result);
      if (this.#open.winner !== undefined) return this.#finish(this.#open.winner);
      next =
        needsToken(result) && (await this.#replaceToken(result, sentToken, signal)) ? address : undefined;
      if (next !== undefined) continue;
      if (result.kind === "response") {
        fallback = result.response;
        if (request.isEnough?.(fallback) === false)
          next = attempt.hasRotated === true ? address : this.#findUntried();
        if (next === undefined) return this.#finish({ attempt, response: fallback });
        continue;
      }
      const failure = result.kind === "redirect" ? this.#follow(address.url, result.origin) : result.failure;
      if (failure instanceof Address) {
        next = failure;
        continue;
      }
      if (failure.reason === "requests") time.limitSpent(request.observer?.idleMs ?? Infinity);
      const pauseMs = attempt.isAbandoned ? 0 : this.pauseMsAfter(failure);
      failures.add(address.url, failure, { isCutShort, hasResponded: addresses.respondedAtMs !== undefined });
      if (request.observer) request.observer.failureText = (failures.mostInformative() ?? failure).text;
      const isPermanent = failures.haveAllFailedPermanently(addresses.usable.map(({ url }) => url));
      if (pauseMs >= time.leftMs || (!this.#isKeepAlive && (isPermanent || this.#isNothingListening()))) {
        if (fallback !== undefined) return fallback;
        const tried = new Set(this.tried.map(({ url }) => url));
        const isOwn = isPermanent && failure.kind !== "refused";
        throw failures.toError((isOwn ? undefined : failures.mostInformative()) ?? failure, tried);
      }
      this.#redirects = 0;
      time.spend(pauseMs);
      await sleep(pauseMs, signal, addresses.host);
      if (fallback !== undefined) next = this.#findUntried();
      else if (attempt.isAbandoned) next = addresses.table.pick(false);
      // A node with too many pending requests is retried, because connecting to another one would add load.
      else if (failure.reason === "requests" && time.leftMs > time.totalMs / 4) next = address;
    }
  }

  #finish({ attempt, response }: NonNullable<OpenTries["winner"]>): ApiResponse {
    this.latest = attempt;
    return response;
  }

  protected pick(pending: readonly Address[]): Address {
    const { addresses, discovery } = this.#routing;
    const address = addresses.table.pick(this.#isKeepAlive, this.tried, pending);
    // Every trusted address has failed this request, so query an untrusted one.
    if (this.tried.includes(address))
      discovery.connect(true, (each) => !addresses.table.candidates(this.#isKeepAlive).includes(each));
    return address;
  }

  protected send(attempt: Try): Promise<TryResult> {
    return this.#open.wait(attempt, this.#routing.watch.send(attempt));
  }

  /** There is no delay until every node has been tried. Between such rounds, uses exponential backoff with jitter. */
  protected pauseMsAfter(failure: TryFailure): number {
    const { addresses } = this.#routing;
    const { table, host } = addresses;
    // This may be the only node without a leader, so at first its `retryAfterMs` does not delay a try at another.
    // In a cluster that may be busy, the pause spreads a fleet's handshakes, but only if the request can afford it.
    this.#failingSinceMs ??= addresses.nowMs();
    const mayHurry = table.wasQuiet || this.#time.leftMs <= shortOfTimeMs;
    const isSearching =
      lacksLeader(failure) && mayHurry && addresses.nowMs() - this.#failingSinceMs < searchMs;
    const retryAfterMs = isSearching ? undefined : failure.retryAfterMs;
    const [{ count }, candidates] = [this.#failures, table.candidates(false)];
    const pauseMs = backoffMs({ pauses: Math.floor(count / candidates.length), retryAfterMs });
    if (retryAfterMs !== undefined) return pauseMs;
    const isRoundOver =
      (count + 1) % candidates.length === 0 && candidates.every((each) => this.tried.includes(each));
    return isRoundOver ? 2 * pauseMs * jitter(host) : 0;
  }

  #beginTry(address: Address, limitMs: number): Try {
    const { tried } = this;
    if (tried.includes(address)) tried.splice(tried.indexOf(address), 1);
    tried.push(address);
    this.latest = this.#routing.addresses.createTry(address, this.#request, limitMs);
    const { pollMs, path, observer } = this.#request;
    observer?.recordSent();
    // Term 0 keeps an election from abandoning this retried poll. Its node may already proxy to the new leader,
    // which would cancel the claim on the disconnect.
    if (this.#failures.count > 0 && pollMs && path.startsWith("/v1/claims/")) this.latest.term = 0;
    return this.latest;
  }

  #endTry({ sentMs, timeoutMs, isQueued }: Try, result: TryResult): void {
    if (
      result.kind === "failure" &&
      result.failure.kind === "responded" &&
      result.failure.code === "overloaded"
    )
      this.#request.observer?.recordOverloaded(this.#request.pollMs !== undefined);
    // A try takes longer than its timeout only if this process was too busy to run its timer.
    this.#time.spend(Math.min(this.#routing.addresses.nowMs() - sentMs, timeoutMs));
    if (isQueued !== true || result.kind === "response") return;
    this.#failures.wasQueued = true;
    this.#refreshedFor = [];
    this.#time.restart();
  }

  /** Returns true if there is a new token to retry with. */
  async #replaceToken(
    { kind }: TryResult,
    sent: string | undefined,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const { token } = this.#routing.addresses.host;
    if (typeof token !== "object" || this.#refreshedFor.includes(kind)) return false;
    this.#refreshedFor = [...this.#refreshedFor, kind];
    if (token.current === sent) await untilAborted(token.refresh(this.#time.leftMs), signal);
    if (token.current !== sent) this.#time.restart();
    return token.current !== sent;
  }

  #findUntried(): Address | undefined {
    return this.#routing.addresses.usable.find((each) => !this.tried.includes(each));
  }

  /** Returns a redirect's target, or why the next try cannot go there. */
  #follow(via: string, origin: string): Address | TryFailure {
    const { addresses, discovery } = this.#routing;
    this.#failures.isAnyReached = true;
    // A redirect from HTTPS to HTTP is not followed, because it would expose the session ID in cleartext.
    const isDowngrade = via.startsWith("https:") && !origin.startsWith("https:");
    const target = isDowngrade ? undefined : addresses.table.at(origin);
    if (target?.isTrusted === false) discovery.connect(true, (each) => each === target);
    else if (target !== undefined && !(target.hasFailed && this.tried.includes(target)))
      return ++this.#redirects <= redirectsMax ? target : redirectLoop(via);
    return unreachableLeader(via, origin, isDowngrade);
  }

  #isNothingListening(): boolean {
    const { addresses, options } = this.#routing;
    const { isAnyReached, count } = this.#failures;
    if (isAnyReached || options.usesFullTimeout === true) return false;
    const mayBeAbsent = addresses.respondedAtMs === undefined && areDefaultEndpoints(addresses.given);
    const rounds = options.refusedRounds ?? (mayBeAbsent ? defaultRefusedRounds : Infinity);
    return count >= rounds * addresses.usable.length;
  }
}

/** Returns true if the request acts on a session that already exists. */
function usesSession({ path, body = {}, sessionId }: ApiRequest): boolean {
  if (path === "/v1/sessions") return false;
  return path.startsWith("/v1/sessions/") || sessionId !== undefined || "sessionId" in body;
}

const replacedProblem = { status: 410, code: "session-expired", detail: replacedDetail };
/**
 * The result of a request whose cluster has been replaced. The request is not sent, because a named holder's
 * session has the same ID in every cluster.
 */
const sessionReplaced: ApiResponse = {
  status: 410,
  body: replacedProblem,
  text: JSON.stringify(replacedProblem),
};

/** The remaining time budget of one request, across all tries. */
class RequestTime {
  leftMs: number;
  readonly totalMs: number;
  readonly #perTryMs: number;

  constructor(request: ApiRequest, options: SendOptions) {
    const {
      pollMs = 0,
      timeoutMs = options.timeoutMs,
      perTryMs = options.perTryMs ?? defaultPerTryMs,
    } = request;
    this.totalMs = timeoutMs + pollMs;
    this.#perTryMs = Math.min(perTryMs, timeoutMs) + pollMs;
    this.leftMs = this.totalMs;
  }

  nextTry(): { readonly limitMs: number; readonly isCutShort: boolean } {
    const limitMs = Math.max(1, Math.min(this.#perTryMs, this.leftMs));
    return { limitMs, isCutShort: limitMs !== this.#perTryMs };
  }

  spend(ms: number): void {
    this.leftMs -= ms;
  }

  limitSpent(ms: number): void {
    this.leftMs = Math.max(this.leftMs, this.totalMs - ms);
  }

  /**
   * Resets the time budget after the request has waited in a node's queue, so that there is time to fail
   * over.
   */
  restart(): void {
    this.leftMs = this.totalMs;
  }
}

/** A node proxies every request, so it redirects only if it cannot reach the leader itself. */
function unreachableLeader(origin: string, leader: string, lacksTls: boolean): TryFailure {
  const text = `Neither ${origin} nor this client can reach the leader at ${leader}${lacksTls ? ", which does not use TLS" : ""}.`;
  return { kind: "responded", text, code: "no-leader", retryAfterMs: undefined };
}

function redirectLoop(origin: string): TryFailure {
  const text = `redirect loop between ${origin} and other nodes`;
  return { kind: "responded", text, code: "no-leader", retryAfterMs: undefined };
}
