/**
 * Scales the iteration counts of randomized tests (random operations, hostile inputs, generated histories,
 * simulation seeds). Each test specifies its count at full depth, which is `TEST_SCALE=20`. `npm test` uses a
 * scale of 1.
 */
const fullScale = 20;
const given = process.env["TEST_SCALE"] ?? "1";

/** The scale factor, relative to `npm test`. */
const scale = Number(given);

if (!(scale > 0 && scale <= 10_000))
  throw new Error(`TEST_SCALE=${given} is invalid: use a number above 0 and at most 10000, such as 1 or 20`);

/** True at any scale above that of `npm test`. Only randomized inputs are scaled then, and enumerated cases all run. */
export const isExhaustive = scale > 1;

/** Returns `count` at full depth and a proportional count at other scales, but never less than `least`. */
export function scaled(count: number, least = 1): number {
  return Math.max(least, Math.round((count * scale) / fullScale));
}

/** Returns all items if `isExhaustive`, and otherwise an evenly spaced proportional subset. */
export function shareOf<T>(items: readonly T[], least = 1): readonly T[] {
  if (isExhaustive) return items;
  const count = Math.min(items.length, scaled(items.length, least));
  return items.filter(
    (_, i) => Math.floor((i * count) / items.length) < Math.floor(((i + 1) * count) / items.length),
  );
}
