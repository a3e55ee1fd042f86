/**
 * Selects the long tests of one run. With `TEST_SAMPLE=3`, a run has a third of them, and any three consecutive
 * values of `TEST_SEED` cover a list. By default nothing is left out.
 */
import { testSeed } from "./seed.ts";

const given = process.env["TEST_SAMPLE"] ?? "1";

if (!/^[1-9]\d?$/.test(given))
  throw new Error(`TEST_SAMPLE=${given} is invalid: use an integer from 1 to 99, such as 3 for a third`);

/** Returns every `stride`-th item, and at least one. The seed decides which. */
export function sampleOf<T>(items: readonly T[], seed = testSeed, stride = Number(given)): readonly T[] {
  const step = Math.min(stride, items.length);
  return items.filter((_, i) => (i + seed) % step === 0);
}
