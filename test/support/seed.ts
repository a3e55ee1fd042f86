/**
 * The seed of all randomized tests. It is fixed by default, so that `npm test` does not fail on an unrelated
 * change. `.ci/run --full` sets `TEST_SEED` to a new value in each run.
 */
const given = process.env["TEST_SEED"] ?? "1";

export const testSeed = Number(given);

if (!/^\d{1,9}$/.test(given))
  throw new Error(`TEST_SEED=${given} is invalid: use an integer of at most nine digits`);

/** Returns `count` consecutive seeds, starting at the test seed. */
export function testSeeds(count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => testSeed + i);
}
