import { type ClientHost } from "../transport/host.ts";
import { type ApiResponse } from "../values/responses.ts";
import { type KeepAliveApiRequest } from "./keepalive-loop.ts";
import { NoResponse } from "./request-failures.ts";
import { type SendOptions } from "./send-loop.ts";
import { type ApiRequest } from "./try.ts";
export { learnEveryMs } from "./addresses.ts";
export { defaultRefusedRounds, replacedDetail } from "./send-loop.ts";
export interface Requests {
    /** The configured endpoints, plus those discovered from the cluster that are not known to be unusable. */
    readonly endpoints: readonly string[];
    /** The configured endpoints, spelled for another client. */
    readonly configured: readonly string[];
    /** The discovered endpoints, for `adopt`. */
    readonly members: readonly string[];
    /** Calls `listener` when a response has changed `members`. Returns a function that removes the listener. */
    onMembers(listener: (members: readonly string[]) => void): () => void;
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
    /** The node that the next request is sent to. */
    readonly origin: string;
    /** True if the cluster was quiet when it last served a request. */
    readonly wasQuiet: boolean;
    /** Records that the cluster has promptly served a keepalive that another client sent. */
    recordQuiet(): void;
    /** Rejects with NoResponse, or with the signal's reason if it is aborted. */
    request(request: ApiRequest): Promise<ApiResponse>;
    /** Sends a keepalive to any node. Resolves with undefined if its lease ends first. */
    keepAlive(request: KeepAliveApiRequest): Promise<ApiResponse | undefined>;
    /**
     * Fetches the cluster's members unless they are known. From then on, a successful request triggers a
     * refresh once `learnEveryMs` has passed. Failures are ignored.
     */
    learnMembers(): Promise<void>;
    /**
     * Connects to a random endpoint. Rejects with NoResponse if none responds, or if the configured endpoints belong to
     * different clusters. They are compared only once.
     */
    checkCluster(): Promise<void>;
    /** Set if the endpoints belong to different clusters. */
    readonly mismatch: NoResponse | undefined;
    /**
     * Replaces the discovered endpoints with a list discovered elsewhere. The configured endpoints are kept.
     * `start` is an address that works for that client.
     */
    adopt(endpoints: readonly string[], start?: string): void;
}
export interface RequestsOptions extends SendOptions {
    /** Base URLs, without a scheme if the user wrote none. Must not be empty. */
    readonly endpoints: readonly string[];
    /** The cluster's ID, if another client has already learned it. */
    readonly clusterId?: string | undefined;
    /** True if another client has already found that the endpoints without a scheme do not speak TLS. */
    readonly isAnonymous?: boolean;
    /**
     * Minimum interval between refreshes of the member list. Default: one minute. If set, the client is
     * long-lived, and starts at a random endpoint.
     */
    readonly learnEveryMs?: number;
    /**
     * If true, the first refresh follows the first response. Otherwise it waits for `learnMembers`, a keepalive
     * or a long poll on a claim.
     */
    readonly isLongLived?: boolean;
    /** Default: the real machine. */
    readonly host?: ClientHost;
}
/** The library's timeout for one request, unless the application sets another. */
export declare const defaultTimeoutMs = 10000;
export declare function createRequests(options: RequestsOptions): Requests;
