/**
 * The single path from a request to its response, shared by HTTP, WebSocket frames, the status page and test
 * cluster members. Each transport finds the route (`targets.ts`) and identifies the caller (`authorize`). The
 * remaining steps are the same for all transports:
 *
 *     this cluster? ─▶ authorized? ─▶ valid? ─▶ node started? ─▶ admitted? ─▶ leader gate ─▶ route handler
 */
import { type RouteId, routeOf } from "../../../api/routes.ts";
import { realmOfCaller } from "../listener/fair-share.ts";
import { Exchange, type HttpRequest } from "./exchange.ts";
import type { Dispatch, HandlerRequest, NodeRoute } from "./handler-request.ts";
import { classOf } from "./load-shedding/admission.ts";
import { notStarted, type Problem, runGuarded, wrongClusterProblem } from "./render/problems.ts";
import { authorize, rejectAfterConfirmedRead } from "./request/authorize.ts";
import { handlers } from "./routes/table.ts";

export const dispatch: Dispatch = (context, incoming) => {
  const { options, admission } = context;
  const { request, match, target, authorization, connection, handler } = incoming;
  const { needsConfirmedRead } = authorization;
  options.onRequest?.(request.caller.name);
  const problem = wrongClusterProblem(options, request.headers) ?? authorization.problem;
  if (problem !== undefined) return problem;
  const validationError = needsConfirmedRead ? undefined : validateForRoute(match.id, request);
  if (validationError !== undefined) return validationError;
  if (context.isClosing) return shuttingDown;
  const node = options.node();
  if (node === undefined) {
    const detail = notStarted(options, request.caller);
    return { code: "no-leader", detail, fields: { reason: "not-started" } };
  }
  node.applyDeferred();
  const realm = realmOfCaller(request.caller);
  const requestClass = classOf(match, request, node);
  const rejection = admission.takeSlot(requestClass, realm, connection);
  if (rejection !== undefined) return rejection;
  const route = { id: match.id, node, target, param: match.param, requestClass };
  const exchange = new Exchange(context, incoming, route);
  exchange.onEnd(() => admission.releaseSlot(requestClass, realm, connection));
  if (match.id === "open-session" && context.intake !== undefined)
    exchange.onEnd(context.intake.trackOpening(connection));
  if (handler !== undefined) exchange.guard(() => handler(exchange));
  else if (context.leaderGate.isClosed(node, match.id)) hold(exchange, incoming, realm);
  else if (needsConfirmedRead) rejectAfterConfirmedRead(exchange, incoming.identify, match);
  else exchange.guard(() => handle(exchange, incoming));
  return undefined;
};

/** Dispatches the request again when the gate opens, as if it had only just arrived. */
function hold(exchange: Exchange, incoming: HandlerRequest, realm: string): void {
  const { context, node, requestClass, routeId: id, target, param } = exchange;
  const remove = context.leaderGate.hold(node, requestClass, realm, () =>
    runGuarded(context.options, exchange.requestId, () => {
      const problem = exchange.withdraw() ? dispatch(context, withCurrentCaller(incoming)) : undefined;
      if (problem !== undefined)
        new Exchange(context, incoming, { id, node, target, param }).problem(problem);
    }),
  );
  if (remove === undefined)
    exchange.reject("no-leader", "The new leader is still catching up. Retry shortly.");
  else exchange.onEnd(remove);
}

/** Authorizes a request again, because this node's access tokens may have been out of date when it arrived. */
export function withCurrentCaller(incoming: HandlerRequest): HandlerRequest {
  const authorization = authorize(incoming.identify(), incoming.match);
  incoming.onReauthorized?.(authorization);
  return { ...incoming, authorization, request: { ...incoming.request, caller: authorization.caller } };
}

/** The request must have been validated, because the handler relies on the types of its route. */
function handle<Id extends NodeRoute>(exchange: Exchange, incoming: HandlerRequest): void {
  const validated = exchange as Exchange<Id>;
  handlers[validated.routeId](validated, dispatch, incoming);
}

export const shuttingDown: Problem = {
  code: "shutting-down",
  detail: "This node is shutting down. Retry on another node.",
};

/**
 * Validates the request's body and query against the route's schemas. Returns the validation error, if any.
 */
export function validateForRoute(
  id: RouteId,
  { body, query, validateRequest }: Pick<HttpRequest, "body" | "query" | "validateRequest">,
): Problem | undefined {
  const route = routeOf(id);
  const validationError = route.body === undefined ? undefined : validateRequest(body, route.body);
  return validationError ?? validateRequest(query, route.query, "query");
}
