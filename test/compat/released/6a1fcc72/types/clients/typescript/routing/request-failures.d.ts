/**
 * Tracks the failed tries of one request. Decides whether another try could succeed, and which failure
 * to report if all tries fail.
 */
import type { TryFailure } from "../transport/classify.ts";
/** No node returned a definitive response. `message` gives the reason as a sentence fragment. */
export declare class NoResponse extends Error {
    readonly name = "NoResponse";
    readonly failure: TryFailure;
    /** The origins of the nodes that were tried, sorted. */
    readonly tried: readonly string[];
    /** True if a node may have executed the request. If false, the request had no effect and never will. */
    readonly isInDoubt: boolean;
    /** True if a node queued the request and then failed, and no other node responded afterwards. */
    readonly wasQueued: boolean;
    constructor(failure: TryFailure, tried: readonly string[], known: Pick<NoResponse, "isInDoubt" | "wasQueued">);
}
/** Formats the reason for the failure as the first part of a user-facing message. */
export declare function formatNoResponse({ failure, tried }: NoResponse): string;
export declare class RequestFailures {
    #private;
    count: number;
    /** True once a node has responded or accepted a connection, which shows that the cluster is running. */
    isAnyReached: boolean;
    /** True if a node queued the request and then failed. */
    wasQueued: boolean;
    /** True if a node may have executed one of the failed tries, or may still do so. */
    isInDoubt: boolean;
    /**
     * Records a failure. `isCutShort` is true if the try had a shorter timeout than usual.
     * `hasResponded` is true if any node has ever responded to this client.
     */
    add(origin: string, failure: TryFailure, { isCutShort, hasResponded }: Readonly<Record<"isCutShort" | "hasResponded", boolean>>): void;
    haveAllFailedPermanently(endpoints: readonly string[]): boolean;
    /** Returns the most informative failure. A node's response is preferred to a connection error. */
    mostInformative(): TryFailure | undefined;
    toError(failure: TryFailure, tried: Iterable<string>): NoResponse;
}
