import type { TryFailure, TryResult } from "../transport/classify.ts";
import { type ApiResponse } from "../values/responses.ts";
import type { Address } from "./address-table.ts";
import type { Try } from "./addresses.ts";
import { type Routing, SendLoop } from "./send-loop.ts";
import { type ApiRequest } from "./try.ts";
export interface KeepAliveApiRequest extends ApiRequest {
    readonly leaseLeftMs: number;
    /** Receives the result of each try that has failed or is overdue. */
    readonly onFailure: (origin: string, result: string) => void;
}
export declare class KeepAliveLoop {
    #private;
    /** Undefined if the lease ends first. Rejects with the signal's reason if it is aborted. */
    readonly response: Promise<ApiResponse | undefined>;
    readonly routing: Routing;
    readonly request: KeepAliveApiRequest;
    readonly hedges: Set<Hedge>;
    readonly tried: Address[];
    respondedMs: number;
    isDone: boolean;
    constructor(routing: Routing, request: KeepAliveApiRequest);
}
declare class Hedge extends SendLoop {
    #private;
    readonly controller: AbortController;
    pending: Try | undefined;
    constructor(loop: KeepAliveLoop, controller: AbortController, leftMs: number);
    protected pick(): Address;
    protected send(attempt: Try): Promise<TryResult>;
    protected pauseMsAfter({ retryAfterMs }: TryFailure): number;
}
export {};
