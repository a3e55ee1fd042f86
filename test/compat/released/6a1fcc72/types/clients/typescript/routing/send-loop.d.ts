import { type TryFailure, type TryResult } from "../transport/classify.ts";
import type { ApiResponse } from "../values/responses.ts";
import { Address } from "./address-table.ts";
import type { Addresses, Try } from "./addresses.ts";
import type { Discovery } from "./discovery.ts";
import type { FailoverWatch } from "./failover-watch.ts";
import type { ApiRequest } from "./try.ts";
export interface SendOptions {
    /**
     * Timeout for one request, including all tries. If the server may hold the request open, that time is
     * added to the timeout.
     */
    readonly timeoutMs: number;
    /**
     * If true, a request uses its full timeout even if no endpoint is listening, because the nodes may start
     * soon. Default: false.
     */
    readonly usesFullTimeout?: boolean;
    /**
     * A request fails after this many rounds in which every endpoint refused the connection. Default: 7, or
     * about two seconds, at the default local endpoints until a node has responded, and otherwise no limit.
     */
    readonly refusedRounds?: number;
    /** Per-try timeout. Default: 5,000. */
    readonly perTryMs?: number;
    /** Aborting this signal rejects all in-flight requests with its reason. */
    readonly ended?: AbortSignal;
}
/** The parts that a client's requests share. */
export interface Routing {
    readonly options: SendOptions;
    readonly addresses: Addresses;
    readonly discovery: Discovery;
    readonly watch: FailoverWatch;
}
export declare const redirectsMax = 5;
export declare const defaultRefusedRounds = 7;
/** The explanation for a session that was lost with its cluster. */
export declare const replacedDetail = "The cluster was restored from a backup or replaced, which ended its sessions.";
/** The protected members are for a keepalive's hedges (`keepalive-loop.ts`). */
export declare class SendLoop {
    #private;
    latest: Try | undefined;
    /** The addresses of its tries, the latest last. */
    protected tried: Address[];
    constructor(routing: Routing, request: ApiRequest);
    /** Rejects with NoResponse, or with the signal's reason if it is aborted. */
    run(): Promise<ApiResponse>;
    protected pick(pending: readonly Address[]): Address;
    protected send(attempt: Try): Promise<TryResult>;
    /** There is no delay until every node has been tried. Between such rounds, uses exponential backoff with jitter. */
    protected pauseMsAfter(failure: TryFailure): number;
}
