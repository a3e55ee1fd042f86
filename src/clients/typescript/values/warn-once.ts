/** Emits each distinct process warning only once. */

/** Warnings already emitted, so that a call in a loop warns only once. */
const warned = new Set<string>();
const warnedMax = 100;

/** Messages with the same `key` count as one. */
export function warnOnce(message: string, key = message): void {
  if (warned.has(key) || warned.size === warnedMax) return;
  warned.add(key);
  process.emitWarning(message, "HoldfastWarning");
}
