/** Reports each finished call to the client's `onCall` hook (docs/reference/clients.md, "Measuring"). */
import type { ClientHost } from "../transport/host.ts";
import { callHook } from "../values/call-hook.ts";
import { HoldfastError } from "../values/errors.ts";
import { type RequestedResources, wantedName } from "../values/resources.ts";

export type CallOutcome =
  | "acquired"
  | "succeeded"
  | "skipped"
  | "failed"
  | "lost"
  | "not-acquired"
  | "unavailable"
  | "cancelled"
  | "closed"
  | "rejected";

export interface CallEvent {
  readonly name: string;
  readonly outcome: CallOutcome;
  /** Includes the wait, and a callback's work and release. */
  readonly durationMs: number;
}

export type CallReporter = (outcome: CallOutcome) => void;

/** Starts to time a call. */
export function createCallReporter(
  onCall: (event: CallEvent) => void,
  wanted: RequestedResources,
  host: ClientHost,
): CallReporter {
  const startedMs = host.readClocks().monotonicMs;
  return (outcome) => {
    const durationMs = host.readClocks().monotonicMs - startedMs;
    callHook(onCall, { name: wantedName(wanted), outcome, durationMs });
  };
}

const outcomes: Readonly<Record<string, CallOutcome>> = {
  locked: "not-acquired",
  "wait-timeout": "not-acquired",
  "already-held": "not-acquired",
  unavailable: "unavailable",
  indeterminate: "unavailable",
  "lock-lost": "lost",
  closed: "closed",
};

export function outcomeWithoutGrant(error: unknown, signal: AbortSignal | undefined): CallOutcome {
  if (signal?.aborted === true) return "cancelled";
  return (error instanceof HoldfastError ? outcomes[error.code] : undefined) ?? "rejected";
}
