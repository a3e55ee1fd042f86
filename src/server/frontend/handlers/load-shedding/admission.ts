/**
 * The admission policy: which class a request belongs to, and how much of each limit the class may use. Every
 * class has its own capacity, which callers share fairly. Waiters, reads and watchers therefore cannot keep a
 * holder from renewing or releasing, or an operator from revoking.
 *
 *     connection slot ─▶ request queue ─▶ body memory ─▶ pending requests ─▶ proposal queue, log
 *     connection-slots   request-queue    takeBody       takeSlot            leader-term
 */
import { type Caller, hasRole } from "../../../../api/access.ts";
import { urgentHeader } from "../../../../api/frames.ts";
import { type RequestClass, type RouteId, routeOf } from "../../../../api/routes.ts";
import { byteShares, FairShare, perClass } from "../../listener/fair-share.ts";
import type { ListenerLimits } from "../../listener/limits.ts";
import { type Problem, tooManyPending, tooManyRequests } from "../render/problems.ts";

/** The parts of a request that can affect its class. They need not be valid. */
export interface ClassifiedRequest {
  readonly headers: Readonly<Record<string, unknown>>;
  /** Undefined if it has not been read yet. */
  readonly body: unknown;
  /** Needed only if the request asks for priority. */
  readonly caller: Caller | undefined;
}

/** One connection's pending requests. */
export interface ConnectionLoad {
  readonly requestsMax: number;
  readonly pending: Record<RequestClass, number>;
}

/** Returns a request's class. `id` is undefined if it matches no route. */
export function classOf(id: RouteId | undefined, request: ClassifiedRequest): RequestClass {
  const declared = id === undefined ? "ordinary" : routeOf(id).admission;
  if (declared === "batch" && request.body !== undefined) return classOfBatch(request.body);
  if (declared !== "lookup") return declared;
  const { headers, caller } = request;
  const isUrgent = headers[urgentHeader] !== undefined && caller !== undefined && hasRole(caller, "operate");
  return isUrgent ? "release" : "ordinary";
}

/** A batch is let in if any of its operations would be. Each operation is then admitted by its own class. */
function classOfBatch(body: unknown): RequestClass {
  const { operations } = (body ?? {}) as { readonly operations?: unknown };
  const isReserved = (operation: { readonly op?: unknown } | null): boolean =>
    operation?.op === "keepalive" || operation?.op === "release";
  return Array.isArray(operations) && operations.some(isReserved) ? "release" : "ordinary";
}

/** Returns the size of a connection's unread responses at which requests of this class get short errors. */
export function unreadBytesMax({ responseBytes }: ListenerLimits, requestClass: RequestClass): number {
  return requestClass === "ordinary" ? responseBytes : 2 * responseBytes;
}

/** Releases must fit into the reserve of the proposal queue, which does not tell callers apart. */
const releasesMax = 16_384;

const tooManyBytes: Problem = {
  code: "overloaded",
  detail: "This node has reached its memory limit for in-flight request bodies. Back off and retry.",
  fields: { reason: "memory" },
};

/** The capacity that one node's pending requests use. */
export class Admission {
  readonly #slots: Readonly<Record<RequestClass, FairShare>>;
  readonly #bodies: Readonly<Record<RequestClass, FairShare>>;

  constructor({ requests, keptBytes }: ListenerLimits) {
    this.#slots = perClass(
      (each) => new FairShare(Math.min(requests, each === "release" ? releasesMax : Infinity)),
    );
    this.#bodies = byteShares(keptBytes / 2);
  }

  /** Counts a request as pending until `releaseSlot`, or returns the reason for rejecting it. */
  takeSlot(requestClass: RequestClass, owner: string, connection: ConnectionLoad): Problem | undefined {
    if (connection.pending[requestClass] >= connection.requestsMax) return tooManyPending;
    if (!this.#slots[requestClass].take(owner)) return tooManyRequests;
    connection.pending[requestClass]++;
    return undefined;
  }

  releaseSlot(requestClass: RequestClass, owner: string, connection: ConnectionLoad): void {
    this.#slots[requestClass].release(owner);
    connection.pending[requestClass]--;
  }

  /** Reserves memory for a request body until `releaseBody`, or returns the reason for rejecting it. */
  takeBody(requestClass: RequestClass, owner: string, bytes: number): Problem | undefined {
    return this.#bodies[requestClass].take(owner, bytes) ? undefined : tooManyBytes;
  }

  releaseBody(requestClass: RequestClass, owner: string, bytes: number): void {
    this.#bodies[requestClass].release(owner, bytes);
  }
}
