/**
 * Decides where each try goes, and when another connection opens. It has no clock and does no I/O.
 * docs/internals/connections.md describes it, and its cases are in test/conformance/rules/addresses.json.
 */
import type { TryFailure } from "../transport/classify.ts";
/**
 * The result of an address's latest try, best first.
 * - `rejecting`: a node returned a retryable error or a redirect, or knows no leader.
 * - `unused`: it was never tried, or its connections were closed as surplus.
 * - `failed`: a try fails quickly.
 * - `silent`: a response is overdue, so another try would be expensive.
 */
declare const ranks: {
    readonly up: 0;
    readonly rejecting: 1;
    readonly unused: 2;
    readonly failed: 3;
    readonly silent: 4;
};
export type AddressState = keyof typeof ranks;
export declare class Address {
    #private;
    readonly url: string;
    state: AddressState;
    /** True if it is configured, or a node of this cluster has responded there. */
    isTrusted: boolean;
    /** False once it is known to lead to one node. A host name or a load balancer may lead to several. */
    isShared: boolean;
    /** The ID of the node that last responded there, or that advertises it. */
    node: string | undefined;
    /** The term of its last success. */
    term: number;
    /** Higher if a keepalive went there more recently. */
    turn: number;
    failedAtMs: number;
    failure: TryFailure | undefined;
    /** How often its connections were closed to reach another node, since its last success. */
    rotations: number;
    constructor(url: string);
    get isOpen(): boolean;
    get hasFailed(): boolean;
    isSameNode(other: Address): boolean;
    recordFailure(state: AddressState, nowMs: number, failure?: TryFailure): void;
    /**
     * Follows a response without a leader. Returns true if a new connection should look for another node. Without a
     * quorum, all nodes respond like that, so the pauses grow.
     */
    mayRotate(nowMs: number): boolean;
}
export type AddressFilter = (address: Address) => boolean;
export declare class AddressTable {
    #private;
    /** Their order breaks ties. */
    all: Address[];
    /** A node ID, as of `term`. */
    leader: string | undefined;
    term: number;
    /** The number of nodes that the cluster wants keepalives to rotate over, or 0 before the first. */
    size: number;
    /** True if the last short try was served promptly. */
    isQuiet: boolean;
    /** True if the cluster was quiet when it last served a request. A slow try then suggests a sick node. */
    wasQuiet: boolean;
    constructor(configured: readonly string[]);
    /** Adds the address if it is new. */
    at(url: string): Address;
    recordSuccess(address: Address, term: number, leader?: string): void;
    /** A slow response keeps the cluster from counting as quiet for a while, because a saturated node still renews promptly. */
    recordLatency(ms: number, isServed: boolean, nowMs: number): void;
    /**
     * Follows `recordLatency` after a final response or `overloaded`, but not after a sick node's error. A prompt
     * keepalive or query cannot show that an overload has ended, nor a try that spans an election that one has begun.
     */
    recordLoad(isServed: boolean, isBackground: boolean, spansElection: boolean, nowMs: number): void;
    /** Like `recordLoad` for a prompt keepalive of the renewal thread, which has its own table. */
    recordQuiet(nowMs: number): void;
    /** Returns the matching addresses, best first. */
    ranked(matches: AddressFilter): Address[];
    /** Returns the trusted addresses, best first. Only a keepalive has enough tries to risk one at a silent address. */
    candidates(isKeepAlive: boolean): readonly Address[];
    /** `tried` has the addresses of a request's earlier tries in order, and `pending` those of its tries in flight. */
    pick(isKeepAlive: boolean, tried?: readonly Address[], pending?: readonly Address[]): Address;
    /** Returns the best matching address that would add a node. `isUrgent` shortens the pause after a failure. */
    nextToOpen(nowMs: number, isUrgent: boolean, matches: AddressFilter): Address | undefined;
    /** Returns true if it is time to get closer to `wanted` connected nodes. `jitter` returns 0.5 to 1. */
    mayGrow(wanted: number, nowMs: number, jitter: () => number): boolean;
    /** Returns how long a try may wait for a connection that is in use. It leaves time for a slow response. */
    turnMs(timeoutMs: number): number;
    /** Returns the addresses whose idle connections must be closed. */
    resize(keepAliveNodes?: number): readonly Address[];
}
export {};
