/**
 * POST /v1/batch: up to 256 independent operations in one request. Each is dispatched as a separate request
 * (`dispatch.ts`) and has its own status and body. A batch is not atomic, and completes when its last
 * operation is decided. Operations never long-poll: a queued claim gets 202 immediately.
 */
import { batchMax, batchOperations } from "../../../../api/schemas.ts";
import { LinkedList } from "../../../../base/linked-list.ts";
import type { GrantReservation } from "../../../node/contract.ts";
import { realmOfCaller } from "../../listener/fair-share.ts";
import { ClientConnection, type Exchange } from "../exchange.ts";
import type { Dispatch, HandlerRequest } from "../handler-request.ts";
import { batchRoutes, classOf } from "../load-shedding/admission.ts";
import type { RequestOrder } from "../load-shedding/request-queue.ts";
import { ResponseBudget } from "../load-shedding/response-budget.ts";
import {
  badRequest,
  invalid,
  type Problem,
  ProblemError,
  problemBody,
  tooManyRequests,
} from "../render/problems.ts";
import { authorize } from "../request/authorize.ts";

type Operation = Readonly<Record<string, unknown>> & {
  readonly op: keyof typeof batchRoutes;
};

/** The request that a batch operation translates to. */
interface OperationRequest {
  readonly param: string;
  readonly body?: object;
  readonly query?: object;
}

const translators: Readonly<Record<Operation["op"], (operation: Operation) => OperationRequest>> = {
  acquire(operation) {
    const { pollMs = 0, onDisconnect = "keep" } = operation;
    if (pollMs !== 0) throw badRequest("pollMs must be 0 in a batch.");
    return { param: "", body: { ...operation, pollMs, onDisconnect } };
  },
  release: ({ claimId, ...body }) => ({ param: String(claimId), body }),
  keepalive: ({ sessionId, seen }) => ({ param: String(sessionId), body: { seen } }),
  get: ({ claimId }) => ({ param: String(claimId), query: { pollMs: "0" } }),
};

export function batch(exchange: Exchange<"batch">, dispatch: Dispatch, { identify }: HandlerRequest): void {
  const { operations } = exchange.request.body;
  if (operations.length > batchMax) {
    const detail = `A batch may contain at most ${batchMax} operations, but this one has ${operations.length}.`;
    throw new ProblemError({ code: "too-large", detail });
  }
  if (exchange.settings() !== undefined)
    new RunningBatch(exchange, dispatch, identify).start(operations as Operation[]);
}

/**
 * Maximum combined length of a batch's results. The first result is exempt. Acquire and release results are
 * also exempt, because they are about as long as their requests.
 */
const resultsCharacters = 800_000;

const tooLong: Problem = {
  code: "indeterminate",
  detail: "The batch's results exceed the response size limit. Send this operation separately.",
};

class RunningBatch {
  readonly #exchange: Exchange;
  readonly #dispatch: Dispatch;
  readonly #identify: HandlerRequest["identify"];
  /** Operations that are still pending. */
  readonly #inFlight = new ClientConnection(() => this.#exchange.connection.unread);
  readonly #order: RequestOrder = new LinkedList();
  /** Each operation's result as JSON, in request order. */
  readonly #results: string[] = [];
  #pendingCount = 0;
  /**
   * `#named` lists the live claims that the response mentions, and `#acquired` the subset that this batch
   * requested.
   */
  readonly #named: string[] = [];
  readonly #acquired: string[] = [];
  /** Keeps the leader from canceling the grants in the buffered results. */
  readonly #reservations: GrantReservation[] = [];
  readonly #renewed = new Set<unknown>();
  /** Total length of the results. */
  #characters = 0;
  readonly #budget: ResponseBudget;
  /**
   * True while every completed operation has returned a redirect. If that still holds at the end, the whole
   * batch is redirected.
   */
  #isRedirected = true;

  constructor(exchange: Exchange, dispatch: Dispatch, identify: HandlerRequest["identify"]) {
    this.#exchange = exchange;
    this.#budget = exchange.budget();
    this.#dispatch = dispatch;
    this.#identify = identify;
  }

