/**
 * One request and its single response. A handler may respond at any time, from any callback. A second
 * response is dropped, as is a response to a client that has disconnected. A request that requires the leader
 * is redirected there (307), or gets 503 if there is no leader. Response bodies are built by the handlers.
 */
import type { Readable } from "node:stream";
import { type Caller, hasRole } from "../../../api/access.ts";
import type { RequestClass, RouteId, RouteInputs } from "../../../api/routes.ts";
import type { OldestView } from "../../../api/types.ts";
import { InvariantError, present } from "../../../base/assert.ts";
import { LinkedList, type ListNode } from "../../../base/linked-list.ts";
import type { Outcome } from "../../../core/locks/outcomes.ts";
import type { Settings } from "../../../core/locks/settings.ts";
import type { GrantReservation, HoldfastNode, NotLeading, Proposal, View } from "../../node/contract.ts";
import { perClass, realmOfCaller } from "../listener/fair-share.ts";
import type { Intake } from "../listener/intake.ts";
import type { ListenerLimits } from "../listener/limits.ts";
import type { HttpServerOptions } from "./contract.ts";
import { GrantGate, outcomeAfterCancellation } from "./grant-gate.ts";
import type { HistorySearches } from "./history/searches.ts";
import type { LeaderGate } from "./leader-gate.ts";
import { type Admission, unreadBytesMax } from "./load-shedding/admission.ts";
import type { KeepAliveNodes } from "./load-shedding/keepalive-nodes.ts";
import type { RequestQueue } from "./load-shedding/request-queue.ts";
import { ResponseBudget } from "./load-shedding/response-budget.ts";
import type { SliceScheduler } from "./load-shedding/slice-scheduler.ts";
import { leaderUrl, type Unapplied, unappliedProblem } from "./render/outcomes.ts";
import {
  commonHeaders,
  headersFor,
  jsonType,
  type Problem,
  ProblemError,
  type ProblemFields,
  problemBody,
  problemType,
  reportBug,
  tooManyRequests,
  unreadProblem,
} from "./render/problems.ts";
import type { FailoverPolls } from "./watch/failover-polls.ts";
import type { Watchers } from "./watch/watchers.ts";

/** Timers and randomness for handlers. The simulator supplies its own implementation. */
export interface HttpHost {
  /** Calls `run` after `ms` milliseconds. Returns a function that cancels the timer. */
  after(ms: number, run: () => void): () => void;
  /** Returns cryptographically secure random bytes, hex-encoded. */
  randomHex(bytes: number): string;
}

/** A parsed request. Without `Id`, its query and body are `unknown`, as they are until `dispatch` validates them. */
export interface HttpRequest<Id extends RouteId = RouteId> {
  readonly id: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly query: RouteInputs[Id]["query"];
  readonly body: RouteInputs[Id]["body"];
  /** The caller, already authorized for this route. */
  readonly caller: Caller;
  /**
   * Called when the requested claim has to wait in a queue. Defined only for transports on which a request
   * can stay pending indefinitely, such as a WebSocket. Other transports use long polling, because proxies
   * time out long requests.
   */
  readonly queued?: () => void;
  /** Present if the request is an operation within a batch. */
  readonly part?: BatchPart;
  /**
   * Validates part of the request against a schema. Returns undefined if it is valid. `where` defaults to
   * "body".
   */
  readonly validateRequest: (part: unknown, schema: object, where?: "body" | "query") => Problem | undefined;
}

/** State shared by all operations of a batch. */
interface BatchPart {
  /** The enclosing batch request, which outlives this operation. */
  readonly whole: Exchange;
  readonly budget: ResponseBudget;
  /** Records that this operation's result is about a live claim. That takes effect when the batch is sent. */
  readonly addNamedClaim: (claimId: string) => void;
  /** Takes over the reservation of the grants that this operation's result shows, until the batch ends. */
  readonly addReservation: (reservation: GrantReservation) => void;
  /**
   * Returns an error if the batch's results are already too large, so that a read operation can skip building
   * a result that would be dropped.
   */
  readonly checkBudget: () => Problem | undefined;
}

/** Writes the response. The body is a string or a stream. */
export type Respond = (
  status: number,
  headers: Readonly<Record<string, string>>,
  body: string | Readable,
) => void;

/** Takes over a request that would otherwise be redirected to the leader (`leader-proxy.ts`). */
export interface RequestProxy {
  isAvailable(isLeaderKnown: boolean): boolean;
  /** Responds in place of the exchange, which has ended. */
  takeOver(): void;
}

