/**
 * The single path from a request to its response, shared by HTTP, WebSocket frames, the status page and test
 * cluster members. Each transport finds the route (`targets.ts`) and identifies the caller (`authorize`). The
 * remaining steps are the same for all transports:
 *
 *     authorized? ─▶ body and query valid? ─▶ node started? ─▶ within capacity? ─▶ route handler ─▶ `respond`
 */
import { type RouteId, routeOf } from "../../../api/routes.ts";
import { ownerOf } from "../listener/fair-share.ts";
import { Exchange, type HttpRequest } from "./exchange.ts";
import type { Dispatch } from "./handler-request.ts";
import { notStarted, type Problem, tooManyRequests } from "./render/problems.ts";
import { rejectAfterConfirmedRead } from "./request/authorize.ts";
import { handlers } from "./routes/table.ts";

export const dispatch: Dispatch = (context, incoming) => {
  const { options } = context;
  const { request, match, target, authorization, identify } = incoming;
  const { problem, needsConfirmedRead } = authorization;
  if (problem !== undefined) return problem;
  const validationError = needsConfirmedRead ? undefined : validateForRoute(match.id, request);
  if (validationError !== undefined) return validationError;
  if (context.isClosing) return shuttingDown;
  const node = options.node();
  if (node === undefined) {
    const detail = notStarted(options, request.caller);
    return { code: "no-leader", detail, fields: { reason: "not-started" } };
  }
  const caller = ownerOf(request.caller);
  if (!context.requestSlots.take(caller)) return tooManyRequests;
  const exchange = new Exchange(context, incoming, { node, target, param: match.param });
  exchange.onEnd(() => context.requestSlots.release(caller));
  if (needsConfirmedRead) rejectAfterConfirmedRead(exchange, identify, match);
  else exchange.guard(() => handlers[match.id](exchange, dispatch, incoming));
  return undefined;
};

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
