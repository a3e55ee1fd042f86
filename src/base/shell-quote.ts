/** Quoting for the commands that messages suggest, and for generated scripts. */
import { directionMarks } from "./printable.ts";

/** A terminal would obey these, and `printable` would change the word. */
const marks = new RegExp(`[${directionMarks}]+`, "gu");

/** Quotes a string as a single shell word. */
export function shellQuote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`).replace(marks, escaped)}'`;
}

function escaped(text: string): string {
  const octal = [...new TextEncoder().encode(text)].map((byte) => `\\${byte.toString(8)}`).join("");
  return `'"$(printf '${octal}')"'`;
}