/** Shared by all requests of one server. */
export interface HttpContext {
  readonly options: HttpServerOptions;
  readonly limits: ListenerLimits;
  readonly host: HttpHost;
  /** Schedules incoming requests, as well as the responses to confirmed reads. */
  readonly requestQueue: Pick<RequestQueue, "submit">;
  /** Undefined for a member without a listener. */
  readonly intake?: Pick<Intake, "trackOpening">;
  readonly inFlight: LinkedList<Exchange>;
  readonly admission: Admission;
  readonly leaderGate: LeaderGate;
  readonly failoverPolls: FailoverPolls;
  readonly keepAliveNodes: KeepAliveNodes;
  readonly scans: SliceScheduler;
  readonly historySearches: HistorySearches;
  /** Responses to `GET /v1/oldest`, keyed by the caller's permissions and the list length. */
  readonly oldestCache: Map<string, { readonly atMs: number; readonly response: OldestView }>;
  /** Creates the watchers on first use, because the server starts before its node. */
  watchersOf(node: HoldfastNode): Watchers;
  /** Returns the number of pending watch requests. */
  countWatchers(): number;
  /**
   * In-flight requests by connection. When a connection closes, all of its requests are treated as abandoned
   * by the client.
   */
  readonly connections: WeakMap<object, ClientConnection>;
  isClosing: boolean;
  /**
   * Context for plain-HTTP clients of a node that also serves TLS. These clients are redirected to http URLs.
   */
  readonly plain?: HttpContext;
}

/** The in-flight requests of one connection. */
export class ClientConnection extends LinkedList<Exchange> {
  readonly #unsent: () => number;
  /** The number of pending requests by class, and its limit. */
  readonly pending = perClass(() => 0);
  readonly requestsMax: number;
  /** Size of the batch results that are buffered until their batch completes. */
  heldBytes = 0;
  /** Number of full scans of locks or sessions that this connection has queued (`scans.ts`). */
  searches = 0;

  /** `unsent` returns the size of the completed responses that the client has not read yet. */
  constructor(unsent: () => number = () => 0, requestsMax = Infinity) {
    super();
    this.requestsMax = requestsMax;
    this.#unsent = unsent;
  }

  /** Number of response bytes that the client has not read yet. */
  get unread(): number {
    return this.heldBytes + this.#unsent();
  }
}

/** The outcome of a proposal, and the state immediately after it was applied. */
export interface AppliedProposal {
  readonly outcome: Outcome;
  readonly revision: number;
  readonly view: View;
}

interface ReadQuery {
  readonly consistency?: "linearizable" | "stale";
}

/** The routes that show many clients' grants, and deliver none. */
const listRoutes: ReadonlySet<RouteId> = new Set(["list-locks", "list-semaphores", "get-oldest"]);

export class Exchange<Id extends RouteId = RouteId> {
  readonly context: HttpContext;
  readonly request: HttpRequest<Id>;
  readonly node: HoldfastNode;
  readonly routeId: Id;
  /** The raw path and query (`target`), and the undecoded `{name}` or `{id}` (`param`). */
  readonly target: string;
  readonly param: string;
  readonly requestClass: RequestClass;
  readonly #proxy: RequestProxy | undefined;
  readonly #gate: GrantGate = new GrantGate(this);
  /** Clients must not act on a stale read, so its response skips the gate. */
  #isStaleRead = false;
  #isOver = false;
  #hasHungUp = false;
  /** True while the outcome of a write is unknown. */
  #isWriting = false;
  /** Server-generated IDs for this request. Set once a proposal has been submitted. */
  #generatedIds: ProblemFields | undefined;
  #headers: Record<string, string> = {};
  readonly #cleanUps: (() => void)[] = [];
  #hungUp: (() => void) | undefined;
  #shutDown: (() => void) | undefined;
  readonly #writeResponse: Respond;
  readonly connection: ClientConnection;
  /** This request's linked-list nodes: one in the server-wide list and one in its connection's list. */
  readonly #links: readonly [ListNode<Exchange>, ListNode<Exchange>];

  /**
   * Returns the response budget, which limits the response size and determines which resource names may be
   * revealed to this caller.
   */
  budget(): ResponseBudget {
    const { part, caller } = this.request;
    return part?.budget ?? new ResponseBudget((name) => hasRole(caller, "read", name));
  }

