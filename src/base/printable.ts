/** Sanitizes untrusted strings, such as labels, for messages that may reach a terminal. Pure. */

/** Bidirectional control characters, which reorder how a terminal displays the text after them. */
export const directionMarks = "\\u061c\\u200e\\u200f\\u202a-\\u202e\\u2066-\\u2069";
const unprintable = new RegExp(`[\\p{Cc}${directionMarks}]`, "gu");

/** Replaces each control character with U+FFFD. */
export function printable(text: string): string {
  return text.replace(unprintable, "\ufffd");
}
