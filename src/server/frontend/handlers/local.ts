/**
 * In-process requests. The status page uses them to fetch its data, and test clusters use them too. They go
 * through the same handlers as network requests.
 */
import type { Identified } from "../listener/authenticate.ts";
import { dispatch } from "./dispatch.ts";
import { ClientConnection, type HttpContext, type HttpRequest, type Respond } from "./exchange.ts";
import { commonHeaders, problemBody } from "./render/problems.ts";
import { authorize } from "./request/authorize.ts";
import { routeOfTarget } from "./request/targets.ts";

export interface LocalRequest {
  readonly id: string;
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly headers?: HttpRequest["headers"];
  readonly body?: unknown;
  readonly identify: () => Identified;
  /** Default: no validation. */
  readonly validateRequest?: HttpRequest["validateRequest"];
}

/**
 * Dispatches a request in-process and calls `respond` once. Returns a function that simulates a disconnect.
 * After a disconnect, `respond` is never called. Throws if the route does not exist.
 */
export function dispatchLocal(
  context: HttpContext,
  localRequest: LocalRequest,
  respond: Respond,
): () => void {
  const {
    id,
    method,
    target,
    headers = {},
    body = {},
    identify,
    validateRequest = () => undefined,
  } = localRequest;
  const found = routeOfTarget(method, target, Infinity);
  if ("problem" in found) throw new Error(`${method} ${target}: ${found.problem.detail}`);
  const { match, query } = found;
  const authorization = authorize(identify(), match);
  const connection = new ClientConnection();
  const request = { id, headers, query, body, caller: authorization.caller, validateRequest };
  const problem = dispatch(context, { request, match, target, authorization, identify, connection, respond });
  if (problem !== undefined) {
    const errorBody = problemBody(problem, id, context.options);
    respond(errorBody.status, commonHeaders(context.options, id), JSON.stringify(errorBody));
  }
  return () => {
    for (const exchange of connection) exchange.handleHangUp();
  };
}
