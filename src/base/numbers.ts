/** Helpers for numbers stored in typed-array columns. */

/**
 * Reads a number, converting small integers to V8's Smi representation. A double would be boxed on the heap,
 * and so would the same field of every later record with the same shape.
 */
export function numberAt(numbers: Float64Array, index: number): number {
  const value = numbers[index] as number;
  return (value | 0) === value ? value | 0 : value;
}
