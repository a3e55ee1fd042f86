/**
 * Sends requests to a cluster, for the library and the CLI. Finds the leader, fails over to the next node,
 * and retries. Retries are idempotent, because every request carries its own IDs. Returns any definitive
 * response, and throws only if no such response arrives in time.
 */
import { type ClientHost } from "../transport/host.ts";
import type { ApiResponse } from "../values/responses.ts";
import { type KeepAliveApiRequest } from "./keepalive-call.ts";
import { NoResponse } from "./request-failures.ts";
import type { ApiRequest } from "./try.ts";
export interface Requests {
    /** The configured endpoints, plus those discovered from the cluster that are not known to be unusable. */
    readonly endpoints: readonly string[];
    /** The configured endpoints, spelled for another client. */
    readonly configured: readonly string[];
    /** The discovered endpoints, for `adopt`. */
    readonly members: readonly string[];
    /** Undefined until a node has reported it. */
    readonly clusterId: string | undefined;
    /**
     * Calls `listener` if another cluster replaces the current one at the configured endpoints, as after a
     * restore. Returns a function that removes the listener.
     */
    onReplaced(listener: () => void): () => void;
    /** True if no token may be sent (`schemes.ts`). */
    readonly isAnonymous: boolean;
    /** Spells an origin for another client or process, which then chooses the same scheme and token. */
    portable(origin: string): string;
    /** The node that the next request is sent to, which is usually the leader. */
    readonly origin: string;
    /** Rejects with NoResponse, or with the signal's reason if it is aborted. */
    request(request: ApiRequest): Promise<ApiResponse>;
    /** Sends a keepalive to any node. Resolves with undefined if its lease ends first. */
    keepAlive(request: KeepAliveApiRequest): Promise<ApiResponse | undefined>;
    /**
     * Fetches the cluster's members to discover more endpoints. From then on, a successful request triggers a
     * refresh once `learnEveryMs` has passed. Failures are ignored.
     */
    learnMembers(): Promise<void>;
    /** Calls `learnMembers` unless the known members are those of this configuration. */
    followConfiguration(index: number): void;
    /**
     * Rejects with NoResponse if the configured endpoints belong to different clusters. The check runs only
     * once.
     */
    checkCluster(): Promise<void>;
    /** The error that `checkCluster` has rejected with, if any. */
    readonly mismatch: NoResponse | undefined;
    /**
     * Replaces the discovered endpoints with a list discovered elsewhere. The configured endpoints are kept.
     */
    adopt(endpoints: readonly string[]): void;
}
export interface RequestsOptions {
    /** Base URLs, without a scheme if the user wrote none. Must not be empty. */
    readonly endpoints: readonly string[];
    /** The cluster's ID, if another client has already learned it. */
    readonly clusterId?: string | undefined;
    /** True if another client has already found that the endpoints without a scheme do not speak TLS. */
    readonly isAnonymous?: boolean;
    /**
     * Timeout for one request, including all tries. If the server may hold the request open, that time is
     * added to the timeout.
     */
    readonly timeoutMs: number;
    /**
     * If true, a request uses its full timeout even if no endpoint is listening, because the nodes may start
     * soon. Default: false.
     */
    readonly usesFullTimeout?: boolean;
    /**
     * A request fails after this many rounds in which every endpoint refused the connection. Default: 7, or
     * about two seconds, and no limit once a node has responded.
     */
    readonly refusedRounds?: number;
    /** Per-try timeout. Default: 5,000. */
    readonly perTryMs?: number;
    /**
     * Minimum interval between refreshes of the member list. If set, the first refresh follows the first
     * response. By default, the interval is one minute and refreshes start only after `learnMembers` is called.
     */
    readonly learnEveryMs?: number;
    /** Aborting this signal rejects all in-flight requests with its reason. */
    readonly ended?: AbortSignal;
    /** Default: the real machine. */
    readonly host?: ClientHost;
}
/** The library's timeout for one request, unless the application sets another. */
export declare const defaultTimeoutMs = 10000;
export declare const defaultRefusedRounds = 7;
/** Member discovery interval for long-lived clients. */
export declare const learnEveryMs = 60000;
/** The explanation for a session that was lost with its cluster. */
export declare const replacedDetail = "The cluster was restored from a backup or replaced, which ended its sessions.";
export declare function createRequests(options: RequestsOptions): Requests;
