import { createHash } from "node:crypto";

/** Names longer than this are truncated and given a hash suffix. */
const lengthMax = 200;
const hashLength = 32;

/**
 * Encodes any string, such as a customer ID, a path or an address, as one segment of a lock name. Different
 * strings give different names, and simple IDs are unchanged. Example:
 * `` withLock(`customer/${nameOf(id)}`, …) ``
 */
export function nameOf(text: string): string {
  if (text.length <= lengthMax && /^[A-Za-z0-9@-][\w.@-]*$/.test(text)) return text;
  const bytes = new TextEncoder().encode(text);
  let name = "";
  for (const byte of bytes) {
    const letter = String.fromCharCode(byte);
    // A segment must not be "." or "..", and a name must not start with "_".
    const isPlain = /[A-Za-z0-9@-]/.test(letter) || (name !== "" && /[._]/.test(letter));
    name += isPlain ? letter : `~${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  // No other string encodes to "~".
  if (name === "") return "~";
  if (name.length <= lengthMax) return name;
  const hash = createHash("sha256").update(bytes).digest("hex").slice(0, hashLength);
  return `${name.slice(0, lengthMax - hashLength - 2).replace(/~.?$/, "")}~-${hash}`;
}
