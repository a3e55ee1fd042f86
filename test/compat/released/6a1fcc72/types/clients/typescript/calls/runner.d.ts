import type { Lock } from "../acquire/hold.ts";
import { type HoldfastOptions, type LockOptions, type PermitOptions, type WorkOptions } from "../acquire/options.ts";
import { type ClientHost } from "../transport/host.ts";
import { type RequestedResources } from "../values/resources.ts";
import type { WorkFactory } from "./held-work.ts";
import type { Lifecycle } from "./lifecycle.ts";
type AnyOptions = LockOptions & PermitOptions;
/** How a call differs from a plain `withLock`. */
export interface CallTraits {
    /** Its wait is no sign of contention, like a campaign's. */
    readonly isStandby?: boolean;
    /** Its hold is a leader's term, so the calls inside it do not count as nested in a hold. */
    readonly isTerm?: boolean;
    /** It never joins the owner of an enclosing callback. */
    readonly hasOwnOwner?: boolean;
    /** The `onCall` hook does not see it. */
    readonly isUnmeasured?: boolean;
}
export declare class CallRunner {
    #private;
    constructor(lifecycle: Lifecycle, host: ClientHost, options: HoldfastOptions);
    /** Acquires a hold that the caller must release. */
    open(wanted: RequestedResources, options: AnyOptions, isTry?: boolean): Promise<Lock>;
    /** Like `open`, but resolves with undefined instead of waiting. */
    tryOpen(wanted: RequestedResources, options: AnyOptions): Promise<Lock | undefined>;
    /** Runs work under a hold, up to `options.attempts` times. */
    withHold<T>(wanted: RequestedResources, options: AnyOptions & WorkOptions, createWork: WorkFactory<T>, traits?: CallTraits): Promise<T>;
}
export {};
