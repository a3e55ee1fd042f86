/**
 * The client library for Holdfast's locks and semaphores. Each client has one session, which is opened on the
 * first acquire and renewed from then on. If the session is lost, all of its locks are lost and their signals
 * are aborted; the next call opens a new session. The library never reacquires a lost lock automatically.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { type HoldfastOptions } from "./acquire/options.ts";
import type { Health, Holdfast, Semaphore } from "./interface.ts";
import type { ClientHost } from "./transport/host.ts";
export type { Health, Holdfast, Semaphore };
/** Creates a client. It does not contact the cluster until its first call. */
export declare function createHoldfast(options?: HoldfastOptions): Holdfast;
/** Like `createHoldfast`, but uses the clocks, timers and transport of `host`. */
export declare function createHoldfastOn(host: ClientHost, options: HoldfastOptions): Holdfast;
