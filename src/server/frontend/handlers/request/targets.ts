/** Finds the route for a method and a raw path. */
import { parse as parseQuery } from "node:querystring";
import { decodePathPart } from "../../../../api/names.ts";
import { matchRoute, type RouteMatch } from "../../../../api/routes.ts";
import type { HandlerRequest } from "../handler-request.ts";
import { howToRelease, type Problem } from "../render/problems.ts";
import { handlers } from "../routes/table.ts";

/** Resolves the route and query of a request that does not arrive over HTTP. */
export function routeOfTarget(
  method: string,
  target: string,
  charactersMax: number,
): { readonly match: HandlerRequest["match"]; readonly query: object } | { readonly problem: Problem } {
  const problem = validateTarget(target, charactersMax);
  if (problem !== undefined) return { problem };
  const question = target.indexOf("?");
  const match = matchRoute(method, question < 0 ? target : target.slice(0, question));
  if (match.kind !== "route") return { problem: unmatched(match, method) };
  if (!Object.hasOwn(handlers, match.id) || httpOnly.has(match.id)) {
    const detail = `${method} ${target} is available only over HTTP, not over a WebSocket.`;
    return { problem: { code: "bad-request", detail } };
  }
  const query = question < 0 ? {} : { ...parseQuery(target.slice(question + 1)) };
  return { match: match as HandlerRequest["match"], query };
}

/** Routes that have a handler but are served only over HTTP. */
const httpOnly: ReadonlySet<string> = new Set(["connect", "get-backup"]);

/** Validates a request target (the raw path and query). */
export function validateTarget(target: string, charactersMax: number): Problem | undefined {
  if (target.length > charactersMax)
    return { code: "uri-too-long", detail: `The URL exceeds ${charactersMax} characters.` };
  // Clients drop everything after "#" when following a redirect, so one URL could refer to two names.
  if (target.includes("#"))
    return { code: "bad-request", detail: 'A "#" in a URL must be encoded as %23. Use encodeURIComponent.' };
  if (decodePathPart(target) === undefined)
    return {
      code: "bad-request",
      detail: "The URL is not valid percent-encoded UTF-8. Use encodeURIComponent.",
    };
  return undefined;
}

/** Returns the error for a request that matches no route. */
export function unmatched(match: Exclude<RouteMatch, { kind: "route" }>, method: string): Problem {
  switch (match.kind) {
    case "none":
      return {
        code: "not-found",
        detail: `No route matches ${method} at this path. See /openapi.json or docs/reference/http-api.md.`,
      };
    case "unknown-verb":
      return {
        code: "not-found",
        detail: `A POST to this path must end in one of ${match.verbs.map((verb) => `:${verb}`).join(" ")}.${match.verbs.some((verb) => verb === "acquire" || verb === "shrink") ? ` ${howToRelease}` : ""}`,
        fields: { verbs: match.verbs },
      };
    default:
      return {
        code: "method-not-allowed",
        detail: `This path does not support ${method}. Allowed: ${match.allow.join(", ")}.${method === "DELETE" ? ` ${howToRelease}` : ""}`,
        fields: { allow: match.allow },
      };
  }
}
