/**
 * Converts a value from YAML, the environment or a flag to its field's type. Validates each value in
 * isolation; cross-field rules are in `relations.ts`.
 */
import { unreachable } from "../../base/assert.ts";
import { parseDuration } from "../../base/duration.ts";
import type { HostPort } from "../../base/host-port.ts";
import { isHostName, readAddress } from "./address.ts";
import type { FieldType } from "./schema.ts";

export type FieldValue = number | boolean | string | HostPort | readonly string[];

export type ValueParseResult =
  | { readonly kind: "value"; readonly value: FieldValue }
  | { readonly kind: "wrong"; readonly what: string; readonly right: string };

export const namePattern = /^[A-Za-z0-9._-]{1,64}$/;
export const nameRule = "use 1 to 64 letters, digits, dots, underscores or hyphens";

/**
 * Parses `raw`, a YAML scalar or a string from the environment or a flag. Numbers and booleans may be quoted
 * in the file. `spelling` is the source text of `raw` in the file.
 */
export function readValue(
  type: FieldType,
  raw: string | number | boolean,
  spelling = String(raw),
): ValueParseResult {
  switch (type.kind) {
    case "integer":
      return /^-?\d+$/.test(String(raw)) ? inRange(type, Number(raw)) : notInteger(type, raw);
    case "boolean":
      if (String(raw) === "true" || String(raw) === "false")
        return { kind: "value", value: String(raw) === "true" };
      return invalid(`must be true or false, got ${describeValue(raw)}`, "use true or false");
    case "address":
      return readAddressValue(raw);
    case "hosts":
      return readHosts(spelling);
    case "word":
      if (type.words.includes(String(raw))) return { kind: "value", value: raw };
      return invalid(
        `must be one of ${type.words.join(", ")}, got ${describeValue(raw)}`,
        `use ${type.words[0]}, for example`,
      );
    case "pattern":
      if (type.pattern.test(spelling)) return { kind: "value", value: spelling };
      return invalid(`has the wrong format, got ${describeValue(raw)}`, type.rule);
    case "path":
      if (typeof raw !== "string")
        return invalid(`must be a path, got ${spelling}`, `put it in quotes: "${spelling}"`);
      if (/^[^\p{Cc}]+$/u.test(raw)) return { kind: "value", value: raw };
      return invalid(
        `must be a path, got ${describeValue(raw)}`,
        "use a file or directory name, such as tls",
      );
    case "name":
      return readName(raw, spelling);
    default:
      return unreachable(type);
  }
}

function readAddressValue(raw: string | number | boolean): ValueParseResult {
  const result = readAddress(String(raw));
  if (result.kind === "wrong") return invalid(`must be an address, got ${describeValue(raw)}`, result.right);
  return { kind: "value", value: result.address };
}

function readHosts(text: string): ValueParseResult {
  const hosts = text.trim() === "" ? [] : text.split(",").map((host) => host.trim());
  const invalidHost = hosts.find((host) => !isHostName(host));
  if (invalidHost === undefined) return { kind: "value", value: hosts };
  const fix = 'omit the scheme and port, as in "locks.example, locks.internal"';
  return invalid(`must be host names, got ${describeValue(text)}`, fix);
}

/** Parses a name. A name that YAML would parse as a number must be quoted to preserve its spelling. */
function readName(raw: string | number | boolean, spelling: string): ValueParseResult {
  if (typeof raw !== "string")
    return invalid(`must be a string, got the ${typeof raw} ${spelling}`, `put it in quotes: "${spelling}"`);
  if (namePattern.test(raw)) return { kind: "value", value: raw };
  return invalid(`must be a name, got ${describeValue(raw)}`, nameRule);
}

type IntegerType = Extract<FieldType, { kind: "integer" }>;

function inRange(type: IntegerType, value: number): ValueParseResult {
  const { min, max } = type;
  if (!Number.isSafeInteger(value)) return notInteger(type, value);
  if (value >= min && value <= max) return { kind: "value", value: value === 0 ? 0 : value };
  const fix = `use a number from ${min} to ${max}`;
  return invalid(`must be between ${min} and ${max} ${type.unit}, got ${value}`, fix);
}

function notInteger(type: IntegerType, raw: string | number | boolean): ValueParseResult {
  const intended = typeof raw === "string" ? guessNumber(type, raw) : undefined;
  const fix = intended === undefined ? `use a number from ${type.min} to ${type.max}` : `use ${intended}`;
  const unit = type.unit === "count" ? "" : ` of ${type.unit}`;
  return invalid(`must be a whole number${unit}, got ${describeValue(raw)}`, fix);
}

/** Guesses the number intended by `"750"`, `1_000` or, for milliseconds, `10s`. */
function guessNumber(type: IntegerType, raw: string): number | undefined {
  const plain = raw.replaceAll("_", "");
  if (/^\d+$/.test(plain)) return Number(plain);
  return type.unit === "milliseconds" ? parseDuration(raw) : undefined;
}

function describeValue(raw: string | number | boolean): string {
  if (typeof raw !== "string") return String(raw);
  return `the string ${JSON.stringify(raw.length > 60 ? `${raw.slice(0, 60)}…` : raw)}`;
}

function invalid(what: string, fix: string): ValueParseResult {
  return { kind: "wrong", what, right: fix };
}
