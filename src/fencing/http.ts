/// <reference types="node" preserve="true" />
/**
 * HTTP middleware for the fence guard. Clients send their lock's sequencer in the `Holdfast-Sequencer`
 * header. Requests with a stale sequencer are rejected with a problem document (RFC 9457). Works with
 * node:http and any framework whose handlers take `(request, response, next)`.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { FenceError, type FenceGuard, type FenceRefusal } from "./guard.ts";

/** The protected handler. It is called once, and only for an accepted holder. */
export type Next = () => unknown;

/**
 * Creates middleware that rejects stale lock holders. `name` is the lock that protects the request's data.
 *
 * Requests for the same lock are serialized: each waits until the previous response has ended and any promise
 * returned by its `next` has settled. Return your handler's promise from `next`, because the handler may keep
 * running after its client disconnects.
 */
export function fenced<Request extends IncomingMessage>(
  guard: FenceGuard,
  name: string | ((request: Request) => string),
): (request: Request, response: ServerResponse, next: Next) => void {
  return (request, response, next) => {
    const header = request.headers["holdfast-sequencer"];
    const presented = Array.isArray(header) ? header[0] : header;
    let hasBegun = false;
    const handled = async (): Promise<void> => {
      hasBegun = true;
      // The client disconnected while its request was queued, and may already have retried.
      if (response.destroyed) return;
      const over = new Promise((resolve) => response.once("close", resolve));
      await next();
      await over;
    };
    guard.use(typeof name === "string" ? name : name(request), presented, handled).catch((error: unknown) => {
      // Rethrow errors from the handler itself, so that they propagate as they would without the guard.
      if (hasBegun) throw error;
      // Do not pass the error to `next`, because a handler that ignores its argument would run unprotected.
      if (error instanceof FenceError) reject(response, statuses[error.code], error.code, error.message);
      else
        reject(
          response,
          503,
          "unknown",
          "Cannot check the fencing token, because the store of high-water marks is unavailable. Retry later.",
        );
    });
  };
}

/** 428 tells the client to send the header. A stale holder gets 409, because retrying cannot succeed. */
const statuses: Readonly<Record<FenceRefusal, number>> = {
  missing: 428,
  malformed: 400,
  "other-lock": 403,
  "other-cluster": 403,
  unordered: 403,
  stale: 409,
};

function reject(response: ServerResponse, status: number, code: string, detail: string): void {
  const title = "Fencing check failed";
  const retryable = status === 503;
  response.writeHead(status, { "content-type": "application/problem+json" });
  response.end(
    JSON.stringify({ type: `urn:holdfast:fence:${code}`, title, status, detail, code, retryable }),
  );
}
