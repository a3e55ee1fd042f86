/**
 * Routes that the process serves in any state, even without a node: /livez, /readyz, /stopz, /metrics
 * and /openapi.json. They are never redirected.
 */
import type { FastifyReply, FastifyRequest } from "fastify";
import { createRoleFilter } from "../../../api/access.ts";
import { openApiDocument } from "../../../api/openapi.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { commonHeaders, jsonType } from "../handlers/render/problems.ts";
import { routeRejectionOf } from "../handlers/request/authorize.ts";
import { unreadyReasons } from "../handlers/routes/cluster.ts";
import { identifyWithoutSlot, peekCaller } from "../listener/authenticate.ts";

/** Serves the health checks for load balancers and supervisors. */
export async function serveHealth(
  context: HttpContext,
  { id, isForeign }: { readonly id: "livez" | "readyz" | "stopz"; readonly isForeign: boolean },
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<void> {
  let reasons: readonly string[] = [];
  if (id === "readyz") reasons = unreadyReasons(context.options, context.isClosing);
  if (id === "stopz") reasons = (await context.options.reasonsNotToStop?.()) ?? [];
  const status = reasons.length > 0 ? "unready" : id === "readyz" ? "ready" : "ok";
  // The reasons contain member names, so viewing them requires the same role as `GET /v1/cluster`. They are
  // also hidden from cross-origin pages.
  const showsReasons = reasons.length > 0 && !isForeign && mayMonitor(context, request);
  const body = reasons.length === 0 ? { status } : { status, reasons: showsReasons ? reasons : [] };
  reply
    .code(reasons.length === 0 ? 200 : 503)
    .headers(commonHeaders(context.options, request.id))
    .type(jsonType)
    .send(JSON.stringify(body));
}

function mayMonitor({ options }: HttpContext, request: FastifyRequest): boolean {
  const identified = identifyWithoutSlot(options, request.raw);
  const match = { kind: "route", id: "get-cluster", param: "" } as const;
  return "caller" in identified && routeRejectionOf(identified.caller, match) === undefined;
}

const noMetrics = { contentType: "text/plain; charset=utf-8", text: async () => "" };

/** Serves the Prometheus metrics. Calls `failed` if collecting them fails. */
export function serveMetrics(
  { options }: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  failed: (error: unknown) => void,
): void {
  const { metrics = noMetrics } = options;
  metrics.text(createRoleFilter(peekCaller(options, request.raw), "read")).then((text) => {
    reply.headers(commonHeaders(options, request.id)).type(metrics.contentType).send(text);
  }, failed);
}

let openApi: string | undefined;

/** Serves the OpenAPI document, which is built on the first request. */
export function serveOpenApi(context: HttpContext, request: FastifyRequest, reply: FastifyReply): void {
  openApi ??= JSON.stringify(openApiDocument());
  reply.headers(commonHeaders(context.options, request.id)).type(jsonType).send(openApi);
}