  /** `connection` holds the in-flight requests of the same connection. */
  constructor(
    context: HttpContext,
    from: {
      readonly request: HttpRequest<Id>;
      readonly respond: Respond;
      readonly connection: ClientConnection;
      readonly proxy?: RequestProxy | undefined;
    },
    route: {
      readonly id: Id;
      readonly node: HoldfastNode;
      readonly target: string;
      readonly param: string;
      readonly requestClass?: RequestClass;
    },
  ) {
    this.context = context;
    this.request = from.request;
    this.#writeResponse = from.respond;
    this.connection = from.connection;
    this.node = route.node;
    this.routeId = route.id;
    this.target = route.target;
    this.param = route.param;
    this.requestClass = route.requestClass ?? "ordinary";
    this.#proxy = from.proxy;
    this.#links = [context.inFlight.add(this), this.connection.add(this)];
  }

  /** True once the response has been sent or the client has disconnected. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get isWriting(): boolean {
    return this.#isWriting;
  }

  get requestId(): string {
    return this.request.id;
  }

  /**
   * Marks the start of a write whose outcome is unknown. `generatedIds` are server-generated IDs that the
   * client needs in order to retry.
   */
  beginWrite(generatedIds: ProblemFields = {}): void {
    this.#isWriting = true;
    this.#generatedIds = generatedIds;
  }

  /** Marks the end of the write. Returns true if the client is still waiting for the response. */
  endWrite(): boolean {
    this.#isWriting = false;
    return !this.#isOver;
  }

