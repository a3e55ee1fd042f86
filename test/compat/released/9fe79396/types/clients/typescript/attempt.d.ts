import type { ClientHost } from "./host.ts";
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
export type Attempt = 
/**
 * `term` is the Raft term of the node, or NaN if the response does not report it. `node` is the node's ID,
 * which is empty on a WebSocket.
 */
{
    readonly kind: "response";
    readonly response: ApiResponse;
    readonly term: number;
    readonly node: string;
}
/** 307: another node is the leader, and the request had no effect. */
 | {
    readonly kind: "redirect";
    readonly origin: string;
} | {
    readonly kind: "failure";
    readonly failure: AttemptFailure;
};
/** Why an attempt did not get a definitive response. Another attempt may follow. */
export interface AttemptFailure {
    /**
     * - `refused`: the connection was refused, or the host name did not resolve.
     * - `late`: the attempt timed out.
     * - `broken`: the connection failed.
     * - `untrusted`: certificate verification failed.
     * - `responded`: a node or proxy returned a transient error, such as 503.
     * - `foreign`: the endpoint is not a Holdfast node, so retrying it is pointless.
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
}
/**
 * HTTP status codes for transient errors that are unrelated to the request's content. 502 and 504 come from a
 * proxy in front of a node.
 */
export declare const transientStatuses: ReadonlySet<number>;
export interface AttemptLimits {
    readonly timeoutMs: number;
    /** Whether to ask a follower to proxy the request to the leader. Default: false. */
    readonly passOn?: boolean;
    /** Called if a node queued the request but the attempt ended before the claim was granted or denied. */
    readonly onQueued: () => void;
    /**
     * Called when the attempt becomes slow. `giveUp` aborts the attempt. Returns a cleanup function, which is
     * called when the attempt ends.
     */
    readonly slow?: (giveUp: () => void) => () => void;
}
/** Sends the request to one node. Throws the abort reason if `request.signal` is aborted. */
export declare function attempt(host: ClientHost, origin: string, request: ApiRequest, { timeoutMs, onQueued, slow, passOn }: AttemptLimits): Promise<Attempt>;
export type SendRequest = (request: ApiRequest) => Promise<ApiResponse>;
