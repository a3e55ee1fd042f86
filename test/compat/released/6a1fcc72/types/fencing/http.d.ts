/// <reference types="node" preserve="true" />
/**
 * HTTP middleware for the fence guard. Clients send their lock's sequencer in the `Holdfast-Sequencer`
 * header. Requests with a stale sequencer are rejected with a problem document (RFC 9457). Works with
 * node:http and any framework whose handlers take `(request, response, next)`.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { type FenceGuard } from "./guard.ts";
/** The protected handler. It is called once, and only for an accepted holder. */
export type Next = () => unknown;
/**
 * Creates middleware that rejects stale lock holders. `name` is the lock that protects the request's data.
 *
 * Requests for the same lock are serialized: each waits until the previous response has ended and any promise
 * returned by its `next` has settled. Return your handler's promise from `next`, because the handler may keep
 * running after its client disconnects.
 */
export declare function fenced<Request extends IncomingMessage>(guard: FenceGuard, name: string | ((request: Request) => string)): (request: Request, response: ServerResponse, next: Next) => void;
