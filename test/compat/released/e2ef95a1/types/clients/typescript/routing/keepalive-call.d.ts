import { type ApiResponse } from "../values/responses.ts";
import { type KeepAliveRoutes } from "./keepalive-routes.ts";
import type { ApiRequest } from "./try.ts";
export interface KeepAliveApiRequest extends ApiRequest {
    readonly leaseLeftMs: number;
    /** Receives the result of each try that has failed or is overdue. */
    readonly onFailure: (origin: string, result: string) => void;
}
export declare class KeepAliveCall {
    #private;
    /** Undefined if the lease ends first. Rejects with the signal's reason if it is aborted. */
    readonly response: Promise<ApiResponse | undefined>;
    constructor(routes: KeepAliveRoutes, request: KeepAliveApiRequest, preempt: () => ApiResponse | undefined);
}
