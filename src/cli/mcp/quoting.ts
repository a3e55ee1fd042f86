/**
 * Sanitizes untrusted text for responses to agents: marked as data, truncated, and without invisible
 * characters.
 */
/**
 * Returns the text on one line, truncated, and without characters that a model reads but a person cannot see.
 */
export function plain(text: string, max = 200): string {
  const seen = text.replace(/[\p{Cc}\u2028\u2029]+/gu, " ").replace(/[\p{Cf}\u{E0000}-\u{E007F}]/gu, "");
  const characters = [...seen];
  return characters.length > max ? `${characters.slice(0, max).join("")}…` : seen;
}

/** Returns the text in quotes. Embedded quotes are escaped, so the text cannot break out of them. */
export function quoted(text: string, max?: number): string {
  return JSON.stringify(plain(text, max));
}
