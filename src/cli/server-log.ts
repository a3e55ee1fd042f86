/**
 * The log of a running node: one line per event on stderr, as text or NDJSON. Some values come from clients,
 * so every value is truncated; otherwise any client could fill the log disk.
 */

import { logEvents } from "../base/log-events.ts";
import type { Logger, LogLevel } from "../base/logger.ts";
import { printable } from "../base/printable.ts";
import type { CliFailure } from "./exit-codes.ts";
import { withPriority } from "./journal.ts";
import type { OutputFormat } from "./output.ts";
import { jsonOf } from "./output.ts";
import { withBacklogLimit } from "./service-log.ts";

type Fields = Readonly<Record<string, unknown>>;

/**
 * The maximum length of one value. The limit is higher for errors, because they include a stack trace and are
 * rare.
 */
const charactersMax: Readonly<Record<LogLevel, number>> = { info: 1_500, warn: 1_500, error: 10_000 };

/** Fits a burst that even a prompt reader falls behind on, such as the expiry of 10,000 sessions. */
const backlogCharactersMax = 4 * 1024 * 1024;

/**
 * Node.js buffers the writes to a full pipe, and other writes block. They are not queued, because a node that
 * fails must exit at once, with its last lines written. The other members treat a blocked node as paused.
 */
export function createStderrLog(format: OutputFormat, node: string): Logger {
  /** A failed write can leave part of a line in the pipe, where the next reader finds it. */
  let mayBeTorn = false;
  const write = (line: string, onLost: () => void): void => {
    const text = mayBeTorn ? `\n${line}` : line;
    mayBeTorn = false;
    process.stderr.write(text, (error) => {
      if (!error) return;
      mayBeTorn = true;
      onLost();
    });
  };
  const limited = withBacklogLimit(
    write,
    () => process.stderr.writableLength > backlogCharactersMax,
    (leftOut, onLost) =>
      createServerLog(format, node, (line) => write(line, onLost))("warn", "log-dropped", { leftOut }),
  );
  return createServerLog(format, node, limited);
}

export function createServerLog(format: OutputFormat, node: string, write: (line: string) => void): Logger {
  return (level, event, rawFields) => {
    const time = new Date().toISOString();
    const fields = Object.fromEntries(
      Object.entries(rawFields).map(([name, value]) => [name, truncate(value, charactersMax[level])]),
    );
    const message = fields["text"] ?? logEvents[event];
    const line =
      format === "text"
        ? formatLine(time, level, event, fields)
        : jsonOf({ time, level, node, event, message, ...fields });
    write(`${withPriority(level, line)}\n`);
  };
}

/**
 * Adds the standard log fields to a `holdfast server` failure, so that log collectors classify the failure as
 * an error.
 */
export function asLogLine(failure: CliFailure, node = ""): CliFailure {
  const time = new Date().toISOString();
  const fields = { time, level: "error", node, event: "failed", message: failure.detail };
  return { ...failure, fields: { ...failure.fields, ...fields } };
}

/**
 * Returns the value unchanged, unless its string form is too long. In that case, returns only the start and
 * end of the string.
 */
function truncate(value: unknown, max: number): unknown {
  const text = typeof value === "object" ? jsonOf(value) : value;
  if (typeof text !== "string" || text.length <= max) return value;
  const omitted = text.length - max;
  return `${text.slice(0, max / 2)} [… ${omitted} characters omitted …] ${text.slice(-max / 2)}`;
}

/** `2026-05-01T10:00:00.000Z info  listening http=7400 data=/var/lib/holdfast` */
function formatLine(time: string, level: LogLevel, event: string, fields: Fields): string {
  const { text, ...others } = fields;
  const words = Object.entries(others).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${formatValue(value)}`],
  );
  const tail = typeof text === "string" ? [printable(text)] : [];
  return [time, level.padEnd(5), event, ...words, ...tail].join(" ");
}

function formatValue(value: unknown): string {
  const text = typeof value === "string" ? value : jsonOf(value);
  return /^[\w./:@+-]+$/.test(text) || typeof value !== "string" ? text : jsonOf(text);
}
