import { type ApiResponse } from "../values/responses.ts";
import type { Address, AddressFilter } from "./address-table.ts";
import { type Addresses, type Try } from "./addresses.ts";
import { type ApiRequest } from "./try.ts";
export declare class Discovery {
    #private;
    /** The client's requests. */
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
    /** Opens the best matching address, unless another one is still within its time. */
    connect(isUrgent: boolean, matches: AddressFilter, query?: ApiRequest): void;
    /** A pending TCP connection would keep the process alive. A query with a signal ends with its session. */
    abandonUnreached(): void;
}
