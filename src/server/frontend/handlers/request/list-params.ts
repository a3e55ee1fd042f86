/** The query parameters that lists have in common. */
import { invalid } from "../render/problems.ts";

export function parseLimit(given: string | undefined, fallback = 100, max = 1_000): number {
  const limit = Number(given ?? fallback);
  if (limit < 1 || limit > max) throw invalid("limit", `must be between 1 and ${max}`);
  return limit;
}

/** The `contains` parameter of lists. */
export function createTextFilter(contains = ""): (text: string) => boolean {
  const wanted = contains.normalize("NFC").toLowerCase();
  return (text) => wanted === "" || text.toLowerCase().includes(wanted);
}
