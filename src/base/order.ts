/** Deterministic string ordering: by UTF-16 code units, never by locale. */

export function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
