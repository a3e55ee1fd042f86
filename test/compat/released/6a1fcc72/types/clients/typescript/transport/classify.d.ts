import { type ApiResponse } from "../values/responses.ts";
import type { ClientHttpResponse, HttpFailure } from "./http-types.ts";
export type TryResult = Responder & ({
    readonly kind: "response";
    readonly response: ApiResponse;
    /** The Raft term of the node, or NaN if the response does not report it. */
    readonly term: number;
}
/** 307: another node is the leader, and the request had no effect. */
 | {
    readonly kind: "redirect";
    readonly origin: string;
} | {
    readonly kind: "failure";
    readonly failure: TryFailure;
});
interface Responder {
    /** The ID of the node that responded, which may be empty on a WebSocket. Undefined if no node did. */
    readonly node?: string | undefined;
    /** The ID of that node's cluster. Nodes before 0.5.0 do not report it. */
    readonly clusterId?: string | undefined;
}
/** The failure code for a node of another cluster. */
export declare const otherClusterCode = "wrong-cluster";
/** Why a try did not get a definitive response. Another try may follow. */
export interface TryFailure {
    /**
     * - `refused`: the connection was refused, or the host name did not resolve.
     * - `late`: the try timed out.
     * - `broken`: the connection failed.
     * - `untrusted`: certificate verification failed.
     * - `responded`: a node or proxy returned a transient error, such as 503.
     * - `foreign`: the endpoint is not a node of this cluster.
     */
    readonly kind: "refused" | "late" | "broken" | "untrusted" | "responded" | "foreign";
    readonly text: string;
    /** The response's error code. */
    readonly code: string | undefined;
    readonly retryAfterMs: number | undefined;
    /** The HTTP status of a response that did not come from a node. */
    readonly status?: number;
    /** True if the request definitely did not reach any node. */
    readonly isUnsent?: boolean;
    /** The node that redirected the request to this endpoint. */
    readonly via?: string;
    /**
     * True if the node has not joined the cluster yet: it is waiting to be added or still loading its data.
     * Such a node knows nothing about the cluster.
     */
    readonly isOutside?: boolean;
    /** For `overloaded`, the limit that the node has reached. */
    readonly reason?: unknown;
    /** True if the endpoint responded to a TLS handshake with something else. */
    readonly lacksTls?: boolean;
    /** True if every retry at this endpoint would fail the same way. */
    readonly isPermanent?: boolean;
}
/**
 * Decides what a response means for routing, whether it is an HTTP response, a rejected upgrade or a frame.
 * `expectedId` is the ID of the client's cluster, if known.
 */
export declare function classify(origin: string, received: ClientHttpResponse, expectedId?: string): TryResult;
/** Returns true if another token may succeed, also at an authenticating proxy. */
export declare function needsToken(result: TryResult): boolean;
/** Returns true if the node does not serve the path prefix of the endpoint `base`. */
export declare function isNoRoute(base: string, result: TryResult): boolean;
export declare function hasPath(url: string): boolean;
export declare function failureFromError(origin: string, error: HttpFailure, isLate: boolean): TryFailure;
/** Returns true if the node has no leader, or lost it during the request. */
export declare function lacksLeader(failure: TryFailure | undefined): boolean;
export {};
