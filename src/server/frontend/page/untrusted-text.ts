/** Renders clients' text so that it cannot pass for other text. Pure. */
import { type Child, part } from "./vdom.ts";

/** Invisible and bidirectional control characters, which could make two different names look the same. */
const invisible = /[\p{Cc}\p{Cs}\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/u;

/**
 * Renders an untrusted string. Isolates its text direction, and shows invisible characters as code points.
 */
export function untrustedText(text: string): Child {
  const pieces = text
    .split(new RegExp(`(${invisible.source})`, "u"))
    .map((piece) => (invisible.test(piece) ? part("span", { class: "unseen" }, codeOf(piece)) : piece));
  return part("bdi", {}, pieces);
}

function codeOf(character: string): string {
  return `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
}
