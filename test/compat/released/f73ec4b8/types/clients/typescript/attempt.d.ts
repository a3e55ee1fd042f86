import type { ClientHost } from "./host.ts";
import type { ClientHttpResponse } from "./http-types.ts";
import { type RawResponse } from "./responses.ts";
export interface ApiRequest {
    readonly method: "GET" | "POST" | "PUT" | "DELETE";
    /** URL-encoded path, including the query. */
    readonly path: string;
    /** Sent unchanged in every attempt. */
    readonly body?: Readonly<Record<string, unknown>>;
    /** Sent as the `Holdfast-Session` header. */
    readonly sessionId?: string;
    /**
     * How long the server may hold the request open, in milliseconds. Default: 0. If this is set and the node
     * reports the request as queued, the timeout is cancelled. Pings then monitor the connection instead.
     */
    readonly pollMs?: number;
    /**
     * Called when a node has queued the claim and is holding the request open until the claim is granted or
     * denied.
     */
    readonly queued?: (() => void) | undefined;
    /** Overrides the client's timeout. */
    readonly timeoutMs?: number;
    /** Per-attempt timeout. With `all`, an attempt may use the request's whole timeout. */
    readonly attemptMs?: number | "all";
    /**
     * Set for a duplicate of a request that is still in flight. The nth duplicate starts at the nth next node,
     * uses a connection of its own, and asks a follower to proxy it.
     */
    readonly hedge?: number;
    readonly signal?: AbortSignal | undefined;
    /** True if the request must be served by the addressed node rather than by the leader. */
    readonly isDirect?: boolean;
    /** True if the connection must not be reused, so that a TCP load balancer picks a backend again. */
    readonly closesConnection?: boolean;
    /** True for an operator's lookup before a revoke or kill, which an overloaded node still serves. */
    readonly isUrgent?: boolean;
    /** The cluster that the request's session belongs to. Default: the client's current cluster. */
    readonly clusterId?: string | undefined;
    /**
     * Returns false if another node may have a better response. In that case, this response is used only after
     * all nodes have been tried.
     */
    readonly isEnough?: (response: ApiResponse) => boolean;
}
export interface ApiResponse extends RawResponse {
    /** The raw response body. */
    readonly text: string;
}
export type Attempt = Responder & ({
    readonly kind: "response";
    readonly response: ApiResponse;
    /** The Raft term of the node, or NaN if the response does not report it. */
    readonly term: number;
    /** True if the node rejected the token, so the request had no effect. */
    readonly needsToken: boolean;
}
/** 307: another node is the leader, and the request had no effect. */
 | {
    readonly kind: "redirect";
    readonly origin: string;
} | {
    readonly kind: "failure";
    readonly failure: AttemptFailure;
});
interface Responder {
    /** The ID of the node that responded, which may be empty on a WebSocket. Undefined if no node did. */
    readonly node?: string | undefined;
    /** The ID of that node's cluster. Nodes before 0.5.0 do not report it. */
    readonly clusterId?: string | undefined;
}
/** The failure code for a node of another cluster. */
export declare const otherClusterCode = "wrong-cluster";
/** Why an attempt did not get a definitive response. Another attempt may follow. */
export interface AttemptFailure {
    /**
     * - `refused`: the connection was refused, or the host name did not resolve.
     * - `late`: the attempt timed out.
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
    /** True if the endpoint responded to a TLS handshake with something else. */
    readonly lacksTls?: boolean;
    /** True if every retry at this endpoint would fail the same way. */
    readonly isPermanent?: boolean;
}
export interface AttemptLimits {
    readonly timeoutMs: number;
    /** Whether to ask a follower to proxy the request to the leader. Default: false. */
    readonly passOn?: boolean | undefined;
    /** Called if a node queued the request but the attempt ended before the claim was granted or denied. */
    readonly onQueued?: (() => void) | undefined;
    /** The cluster that must respond. Its ID may become known or change during the attempt. Default: any. */
    readonly cluster?: {
        readonly id: string | undefined;
    };
    /** Like `slow`, but called when the attempt starts. */
    readonly started?: ((giveUp: () => void) => () => void) | undefined;
    /**
     * Called when the attempt becomes slow. `giveUp` aborts the attempt. Returns a cleanup function, which is
     * called when the attempt ends.
     */
    readonly slow?: ((giveUp: () => void) => () => void) | undefined;
}
/** Sends the request to one node. Throws the abort reason if `request.signal` is aborted. */
export declare function attempt(host: ClientHost, origin: string, request: ApiRequest, { timeoutMs, onQueued, slow, started, cluster, passOn }: AttemptLimits): Promise<Attempt>;
/**
 * Decides what a response means for routing, whether it is an HTTP response, a rejected upgrade or a frame.
 * `expectedId` is the ID of the client's cluster, if known.
 */
export declare function classify(origin: string, received: ClientHttpResponse, expectedId?: string): Attempt;
export type SendRequest = (request: ApiRequest) => Promise<ApiResponse>;
export {};
