/** Emits each distinct process warning only once. */

/** Warnings already emitted, so that a call in a loop warns only once. */
const warned = new Set<string>();
const warnedMax = 100;

export function warnOnce(message: string): void {
  if (warned.has(message) || warned.size === warnedMax) return;
  warned.add(message);
  process.emitWarning(message, "HoldfastWarning");
}
