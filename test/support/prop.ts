/** Helpers for fast-check properties, which run more iterations in the deep run. */
import fc from "fast-check";
import { scaled } from "./scale.ts";

const surrogates = { from: 0xd800, count: 0x800 };

/**
 * Generates any Unicode character, for the `unit` option. This replaces fast-check's own "binary" unit. That
 * unit builds and retains a table of all 1.1 million characters in each worker.
 */
export const anyCharacter: fc.Arbitrary<string> = fc
  .integer({ min: 0, max: 0x10ffff - surrogates.count })
  .map(
    (n) => String.fromCodePoint(n < surrogates.from ? n : n + surrogates.count),
    (character) => {
      const [only = "", ...more] = String(character);
      const code = only.codePointAt(0);
      if (code === undefined || more.length > 0) throw new Error("expected exactly one character");
      return code < surrogates.from ? code : code - surrogates.count;
    },
  );

/** `runs` is the number of iterations at full depth, and `least` the minimum in any run. */
export function check<T>(property: fc.IRawProperty<T>, runs = 100, least = 10): void {
  fc.assert(property, { numRuns: scaled(runs, least) });
}
