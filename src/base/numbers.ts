/** Helpers for numbers stored in typed-array columns. */

/**
 * Reads a number, converting small integers to V8's Smi representation. Otherwise V8 would box the value on
 * the heap as a double. It would then box that field in every later record of the same shape.
 */
export function numberAt(numbers: Float64Array, index: number): number {
  const value = numbers[index] as number;
  return (value | 0) === value ? value | 0 : value;
}
