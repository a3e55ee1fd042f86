/** Quoting for the commands that messages suggest, and for generated scripts. */

/** Quotes a string as a single shell word. */
export function shellQuote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
