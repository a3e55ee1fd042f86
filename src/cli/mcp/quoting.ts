/**
 * Sanitizes untrusted text before it is sent to an agent: marks it as data, truncates it, and removes
 * invisible characters.
 */
/**
 * Collapses the text to one line, truncates it, and removes characters that a model can read but a human
 * cannot see.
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