  /**
   * Submits a proposal. Once it is applied, passes the outcome to `onApplied`, or to `onDisconnected` if the
   * client has disconnected. If it is not applied, sends an error response. For `generatedIds`, see
   * `beginWrite`.
   */
  write(
    proposal: Proposal,
    onApplied: (applied: AppliedProposal) => void,
    {
      generatedIds,
      onDisconnected,
    }: {
      readonly generatedIds?: ProblemFields | undefined;
      readonly onDisconnected?: (outcome: Outcome) => void;
    } = {},
  ): void {
    const { node } = this;
    this.beginWrite(generatedIds);
    node.propose(proposal, (reply) =>
      this.guard(() => {
        if (!this.endWrite()) {
          if (this.#hasHungUp && reply.kind === "applied") onDisconnected?.(reply.outcome);
          return;
        }
        if (reply.kind !== "applied") return this.sendUnapplied(reply, generatedIds);
        const { outcome, revision } = reply;
        this.onWithheld(() => {
          const view = node.staleView();
          const ended = outcomeAfterCancellation(outcome, view);
          if (ended === undefined) this.sendUnapplied({ kind: "indeterminate" }, generatedIds);
          else onApplied({ outcome: ended, revision, view });
        });
        onApplied({ outcome, revision, view: node.staleView() });
      }),
    );
  }

  /**
   * Calls `render` with the applied state, by default after a quorum has confirmed the read. If the client
   * accepts stale reads and `isEnough` finds the requested data in the local state, the read is served
   * locally. Otherwise it goes to the leader, so a "not found" response is never based on stale state
   * (Guarantees rule 1).
   */
  read(render: (view: View) => void, isEnough: (view: View) => boolean): void {
    const { node, request } = this;
    this.#isStaleRead = (request.query as ReadQuery).consistency === "stale";
    if (this.#isStaleRead) {
      const { stalenessMs } = node.status();
      const view = node.leaderView() ?? node.staleView();
      // A node that has never caught up with a leader cannot report how stale its state is.
      if (stalenessMs !== undefined && isEnough(view)) {
        this.setHeader("holdfast-staleness-ms", String(Math.round(stalenessMs)));
        render(view);
        return;
      }
    }
    this.readConfirmed(render);
  }

  /**
   * Returns the current state, for a read that continues after `read` called back. For a stale read, also
   * updates the reported staleness.
   */
  latestView(): View {
    const { node, request } = this;
    if ((request.query as ReadQuery).consistency === "stale") this.reportStaleness();
    return node.leaderView() ?? node.staleView();
  }

  /** Sets the header for a response from local state, unless this node has never caught up with a leader. */
  reportStaleness(): void {
    const { stalenessMs } = this.node.status();
    if (stalenessMs !== undefined) this.setHeader("holdfast-staleness-ms", String(Math.round(stalenessMs)));
  }

  /**
   * Like `read`, but always linearizable. Skips `render` if the client has disconnected. Because one
   * heartbeat round can confirm many reads at once, `render` may be queued, in which case it sees the state
   * at the time it runs. `onUnconfirmed` replaces the error response if this node is deposed or overloaded.
   */
  readConfirmed(render: (view: View) => void, onUnconfirmed?: () => void): void {
    const { context, node } = this;
    const redirect = onUnconfirmed ?? ((reply: NotLeading) => this.sendToLeader(reply));
    node.read((reply) => {
      if (reply.kind === "not-leader") return this.guard(() => redirect(reply));
      let confirmed: View | undefined = reply.view;
      const finishRead = (): void => {
        if (this.#isOver) return;
        this.onWithheld(finishRead);
        const budgetProblem = this.request.part?.checkBudget();
        const notLeading = confirmed === undefined ? node.notLeading() : undefined;
        if (budgetProblem !== undefined) this.problem(budgetProblem);
        else if (notLeading !== undefined) redirect(notLeading);
        else render(confirmed ?? node.leaderView() ?? node.staleView());
      };
      context.requestQueue.submit(this.requestClass, {
        realm: () => realmOfCaller(this.request.caller),
        handle: () => this.guard(finishRead),
        reject: () => (onUnconfirmed ? this.guard(onUnconfirmed) : this.problem(tooManyRequests)),
      });
      confirmed = undefined;
    });
  }

  /** Calls `respond` immediately or, on a busy node, in the caller's turn. Skips it if the request has ended. */
  respondInTurn(respond: () => void): void {
    const handle = (): void => {
      if (!this.#isOver) this.guard(respond);
    };
    const realm = (): string => realmOfCaller(this.request.caller);
    this.context.requestQueue.submit(this.requestClass, { realm, handle, reject: handle });
  }

  /**
   * Returns the current settings or, on a follower, redirects the request to the leader and returns
   * undefined. A follower's settings may be stale, so they must not be used to reject a request.
   */
  settings(): Settings | undefined {
    const notLeading = this.node.notLeading();
    if (notLeading !== undefined) {
      this.sendToLeader(notLeading);
      return undefined;
    }
    return present(this.node.staleView().state.settings, "the settings of a serving leader");
  }

  /**
   * Registers a callback that runs once, just before the response is written or when the client disconnects.
   * Runs the callback immediately if the request has already ended.
   */
  onEnd(cleanUp: () => void): void {
    if (this.#isOver) cleanUp();
    else this.#cleanUps.push(cleanUp);
  }

  /** Registers a callback that runs after cleanup if the client disconnects before the response is sent. */
  onHangUp(hungUp: () => void): void {
    this.#hungUp = hungUp;
  }

  /**
   * Registers a callback that sends the response if the node shuts down during a write. By default the
   * response is `indeterminate`.
   */
  onShutDown(shutDown: () => void): void {
    this.#shutDown = shutDown;
  }

  /**
   * Registers a callback that responds from the current state, if the next response is withheld because it shows
   * a grant that is being canceled. `write` and `readConfirmed` register their own.
   */
  onWithheld(respondAgain: () => void): void {
    this.#gate.onWithheld(respondAgain);
  }

  /** Must be called when the client disconnects. Does nothing if the response has already been sent. */
  handleHangUp(): void {
    if (!this.#end()) return;
    this.#hasHungUp = true;
    this.#hungUp?.();
  }

  /** Sets a response header. The header is also sent with error responses. */
  setHeader(name: string, value: string): void {
    this.#headers[name] = value;
  }

  /**
   * Sends a JSON response, unless the gate withholds it (`grant-gate.ts`). `named` lists the live claims whose
   * client counts as connected because of this response.
   */
  respond(status: number, body: object, named?: readonly string[]): void {
    if (this.#isOver) return;
    // Serialize before ending the request, so that the client still gets a 500 if serialization fails.
    this.guard(() => {
      const json = JSON.stringify(body);
      const isList = listRoutes.has(this.routeId) && !this.#isStaleRead;
      const admitted = isList
        ? this.#gate.withoutUndelivered(json)
        : this.#isAdmitted(json)
          ? json
          : undefined;
      if (admitted !== undefined) this.respondUngated(status, admitted, named);
    });
  }

  #isAdmitted(json: string): boolean {
    return this.#isStaleRead || this.#gate.admit(json);
  }

  /** Sends a body that clients must not act on, or whose parts have passed the gate one by one. */
  respondUngated(status: number, json: string, named: readonly string[] = []): void {
    if (!this.#end()) return;
    const { part } = this.request;
    for (const claimId of named)
      if (part === undefined) this.node.recordResponded(claimId);
      else part.addNamedClaim(claimId);
    this.#write(status, jsonType, json);
  }

  /** Sends the leader's response to a proxied request. */
  relay(status: number, json: string): void {
    if (!this.#end()) return;
    // Omit this node's revision, because it may not yet have applied the entry that the response reflects.
    const { "holdfast-revision": _, ...headers } = commonHeaders(this.context.options, this.requestId);
    Object.assign(headers, this.#headers, { "content-type": status < 400 ? jsonType : problemType });
    this.#writeResponse(status, headers, json);
  }

  /** Ends the request without a response, so that it can be dispatched again. Returns false if it has ended. */
  withdraw(): boolean {
    return this.#end();
  }

  /**
   * Streams the response. `bytes` is sent as the content length, so that the client can detect truncation.
   */
  stream(type: string, bytes: number, body: Readable): void {
    if (!this.#end()) {
      body.destroy();
      return;
    }
    this.setHeader("content-length", String(bytes));
    this.#write(200, type, body);
  }

  problem(problem: Problem): void {
    if (this.#isOver) return;
    const body = problemBody(problem, this.requestId, this.context.options);
    const json = JSON.stringify(body);
    if (!this.#isAdmitted(json)) return;
    this.#end();
    Object.assign(this.#headers, headersFor(problem.code));
    this.#write(body.status, problemType, json);
  }

  reject(code: Problem["code"], detail: string, fields?: ProblemFields): void {
    this.problem({ code, detail, ...(fields === undefined ? undefined : { fields }) });
  }

  /**
   * Redirects the client to the leader, or proxies the request; it has had no effect here. Responds with 503 if
   * no leader is known, unless the proxy holds the request until there is one.
   */
  sendToLeader(reply: NotLeading): void {
    const url = leaderUrl(this.context.options, reply);
    if (this.#proxy?.isAvailable(url !== undefined) === true) {
      if (this.withdraw()) this.#proxy.takeOver();
      return;
    }
    if (url !== undefined) {
      this.setHeader("location", url + this.target);
      this.setHeader("holdfast-leader", url);
    }
    this.problem(unappliedProblem(this.context.options, reply));
  }

  /** Responds to a request that has outlived the leader's term. Only one that wrote nothing is redirected. */
  sendTermEnded(reply: NotLeading): void {
    if (this.#generatedIds === undefined) this.sendToLeader(reply);
    else this.sendUnapplied({ kind: "indeterminate" }, this.#generatedIds);
  }

  /** Sends the error response for a proposal that was not applied. */
  sendUnapplied(reply: Unapplied, generatedIds?: ProblemFields): void {
    if (reply.kind === "not-leader") this.sendToLeader(reply);
    else this.problem(unappliedProblem(this.context.options, reply, generatedIds));
  }

  /**
   * Fails the request because the node is shutting down. The error code depends on whether a write may have
   * taken effect.
   */
  sendShuttingDown(): void {
    this.setHeader("connection", "close");
    if (this.#isWriting && this.#shutDown !== undefined) this.#shutDown();
    else if (this.#isWriting) this.sendUnapplied({ kind: "indeterminate" }, this.#generatedIds);
    else this.reject("shutting-down", "This node is shutting down. Retry on another node.");
  }

  /**
   * Runs handler code from within a node callback, which must not throw. An unexpected exception becomes a
   * 500 response and the node keeps running, but an invariant violation is rethrown to crash the process. If
   * the client has too many unread responses, sends a short error instead of running `work`.
   */
  guard(work: () => void): void {
    if (!this.#isOver && this.connection.unread >= unreadBytesMax(this.context.limits, this.requestClass)) {
      const problem = unreadProblem(this.#generatedIds);
      // An `overloaded` problem is signaled when it is rendered.
      if (problem.code === "indeterminate")
        this.context.options.onLimit?.("overloaded", "connection", problem.detail);
      return this.problem(problem);
    }
    try {
      work();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      if (error instanceof ProblemError) return this.problem(error.problem);
      this.problem(reportBug(this.context.options, error, this.requestId));
    }
  }

  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.context.inFlight.remove(this.#links[0]);
    this.connection.remove(this.#links[1]);
    for (const cleanUp of this.#cleanUps) cleanUp();
    return true;
  }

  #write(status: number, type: string, body: string | Readable): void {
    const headers = commonHeaders(this.context.options, this.requestId);
    Object.assign(headers, this.#headers);
    headers["content-type"] = type;
    this.#writeResponse(status, headers, body);
  }
}
