/** The request that `dispatch.ts` passes to a handler. A batch creates one per operation. */
import type { MatchedRoute, RouteId } from "../../../api/routes.ts";
import type { Identified } from "../listener/authenticate.ts";
import type {
  ClientConnection,
  Exchange,
  HttpContext,
  HttpRequest,
  RequestProxy,
  Respond,
} from "./exchange.ts";
import type { Problem } from "./render/problems.ts";
import type { Authorization } from "./request/authorize.ts";

/** The routes that need a node. The process serves the other routes even before the node has started. */
export type NodeRoute = Exclude<
  RouteId,
  "livez" | "readyz" | "stopz" | "get-metrics" | "get-openapi" | "get-page" | "get-page-file"
>;

export interface HandlerRequest {
  readonly request: HttpRequest;
  readonly match: MatchedRoute & { readonly id: NodeRoute };
  /** The raw path and query. */
  readonly target: string;
  /** The result of `authorize` for the caller. */
  readonly authorization: Authorization;
  /** Identifies the caller. Called again if the caller appears to lack a permission. */
  readonly identify: () => Identified;
  /** Receives the result that replaces `authorization`, for the audit log. */
  readonly onReauthorized?: (authorization: Authorization) => void;
  /** The in-flight requests of the same connection. */
  readonly connection: ClientConnection;
  readonly respond: Respond;
  /** Set if a follower should proxy this request instead of redirecting it. */
  readonly proxy?: RequestProxy | undefined;
  /** Replaces the route's handler. */
  readonly handler?: (exchange: Exchange) => void;
}

/**
 * Returns a problem if the request is rejected before it reaches its handler. Otherwise `respond` is called
 * with the response, either synchronously or later.
 */
export type Dispatch = (context: HttpContext, request: HandlerRequest) => Problem | undefined;
