import { type TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import { Schemes } from "./schemes.ts";
import { type ApiRequest, type TryLimits } from "./try.ts";
export interface SendLimits extends Omit<TryLimits, "cluster" | "started"> {
    /**
     * Whether to give up after a second if the address has not shown that it is reachable. Default: true, except
     * for a configured endpoint.
     */
    readonly needsProof?: boolean | undefined;
}
export interface AddressesOptions {
    readonly endpoints: readonly string[];
    readonly isShuffled: boolean;
    readonly isAnonymous: boolean;
    readonly clusterId: string | undefined;
    /** Called when another cluster has replaced the one at the configured endpoints. */
    readonly replaced: () => void;
}
/** Uses plain HTTP, because a follower would redirect a WebSocket to the leader. */
export declare const localView: {
    readonly method: "GET";
    readonly path: "/v1/cluster";
    readonly isDirect: true;
};
export declare class Addresses {
    #private;
    readonly host: ClientHost;
    readonly schemes: Schemes;
    /** The configured endpoints, plus those discovered from the cluster. */
    all: readonly string[];
    /** True once a node of this cluster has responded. */
    hasResponded: boolean;
    constructor(host: ClientHost, { endpoints, isShuffled, isAnonymous, clusterId, replaced }: AddressesOptions);
    get clusterId(): string | undefined;
    /** The endpoints that are worth a try. Includes all configured ones. */
    get usable(): readonly string[];
    isUsable(origin: string): boolean;
    /** Like `usable`, and also probes the other endpoints. */
    recheck(): readonly string[];
    /** Returns the state of a redirect's target, and probes it if it is unreachable. */
    checkTarget(origin: string): "open" | "refused" | "down";
    abortProbes(): void;
    /** Returns the endpoint's URL, without its path if a node has shown that the path is not a prefix. */
    baseOf(origin: string): string;
    /** Replaces the discovered endpoints. */
    adopt(endpoints: readonly string[]): void;
    /** Sends the request to one address. Throws the abort reason if `request.signal` is aborted. */
    send(origin: string, request: ApiRequest, limits: SendLimits): Promise<TryResult>;
    /** Queries a configured endpoint, whichever cluster it belongs to. */
    identify(origin: string, closesConnection?: boolean): Promise<TryResult>;
}
