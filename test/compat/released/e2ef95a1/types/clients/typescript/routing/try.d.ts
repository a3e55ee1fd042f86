import { type TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import type { ApiResponse } from "../values/responses.ts";
export interface ApiRequest {
    readonly method: "GET" | "POST" | "PUT" | "DELETE";
    /** URL-encoded path, including the query. */
    readonly path: string;
    /** Sent unchanged in every try. */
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
    /** Per-try timeout. */
    readonly perTryMs?: number;
    /** Set for a keepalive: the time that its lease had left when it was first sent. */
    readonly leaseLeftMs?: number;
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
export type SendRequest = (request: ApiRequest) => Promise<ApiResponse>;
export interface TryLimits {
    readonly timeoutMs: number;
    /** Whether to ask a follower to proxy the request to the leader. Default: false. */
    readonly passOn?: boolean | undefined;
    /** Called if a node queued the request but the try ended before the claim was granted or denied. */
    readonly onQueued?: (() => void) | undefined;
    /** The cluster that must respond. Its ID may become known or change during the try. Default: any. */
    readonly cluster?: {
        readonly id: string | undefined;
    };
    /** Like `slow`, but called when the try starts. */
    readonly started?: ((giveUp: () => void) => () => void) | undefined;
    /**
     * Called when the try becomes slow. `giveUp` aborts the try. Returns a cleanup function, which is
     * called when the try ends.
     */
    readonly slow?: ((giveUp: () => void) => () => void) | undefined;
}
/** Sends the request to one node. Throws the abort reason if `request.signal` is aborted. */
export declare function tryNode(host: ClientHost, origin: string, request: ApiRequest, { timeoutMs, onQueued, slow, started, cluster, passOn }: TryLimits): Promise<TryResult>;
