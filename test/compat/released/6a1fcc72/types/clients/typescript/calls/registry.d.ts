import type { CallReporter } from "../acquire/call-events.ts";
import type { Hold } from "../acquire/hold.ts";
import { Interrupt } from "../transport/abort.ts";
import type { ClientHost } from "../transport/host.ts";
import { type RequestedResources } from "../values/resources.ts";
export interface ClientCall {
    /** The calls whose callbacks made this call, outermost first. Cleared at the end, to free them. */
    enclosing: readonly ClientCall[];
    /** Ends the wait. */
    readonly interrupt: Interrupt;
    owner: ClientOwner | undefined;
    /** What the call acquires. Undefined for `releaseAll`, which a shutdown never interrupts. */
    readonly wanted: RequestedResources | undefined;
    /** Undefined unless the `onCall` hook wants the call's outcome. */
    readonly report: CallReporter | undefined;
    /** Undefined until the grant. */
    hold: Hold | undefined;
    /** The unreleased holds that the callback has acquired without a callback of their own. */
    openHolds: Set<Hold> | undefined;
    /** True if its hold is a leader's term. */
    isTerm: boolean;
    /** True for `tryLock`, which never waits, and so cannot deadlock with a hold that its callback may release. */
    isTry: boolean;
    /** True while the callback runs. Async work that it leaves running is no longer nested in it. */
    isRunning: boolean;
    /** True once the callback has called `close` or `shutdown`, which therefore must not wait for it. */
    isClosing: boolean;
}
/** The unit of deadlock detection (`owners.ts`). */
export interface ClientOwner {
    readonly id: string;
    /** The calls whose claims may be waiting or held in the cluster. */
    readonly claims: Set<ClientCall>;
}
export declare class CallRegistry {
    #private;
    /** Once `draining` is aborted, the end of a callback interrupts the waits that it has left behind. */
    constructor(draining: AbortSignal);
    get isIdle(): boolean;
    some(predicate: (call: ClientCall) => boolean): boolean;
    /** Returns true if some call is acquiring a lock or semaphore that this call's callback holds. */
    isNeeded({ hold, openHolds }: ClientCall): boolean;
    begin(enclosing: readonly ClientCall[], wanted?: RequestedResources, report?: CallReporter): ClientCall;
    /** Records that the call's callback has returned. */
    stopRunning(call: ClientCall): void;
    end(call: ClientCall): void;
    /** Interrupts the waits that no running callback encloses. */
    interruptWaits(): void;
    /** Makes `until` check its conditions. */
    notify(): void;
    /** Resolves when `condition` holds, or after `timeoutMs`. */
    until(condition: () => boolean, timeoutMs: number, host: ClientHost): Promise<void>;
}
