/**
 * Prints data to stdout and messages to stderr, as text, JSON or NDJSON. `json` prints the response body as
 * received, and `ndjson` prints one line per item. Failures use the same formats, on stderr.
 */
import { styleText } from "node:util";
import { directionMarks, printable } from "../base/printable.ts";
import type { CliFailure } from "./exit-codes.ts";
import { withPriority } from "./journal.ts";

export const outputFormats = ["text", "json", "ndjson"] as const;
export type OutputFormat = (typeof outputFormats)[number];

type Fields = Readonly<Record<string, unknown>>;

export type Output = ReturnType<typeof createOutput>;

const unescapedByJson = new RegExp(`[\\u007f-\\u009f${directionMarks}]`, "g");

/** Serializes to JSON with terminal control characters escaped. */
export function jsonOf(value: unknown): string {
  return escaped(JSON.stringify(value));
}

/** Escapes C1 controls and bidirectional marks, which JSON does not require to be escaped. */
function escaped(json: string): string {
  return json.replace(
    unescapedByJson,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function createOutput(format: OutputFormat, stderr: NodeJS.WriteStream = process.stderr) {
  const isText = format === "text";
  return {
    format,
    /**
     * Prints a response. `text` is the human-readable form, without a trailing newline; an empty string
     * prints nothing.
     */
    data: (response: { readonly text: string; readonly body: unknown }, text: string): void => {
      if (format === "json") write(process.stdout, escaped(response.text));
      else write(process.stdout, isText ? text : jsonOf(response.body));
    },
    /** Prints one record: as a JSON line for either JSON format, and otherwise as `text`. */
    line: (value: object, text: string): void => write(process.stdout, isText ? text : jsonOf(value)),
    /** Prints several records in a single write, so that a reader receives either all of them or none. */
    lines: <Value extends object>(values: readonly Value[], textOf: (value: Value) => string): void =>
      write(process.stdout, values.map((value) => (isText ? textOf(value) : jsonOf(value))).join("\n")),
    /** Prints a message to stderr. `event` and `fields` appear only in JSON output. */
    note: (event: string, text: string, fields: Fields = {}): void =>
      write(stderr, isText ? text : jsonOf({ event, ...fields, text })),
    failure: (failure: CliFailure): void =>
      write(stderr, withPriority("error", isText ? formatFailure(failure, stderr) : failureJson(failure))),
  };
}

function write(stream: NodeJS.WriteStream, text: string): void {
  if (text !== "") stream.write(text.endsWith("\n") ? text : `${text}\n`);
}

function formatFailure({ detail, code }: CliFailure, stderr: NodeJS.WriteStream): string {
  if (code === "configuration") return detail;
  return `${paint("red", "holdfast:", stderr)} ${detail}`;
}

function failureJson({ body, code, detail, exitCode, fields }: CliFailure): string {
  return body === undefined
    ? jsonOf({ type: `urn:holdfast:error:${code}`, code, detail, exitCode, ...fields })
    : escaped(body);
}

/** Colors text only on a terminal, and honors NO_COLOR. */
export function paint(
  style: "red" | "green" | "yellow" | "bold" | "dim",
  text: string,
  stream: NodeJS.WriteStream = process.stdout,
): string {
  const { NO_COLOR: noColor } = process.env;
  if (!stream.isTTY || (noColor !== undefined && noColor !== "")) return text;
  return styleText(style, text);
}

/**
 * One table row: cells keyed by column name. An empty cell is shown as `-`, so that scripts can count
 * columns.
 */
export type TableRow = Readonly<Record<string, string | number | undefined>>;

function cellsOf(row: TableRow): readonly string[] {
  return Object.values(row).map((cell = "") => (cell === "" ? "-" : printable(String(cell))));
}

/** Returns the aligned header and rows. */
export function columns(rows: readonly TableRow[]): readonly string[] {
  return aligned([Object.keys(rows[0] ?? {}), ...rows.map(cellsOf)]);
}

/** Formats a table: aligned with a header on a terminal, and otherwise tab-separated without a header. */
export function table(rows: readonly TableRow[]): string {
  if (!process.stdout.isTTY) return rows.map((row) => cellsOf(row).join("\t")).join("\n");
  const [head = "", ...lines] = columns(rows);
  return [paint("bold", head.toUpperCase()), ...lines].join("\n");
}

/**
 * Formats `name  value` lines. A field with several values gets one line per value, and a field without a
 * value is omitted.
 */
export function properties(
  fields: Readonly<Record<string, string | number | undefined | readonly string[]>>,
): string {
  const rows = Object.entries(fields).flatMap(([name, value = []]) =>
    [value].flat().map((one) => [name, String(one)]),
  );
  return aligned(rows).join("\n");
}

export function aligned(rows: readonly (readonly string[])[]): readonly string[] {
  const widthOf = (column: number): number =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), 0);
  const widths = (rows[0] ?? []).map((_, column) => widthOf(column));
  return rows.map((row) =>
    row
      .map((cell, column) => printable(cell).padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}
