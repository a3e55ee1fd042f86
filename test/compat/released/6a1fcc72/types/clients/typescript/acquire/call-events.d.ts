/** Reports each finished call to the client's `onCall` hook (docs/reference/clients.md, "Measuring"). */
import type { ClientHost } from "../transport/host.ts";
import { type RequestedResources } from "../values/resources.ts";
export type CallOutcome = "acquired" | "succeeded" | "skipped" | "failed" | "lost" | "not-acquired" | "unavailable" | "cancelled" | "closed" | "rejected";
export interface CallEvent {
    readonly name: string;
    readonly outcome: CallOutcome;
    /** Includes the wait, and a callback's work and release. */
    readonly durationMs: number;
}
export type CallReporter = (outcome: CallOutcome) => void;
/** Starts to time a call. */
export declare function createCallReporter(onCall: (event: CallEvent) => void, wanted: RequestedResources, host: ClientHost): CallReporter;
export declare function outcomeWithoutGrant(error: unknown, signal: AbortSignal | undefined): CallOutcome;