  start(operations: readonly Operation[]): void {
    const exchange = this.#exchange;
    this.#pendingCount = operations.length;
    exchange.beginWrite();
    exchange.onEnd(() => {
      this.#releaseBuffered();
      this.#settleReservations(false);
    });
    exchange.onHangUp(() => {
      for (const pending of this.#inFlight) pending.handleHangUp();
      for (const claimId of this.#acquired) exchange.node.abandon(claimId);
    });
    exchange.onShutDown(() => {
      for (const pending of this.#inFlight) pending.sendShuttingDown();
      // Some operations may still be queued.
      if (!exchange.isOver) exchange.sendUnapplied({ kind: "indeterminate" });
    });
    for (const [i, operation] of operations.entries()) {
      try {
        const problem = this.#submit(operation, i);
        if (problem !== undefined) this.#rejectEarly(i, problem);
      } catch (error) {
        if (!(error instanceof ProblemError)) throw error;
        this.#rejectEarly(i, error.problem);
      }
    }
  }

  /** Queues one operation by its own class. Returns a problem if it is invalid. */
  #submit(operation: Operation, i: number): Problem | undefined {
    const { request, context } = this.#exchange;
    const { op } = operation;
    // Check own properties only, because every object inherits "constructor".
    if (typeof op !== "string" || !Object.hasOwn(translators, op))
      throw invalid("/op", `must be one of ${Object.keys(translators).join(", ")}`);
    const validationError = request.validateRequest(operation, batchOperations[op] as object);
    if (validationError !== undefined) return validationError;
    if (op === "keepalive") {
      const { sessionId } = operation;
      if (this.#renewed.has(sessionId)) throw invalid("/sessionId", "must not be renewed twice in one batch");
      this.#renewed.add(sessionId);
    }
    const translated = translators[op](operation);
    const match = { kind: "route", id: batchRoutes[op], param: "" } as const;
    context.requestQueue.submit(classOf(match, request, this.#exchange.node), {
      realm: () => realmOfCaller(request.caller),
      order: this.#order,
      handle: () => {
        const problem = this.#exchange.isOver ? undefined : this.#begin(op, translated, i);
        if (problem !== undefined) this.#reject(i, problem);
      },
      reject: () => this.#rejectEarly(i, tooManyRequests),
    });
    return undefined;
  }

  /** Starts one operation. Returns a problem if it is rejected before reaching its handler. */
  #begin(
    op: Operation["op"],
    { param, body = {}, query = {} }: OperationRequest,
    i: number,
  ): Problem | undefined {
    const { request, target } = this.#exchange;
    const match: HandlerRequest["match"] = { kind: "route", id: batchRoutes[op], param };
    // The access tokens may have changed while the operation was queued.
    const authorization = authorize(this.#identify(), match);
    return this.#dispatch(this.#exchange.context, {
      request: {
        ...request,
        caller: authorization.caller,
        query,
        body,
        validateRequest: () => undefined,
        part: {
          whole: this.#exchange,
          budget: this.#budget,
          checkBudget: () => (this.#characters > resultsCharacters ? tooLong : undefined),
          addNamedClaim: (claimId) => {
            this.#named.push(claimId);
            if (op === "acquire") this.#acquired.push(claimId);
          },
          addReservation: (reservation) => {
            if (this.#exchange.isOver) reservation.settle(false);
            else this.#reservations.push(reservation);
          },
        },
      },
      match,
      target,
      authorization,
      identify: this.#identify,
      connection: this.#inFlight,
      respond: (status, _headers, text) => {
        const body = String(text);
        // A renewal's result is safe to drop, because its notifications are resent until the client
        // acknowledges them.
        const isRepeatable = op === "get" || op === "keepalive";
        const isLong = this.#characters > 0 && this.#characters + body.length > resultsCharacters;
        if (isRepeatable && isLong && status === 200) this.#reject(i, tooLong);
        else this.#finish(i, status, body);
      },
    });
  }

  /** Stops counting the results as buffered, because they now count as an unsent response. */
  #releaseBuffered(): void {
    this.#exchange.connection.heldBytes -= this.#characters;
    this.#characters = 0;
  }

  #settleReservations(isSent: boolean): void {
    for (const reservation of this.#reservations.splice(0)) reservation.settle(isSent);
  }

  /** Rejects an operation that `dispatch` has not counted. */
  #rejectEarly(i: number, problem: Problem): void {
    const { context, request } = this.#exchange;
    context.options.onRequest?.(request.caller.name);
    this.#reject(i, problem);
  }

  #reject(i: number, problem: Problem): void {
    const { requestId, context } = this.#exchange;
    const body = problemBody(problem, requestId, context.options);
    this.#finish(i, body.status, JSON.stringify(body));
  }

  #finish(i: number, status: number, body: string): void {
    this.#results[i] = `{"status":${status},"body":${body}}`;
    this.#characters += body.length;
    if (!this.#exchange.isOver) this.#exchange.connection.heldBytes += body.length;
    this.#isRedirected &&= status === 307;
    if (--this.#pendingCount > 0 || !this.#exchange.endWrite()) return;
    const { node } = this.#exchange;
    if (this.#isRedirected)
      return this.#exchange.sendToLeader({ kind: "not-leader", leader: node.status().leader });
    this.#releaseBuffered();
    this.#exchange.guard(() => {
      this.#settleReservations(true);
      this.#exchange.respondUngated(200, `{"results":[${this.#results.join(",")}]}`, this.#named);
    });
  }
}
