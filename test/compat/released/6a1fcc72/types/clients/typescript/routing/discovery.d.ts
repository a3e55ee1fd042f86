import { type ApiResponse } from "../values/responses.ts";
import type { Address, AddressFilter } from "./address-table.ts";
import { type Addresses, type Try } from "./addresses.ts";
import { type ApiRequest } from "./try.ts";
export declare class Discovery {
    #private;
    /** The number of the client's requests in flight. */
    inFlight: number;
    /** Called when a query has opened another address. */
    onConnected: (() => void) | undefined;
    constructor(addresses: Addresses);
    /** Follows each served request. */
    maintain({ address, request, sentMs }: Try, response: ApiResponse): void;
    /** Even a short-lived client needs the members while its claim waits, because its only node may die. */
    prepareForWait(): void;
    refresh(address: Address): Promise<unknown>;
    maybeGrow(wanted: number, query: ApiRequest): void;
    /** Queries the best matching address, unless the query of another unused one is in flight and not overdue. */
    connect(isUrgent: boolean, matches: AddressFilter, query?: ApiRequest): void;
    /** For a lease in danger, whose queries must not wait for each other. */
    queryUntrusted(): void;
    /**
     * Abandons queries without a TCP connection once no request is in flight, because they would keep the process alive.
     * A query with a signal ends with its session instead.
     */
    abandonUnreached(): void;
}
