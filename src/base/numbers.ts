/** Helpers for numbers stored in typed-array columns. */

/**
 * Reads a number, converting small integers to V8's Smi representation. Otherwise V8 would box the value as a
 * heap double, and would do the same for that field in every later object of the same shape.
 */
export function numberAt(numbers: Float64Array, index: number): number {
  const value = numbers[index] as number;
  return (value | 0) === value ? value | 0 : value;
}
