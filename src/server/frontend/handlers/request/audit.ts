/**
 * Audits operator actions and requests that were rejected for lack of permissions. Audit entries never
 * contain secrets, and never delay a request.
 */
import { isAllowed } from "../../../../api/access.ts";
import { type MatchedRoute, type RouteId, routeOf } from "../../../../api/routes.ts";
import type { AuditEntry } from "../contract.ts";
import type { HttpContext } from "../exchange.ts";
import { keptSessionId, refOf } from "./session-ref.ts";

export function audit(
  { options }: HttpContext,
  { id, param }: MatchedRoute,
  fields: Omit<AuditEntry, "did" | "on">,
): void {
  const { needs } = routeOf(id);
  const isOperatorRoute = isAllowed(needs, "operate") || needs === "backup";
  if (isOperatorRoute || fields.status === 401 || fields.status === 403)
    options.audit?.({
      ...fields,
      did: id,
      on: isSecret(id) ? refOf(keptSessionId(fields.caller, param)) : param,
    });
}

/**
 * Returns true if the route's path contains a session ID, which is a client secret. Operators identify
 * sessions by ref instead.
 */
function isSecret(id: RouteId): boolean {
  return routeOf(id).path.startsWith("/v1/sessions/{id}") && id !== "kill-session";
}
