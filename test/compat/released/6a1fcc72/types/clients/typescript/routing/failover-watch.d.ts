import type { TryResult } from "../transport/classify.ts";
import { type Addresses, type Try } from "./addresses.ts";
import type { Discovery } from "./discovery.ts";
export declare class FailoverWatch {
    #private;
    constructor(addresses: Addresses, discovery: Discovery);
    /** Sends a try that a failover abandons, whether or not it is slow by then. */
    send(attempt: Try): Promise<TryResult>;
}
