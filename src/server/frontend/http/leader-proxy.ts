/**
 * Proxies requests to the leader for clients that cannot follow a redirect, such as a web page restricted to
 * its own origin, or a holder that is partitioned from the leader. These clients send the `Holdfast-Pass-On`
 * header. Only operator routes and routes that keep or release a lock are proxied, and none of them
 * long-polls.
 */
import type { FastifyReply } from "fastify";
import { passOnHeader } from "../../../api/frames.ts";
import { routeOf } from "../../../api/routes.ts";
import type { RequestFrame } from "../../../api/schemas.ts";
import type { HttpServerOptions } from "../handlers/contract.ts";
import type { HttpRequest } from "../handlers/exchange.ts";
import type { NodeRoute } from "../handlers/handler-request.ts";
import { jsonType, problemBody, problemType } from "../handlers/render/problems.ts";
import type { ForwardedCaller, Forwarding } from "./forwarding.ts";

/** Maximum number of concurrent proxied requests. Further requests are redirected. */
const proxiedMax = 64;

const holderRoutes: ReadonlySet<NodeRoute> = new Set(["keep-alive", "release-claim", "close-session"]);

export interface ProxiedRequest {
  readonly id: NodeRoute;
  readonly method: string;
  readonly target: string;
  readonly request: Pick<HttpRequest, "id" | "headers" | "body">;
  readonly address: string;
}

/** The leader's response. The body is JSON. */
interface ProxiedResponse {
  readonly status: number;
  readonly body: string;
}

/**
 * Relays the leader's response to the client, or responds with `redirect` if the request did not reach a
 * leader.
 */
export function proxyToLeader(
  proxy: LeaderProxy,
  proxied: ProxiedRequest,
  reply: FastifyReply,
  redirect: { readonly status: number; readonly headers: Record<string, string>; readonly text: string },
): void {
  // Omit this node's revision header, because this node may not yet have applied the entry that the leader's
  // response reflects.
  const { location: _, "holdfast-leader": __, "holdfast-revision": ___, ...headers } = redirect.headers;
  const onDisconnect = proxy.take(proxied, (response) => {
    const type = (response?.status ?? 0) < 400 ? jsonType : problemType;
    if (response === undefined) reply.code(redirect.status).headers(redirect.headers).send(redirect.text);
    else reply.code(response.status).headers(headers).type(type).send(response.body);
  });
  reply.raw.once("close", onDisconnect);
}

export class LeaderProxy {
  readonly #options: HttpServerOptions;
  readonly #forwarding: Forwarding;
  #inFlight = 0;

  constructor(options: HttpServerOptions, forwarding: Forwarding) {
    this.#options = options;
    this.#forwarding = forwarding;
  }

  canProxy({ id, request }: Pick<ProxiedRequest, "id" | "request">): boolean {
    const isProxied = routeOf(id).needs === "operate" || holderRoutes.has(id);
    return request.headers[passOnHeader] !== undefined && isProxied && this.#inFlight < proxiedMax;
  }

  /**
   * Proxies the request and calls `done` once with the response, or with undefined if the request did not
   * reach a leader. Returns a function to call if the client disconnects.
   */
  take(proxied: ProxiedRequest, done: (response: ProxiedResponse | undefined) => void): () => void {
    this.#inFlight++;
    let hasEnded = false;
    const end = (then: () => void): void => {
      if (hasEnded) return;
      hasEnded = true;
      this.#inFlight--;
      forwarder.end();
      then();
    };
    const lose = (): void => end(() => done(this.#lost(proxied)));
    const forwarder = this.#forwarding.add({
      caller: callerOf(proxied),
      requiresProxy: true,
      send: (text) => end(() => done(parseResponse(text))),
      isReading: () => true,
      close: lose,
      terminate: lose,
      serveLocally: () => end(() => done(undefined)),
      pause: () => undefined,
      resume: () => undefined,
    });
    forwarder.take(frameOf(proxied));
    return () => end(() => undefined);
  }

  #lost({ request }: ProxiedRequest): ProxiedResponse {
    const detail =
      "The connection to the leader was lost mid-request, so the outcome is unknown. Retry the request.";
    const body = problemBody({ code: "indeterminate", detail }, request.id, this.#options);
    return { status: body.status, body: JSON.stringify(body) };
  }
}

function callerOf({ address, request }: ProxiedRequest): ForwardedCaller {
  const { authorization, "holdfast-token": token } = request.headers;
  return {
    address,
    headers: {
      ...(typeof authorization === "string" && { authorization }),
      ...(typeof token === "string" && { "holdfast-token": token }),
    },
  };
}

function frameOf({ method, target, request }: ProxiedRequest): string {
  const session = request.headers["holdfast-session"];
  const body = request.body as Record<string, unknown>;
  const frame: RequestFrame = {
    n: 1,
    method,
    path: target,
    ...(typeof session === "string" && { session }),
    body,
  };
  return JSON.stringify(frame);
}

function parseResponse(text: string): ProxiedResponse | undefined {
  const { status, body } = JSON.parse(text) as { readonly status: number; readonly body: unknown };
  // The leader has just changed.
  return status === 307 ? undefined : { status, body: JSON.stringify(body) };
}
