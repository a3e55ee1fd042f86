/**
 * Scales the iteration counts of randomized tests (random operations, hostile inputs, generated histories,
 * simulation seeds). Each test specifies its count at full depth, which is `TEST_SCALE=20`. `.ci/run` uses a
 * scale of 10 and `npm test` a scale of 1.
 */
const fullScale = 20;
const ciScale = 10;
const given = process.env["TEST_SCALE"] ?? "1";

/** The scale factor, relative to `npm test`. */
const scale = Number(given);

if (!(scale > 0 && scale <= 10_000))
  throw new Error(`TEST_SCALE=${given} is invalid: use a number above 0 and at most 10000, such as 1 or 20`);

/** True in CI, where enumerated cases are not sampled. */
export const isExhaustive = scale >= ciScale;

/** Returns `count` at full depth and a proportional count at other scales, but never less than `least`. */
export function scaled(count: number, least = 1): number {
  return Math.max(least, Math.round((count * scale) / fullScale));
}

/** Returns all items in CI, and an evenly spaced proportional subset at smaller scales. */
export function shareOf<T>(items: readonly T[], least = 1): readonly T[] {
  if (isExhaustive) return items;
  const count = Math.min(items.length, scaled(items.length, least));
  return items.filter(
    (_, i) => Math.floor((i * count) / items.length) < Math.floor(((i + 1) * count) / items.length),
  );
}
