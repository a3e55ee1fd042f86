import type { AcquireContext } from "../acquire/acquire-request.ts";
import { type HoldfastOptions, type ShutdownOptions } from "../acquire/options.ts";
import { type Requests } from "../routing/requests.ts";
import type { ApiRequest } from "../routing/try.ts";
import { type ElapsedClock } from "../transport/elapsed-clock.ts";
import type { ClientHost } from "../transport/host.ts";
import type { ApiResponse } from "../values/responses.ts";
import { Nesting } from "./owners.ts";
import { CallRegistry, type ClientCall } from "./registry.ts";
import { Sessions } from "./sessions.ts";
export declare class Lifecycle {
    #private;
    readonly requests: Requests;
    readonly clock: ElapsedClock;
    readonly sessions: Sessions;
    readonly calls: CallRegistry;
    readonly nesting: Nesting;
    /** A lifecycle with a `parent` shares its host, and is stopped and closed with it. A parent has one child. */
    constructor(host: ClientHost, options: HoldfastOptions, parent?: Lifecycle);
    /** Aborted by `shutdown`, but not by `close`. */
    get draining(): AbortSignal;
    /** True after `close`, and at the end of a shutdown. */
    get isStopped(): boolean;
    checkNotStopped(): void;
    /** Throws ClosedError unless the client accepts a call from inside these callbacks. */
    checkOpen(enclosing?: readonly ClientCall[]): void;
    get(path: string, limits?: Pick<ApiRequest, "timeoutMs" | "pollMs" | "signal" | "isEnough">): Promise<ApiResponse>;
    /** Like `get`, but ends when a shutdown begins, unless a running callback encloses it. */
    watch(path: string, limits: Pick<ApiRequest, "pollMs" | "signal">): Promise<ApiResponse>;
    /** Makes a watch end normally at a shutdown. An error in a top-level loop would crash the draining process. */
    endAtShutdown<T>(watch: AsyncIterable<T>): AsyncGenerator<T, void, undefined>;
    acquireContext(): AcquireContext;
    shutdown(options?: ShutdownOptions): Promise<boolean>;
    close(): Promise<void>;
    /** Call this when a hold without a callback has ended. */
    handleOpenHoldEnd(): void;
    /** Closes a stopped client's sessions. Returns undefined if it has not stopped, or work needs them. */
    maybeCloseSessions(): Promise<void> | undefined;
}
