import type { TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import type { Addresses } from "./addresses.ts";
import { type Tries } from "./rotation.ts";
import type { ApiRequest } from "./try.ts";
/** The time that a try may take if nothing waits for it. Aborting it sooner would close its connection. */
export declare const backgroundMsMax = 5000;
export declare class KeepAliveRoutes {
    #private;
    readonly host: ClientHost;
    constructor(addresses: Addresses);
    /** Leaves out the discovered addresses that have never been reachable, as behind a load balancer. */
    get candidates(): readonly string[];
    /** Records where other requests go. Without rotation, keepalives follow them and share their connection. */
    prefer(origin: string): void;
    pick(tries: Tries): string;
    /** Throws the abort reason if `request.signal` is aborted. */
    send(origin: string, request: ApiRequest, timeoutMs: number, isAwaited?: boolean): Promise<TryResult>;
    /** Avoids an address whose response is overdue, until it arrives. */
    recordOverdue(origin: string, pendingMs: number): void;
    /** Probes the addresses that are not candidates, for when no candidate renews the lease. */
    recheckOthers(): void;
    /** Repeats a successful keepalive at one more node, so that no lease has to wait for that handshake. */
    maybeGrow(request: ApiRequest): Promise<void>;
    nowMs(): number;
}
/** Returns true if a node, or a proxy in front of one, has responded. */
export declare function hasResponse(result: TryResult): boolean;
