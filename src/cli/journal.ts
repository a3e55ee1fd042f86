/** Gives lines on stderr a priority if the systemd journal reads them, so that `journalctl -p` finds them. */
import { fstatSync } from "node:fs";
import type { LogLevel } from "../base/logger.ts";

/** See sd-daemon(3). The journal removes the prefix, and treats a line without one as `info`. */
const prefixes: Readonly<Record<LogLevel, string>> = { error: "<3>", warn: "<4>", info: "" };

export function withPriority(level: LogLevel, text: string): string {
  return level !== "info" && isStderrJournal() ? text.replace(/(?<=^|\n)(?=.)/g, prefixes[level]) : text;
}

/** A child process inherits the variable even if its stderr is redirected. */
function isStderrJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return stream === `${dev}:${ino}`;
}
