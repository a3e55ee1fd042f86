import type { LogEventName } from "./log-events.ts";

export type LogLevel = "info" | "warn" | "error";

/** Writes one structured log line. `event` is a stable name that operators search for. */
export type Logger = (
  level: LogLevel,
  event: LogEventName,
  fields: Readonly<Record<string, unknown>>,
) => void;
