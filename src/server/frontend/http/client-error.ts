/**
 * Handles requests that are malformed, too slow or too large for the HTTP parser. The error response is
 * written directly to the socket, which is then closed. If an earlier, complete request is still pending, the
 * socket is closed without a response. The client would otherwise mistake the 400 for the response to that
 * earlier request.
 */

import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { HttpContext } from "../handlers/exchange.ts";
import { commonHeaders, type Problem, problemBody, problemType } from "../handlers/render/problems.ts";

let count = 0;

interface PendingRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** Each connection's most recent requests. Completed requests are removed when the next request arrives. */
const requests = new WeakMap<Socket, readonly PendingRequest[]>();

/** Records a request once its headers have arrived, even if it never reaches a handler. */
export function recordRequest(request: IncomingMessage, response: ServerResponse): void {
  const before = requests
    .get(request.socket)
    ?.filter(({ response: { writableFinished } }) => !writableFinished);
  requests.set(request.socket, [...(before ?? []), { request, response }]);
}

/** Returns the size of the pipelined responses that are queued behind an earlier response. */
export function heldBytes(socket: Socket): number {
  let bytes = 0;
  for (const { response } of requests.get(socket) ?? [])
    if (!response.socket) bytes += response.writableLength;
  return bytes;
}

/**
 * Returns true if a complete request is awaiting its response. The last request may be the malformed one,
 * which is incomplete.
 */
function isAwaited(socket: Socket): boolean {
  const known = requests.get(socket) ?? [];
  return known.some(({ request, response }) => request.complete && !response.writableEnded);
}

/**
 * Calls `run` once all earlier requests on the connection have received their responses. If the connection
 * closes first, `run` is never called.
 */
export function afterPendingResponses(socket: Socket, run: () => void): void {
  const open = requests.get(socket)?.find(({ response }) => !response.writableFinished);
  if (open === undefined) return run();
  // The socket has no other error listener at this point. Errors can be ignored, because they close the
  // socket anyway.
  const ignore = (): void => undefined;
  socket.on("error", ignore);
  open.response.once("close", () => {
    socket.off("error", ignore);
    if (!socket.destroyed) afterPendingResponses(socket, run);
  });
}

export function handleClientError(context: HttpContext, error: NodeJS.ErrnoException, socket: Socket): void {
  if (error.code === "ECONNRESET" || !socket.writable) return void socket.destroy();
  if (isAwaited(socket)) return void socket.destroy();
  const requestId = `raw-${(++count).toString(36)}`;
  const body = problemBody(problemOf(error, context), requestId, context.options);
  const json = JSON.stringify(body);
  const headers = {
    ...commonHeaders(context.options, requestId),
    "content-type": problemType,
    "content-length": String(Buffer.byteLength(json)),
    connection: "close",
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = `HTTP/1.1 ${body.status} ${STATUS_CODES[body.status]}\r\n${lines.join("")}\r\n`;
  socket.end(head + json, () => socket.destroy());
}

function problemOf({ code }: NodeJS.ErrnoException, { limits }: HttpContext): Problem {
  if (code === "ERR_HTTP_REQUEST_TIMEOUT")
    return {
      code: "request-timeout",
      detail: `Headers must arrive within ${limits.headersMs} ms, and the whole request within ${limits.requestMs} ms.`,
    };
  if (code === "HPE_HEADER_OVERFLOW")
    return { code: "headers-too-large", detail: `The request headers exceed ${limits.headerBytes} bytes.` };
  return { code: "bad-request", detail: "The request is not valid HTTP/1.1." };
}
