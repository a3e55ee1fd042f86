/** Parses and classifies the requests in a WebSocket frame, before any of them is queued or forwarded. */
import { parse as parseJson } from "secure-json-parse";
import { urgentHeader } from "../../../api/frames.ts";
import type { RequestClass } from "../../../api/routes.ts";
import { batchMax, type RequestFrame, requestFrame } from "../../../api/schemas.ts";
import {
  callerOf,
  type GateOptions,
  type Identified,
  identifyCaller,
  type Sender,
} from "../listener/authenticate.ts";
import type { HttpContext } from "./exchange.ts";
import type { HandlerRequest } from "./handler-request.ts";
import { classOf } from "./load-shedding/admission.ts";
import type { Problem } from "./render/problems.ts";
import { routeOfTarget } from "./request/targets.ts";
import { validateRequest } from "./request/validate.ts";

/** The client that opened the connection. */
export interface FrameCaller {
  /** Called for every request, because the token may have lost permissions or been deleted. */
  readonly identify: () => Identified;
  readonly address: string;
  /** Headers that apply to every request on the connection. */
  readonly headers?: Readonly<Record<string, string>>;
}

export function frameCaller(
  options: GateOptions,
  sender: Sender & { readonly headers: Readonly<Record<string, unknown>> },
): FrameCaller {
  return {
    identify: () => identifyCaller(options, sender),
    // Computed lazily, because getting the address requires a system call and few requests need it.
    get address() {
      return sender.socket.remoteAddress ?? "?";
    },
    ...(sender.headers[urgentHeader] !== undefined && { headers: { [urgentHeader]: "yes" } }),
  };
}

export interface ValidRequest {
  readonly n: number;
  readonly requestClass: RequestClass;
  readonly request: RequestFrame;
  readonly match: HandlerRequest["match"];
  readonly query: object;
}

export type FramedRequest =
  | ValidRequest
  | { readonly n: number; readonly requestClass: "ordinary"; readonly problem: Problem }
  /** A request without a valid number, which cannot get a response. */
  | { readonly n: undefined; readonly requestClass: "ordinary" };

export interface ParsedFrame {
  readonly text: string;
  readonly requests: readonly FramedRequest[];
  /** Set if the frame cannot be read, so that the connection must be closed. */
  readonly error?: string;
}

export function parseFrame(text: string, from: FrameCaller, context: HttpContext): ParsedFrame {
  let parsed: unknown;
  try {
    parsed = parseJson(text);
  } catch {
    return { text, requests: [], error: "a frame must be JSON: a request or an array of requests" };
  }
  const list: readonly unknown[] = Array.isArray(parsed) ? parsed : [parsed];
  if (list.length > batchMax)
    return { text, requests: [], error: `a frame may contain at most ${batchMax} requests` };
  return { text, requests: list.map((each) => parseRequest(each, from, context)) };
}

function parseRequest(parsed: unknown, from: FrameCaller, { limits, options }: HttpContext): FramedRequest {
  const request = (parsed ?? {}) as RequestFrame;
  const { n } = request;
  if (!Number.isSafeInteger(n)) return { n: undefined, requestClass: "ordinary" };
  const problem = validateRequest(parsed, requestFrame);
  const found =
    problem === undefined ? routeOfTarget(request.method, request.path, limits.urlCharacters) : { problem };
  if ("problem" in found) return { n, requestClass: "ordinary", problem: found.problem };
  const { match, query } = found;
  const { headers } = from;
  const caller = headers === undefined ? { grants: [] } : callerOf(from.identify());
  const requestClass = classOf(
    match,
    { headers: headers ?? {}, body: request.body ?? {}, caller },
    options.node(),
  );
  return { n, requestClass, request, match, query };
}
