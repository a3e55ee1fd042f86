/**
 * Decides where keepalives go. They rotate over a few nodes, so that the connections that a failover needs are
 * already open. Pure. See test/conformance/rules/keepalives.json.
 */
/**
 * The result of an address's latest try, best first.
 * - `renewed`: the address is in the rotation.
 * - `responded`: it returned a retryable error or a redirect, so its connection is probably still open.
 * - `unused`: it was never tried, or was taken out of the rotation.
 * - `failed`: the connection failed, the response is overdue, or the node rejected the keepalive.
 */
declare const states: readonly ["renewed", "responded", "unused", "failed"];
export type AddressState = (typeof states)[number];
/** One keepalive's tries so far, with an address for each. */
export interface Tries {
    readonly started: readonly string[];
    readonly pending: readonly string[];
}
export declare class Rotation {
    #private;
    /** The number of nodes that the cluster asks for. */
    size: number;
    /** Returns the address for a keepalive's next try. `candidates` must not be empty, and their order breaks ties. */
    pick(candidates: readonly string[], { started, pending }: Tries): string;
    /** Returns an address for an extra keepalive that adds it to the rotation, if it is time for one. */
    grow(candidates: readonly string[], nowMs: number): string | undefined;
    recordFailure(address: string, state: "responded" | "failed", nowMs: number): void;
    /** Returns the addresses that are no longer needed. Their idle keepalive connections must be closed. */
    recordRenewal(address: string, node: string | undefined, keepAliveNodes?: number): readonly string[];
    hasRenewedAt(address: string): boolean;
    /** Forgets all other addresses, and returns them. */
    retain(addresses: readonly string[]): readonly string[];
}
export {};
