import type { ClusterView, MemberView } from "../../../api/types.ts";
import { type TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import { type Address, AddressTable } from "./address-table.ts";
import { Schemes } from "./schemes.ts";
import { type ApiRequest, type TryState } from "./try.ts";
export interface Try extends TryState {
    readonly address: Address;
    readonly request: ApiRequest;
    readonly sentMs: number;
    overdueAtMs: number;
    /** True for a call's short try in a cluster that was quiet. It is overdue after `resendAfterMs`. */
    readonly isEager: boolean;
    /** The node that the try probably reaches. */
    readonly node: string | undefined;
    /** With `leader`, what the client knew last. */
    term: number;
    leader: string | undefined;
    /** True if the address's first TCP connection is slow to open. */
    isUnreached: boolean;
    isAbandoned: boolean;
    /** True if its response had no leader, and the next try at its address gets a new connection. */
    hasRotated?: boolean;
    /** Lets the request move on while this try stays open. Returns false if it has too many in flight. */
    leave?: () => boolean;
}
export interface AddressesOptions {
    readonly endpoints: readonly string[];
    readonly timeoutMs: number;
    readonly isAnonymous?: boolean;
    readonly clusterId?: string | undefined;
    readonly learnEveryMs?: number;
    readonly isLongLived?: boolean;
}
export declare const clusterQuery: {
    readonly method: "GET";
    readonly path: "/v1/cluster";
    readonly isDiscovery: true;
};
/** Uses plain HTTP, because a follower would proxy a WebSocket's request to the leader. */
export declare const localQuery: {
    readonly method: "GET";
    readonly path: "/v1/cluster";
    readonly isDiscovery: true;
    readonly isDirect: true;
};
/** Member discovery interval for long-lived clients. */
export declare const learnEveryMs = 60000;
export declare class Addresses {
    #private;
    readonly host: ClientHost;
    readonly schemes: Schemes;
    table: AddressTable;
    /** The discovered endpoints. */
    members: readonly string[];
    /** The log index of the configuration that they came from. */
    configurationIndex: number | undefined;
    /** When to fetch them. A short-lived client does so only on demand. */
    discoverAtMs: number;
    /** When a node of this cluster first responded. */
    respondedAtMs: number | undefined;
    /** Called when another cluster has replaced the one at the configured endpoints. */
    readonly replacedListeners: Set<() => void>;
    readonly membersListeners: Set<(members: readonly string[]) => void>;
    constructor(host: ClientHost, options: AddressesOptions);
    get clusterId(): string | undefined;
    /** The configured endpoints, and the discovered ones that are not known to be out of this client's reach. */
    get usable(): readonly Address[];
    nowMs(): number;
    /** Returns the endpoint's URL, without its path if a node has shown that the path is not a prefix. */
    baseOf({ url }: Address): string;
    /** Replaces the discovered endpoints. Ignores those without TLS if all configured ones have it. */
    adopt(endpoints: readonly string[]): void;
    /** Call this if an endpoint does not speak TLS. Returns true if the endpoints now use HTTP. */
    maybeDropTls(): boolean;
    createTry(address: Address, request: ApiRequest, timeoutMs: number): Try;
    /** `share` scales the time that the try is allowed. */
    isOverdue({ isQueued, isUnreached, sentMs, overdueAtMs }: Try, share?: number): boolean;
    /** Follows a try that stays open after `silentMs`. The next one at its address gets a new connection. */
    recordSilence({ address, ending }: Try, silentMs: number): void;
    /**
     * Rejects with the abort reason if the request's signal is aborted. Over HTTP, it may first wait for another try. A
     * client with one caller then needs one connection, even if the node is slow.
     */
    send(attempt: Try): Promise<TryResult>;
    /** Queries a configured endpoint, whichever cluster it belongs to. */
    identify(url: string, state: TryState, more: Partial<ApiRequest>): Promise<TryResult>;
}
export declare function viewIn(result: TryResult): Partial<ClusterView> | undefined;
export declare function advertisedOrigin(member: MemberView): string | undefined;
