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

/** Each connection's unfinished responses, in the order in which they are sent. */
const unfinished = new WeakMap<Socket, ServerResponse[]>();

/** Records a request once its headers have arrived, even if it never reaches a handler. */
export function recordRequest({ socket }: IncomingMessage, response: ServerResponse): void {
  const responses = unfinished.get(socket) ?? [];
  unfinished.set(socket, responses);
  responses.push(response);
  // Kept until an idle holder's next keepalive, every request would end up in the old generation.
  response.on("finish", () => responses.shift());
}

/** Returns the size of the pipelined responses behind an earlier one, or undefined if all have been sent. */
export function heldBytes(socket: Socket): number | undefined {
  let bytes: number | undefined;
  for (const response of unfinished.get(socket) ?? [])
    bytes = (bytes ?? 0) + (response.socket ? 0 : response.writableLength);
  return bytes;
}

/**
 * Returns true if a complete request is awaiting its response. The last request may be the malformed one,
 * which is incomplete.
 */
function isAwaited(socket: Socket): boolean {
  return (unfinished.get(socket) ?? []).some(({ req, writableEnded }) => req.complete && !writableEnded);
}

/**
 * Calls `run` once all earlier requests on the connection have received their responses. If the connection
 * closes first, `run` is never called.
 */
export function afterPendingResponses(socket: Socket, run: () => void): void {
  const open = unfinished.get(socket)?.[0];
  if (open === undefined) return run();
  // The socket has no other error listener at this point. Errors can be ignored, because they close the
  // socket anyway.
  const ignore = (): void => undefined;
  socket.on("error", ignore);
  open.once("close", () => {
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
