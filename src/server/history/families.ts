/**
 * A family is the start of a name, up to its first separator or digit. The locks of an application that has one
 * per item (`orders/17`, `user:17`, `job-17`) thus belong together. Each segment of a shared stream has a
 * Bloom filter of its families, so that a search can skip it.
 */
import { crc32 } from "node:zlib";

/** The filter's bits, in hexadecimal. It is stored, so its size and hash function are part of the format. */
export type FamilyFilter = string;

const filterBits = 256;

export const noFamilies: FamilyFilter = "0";
export const allFamilies: FamilyFilter = "1";

export function familyOf(name: string): string {
  const end = name.search(/[/:\d]/);
  return end < 0 ? name : name.slice(0, end);
}

export function withFamilies(filter: FamilyFilter, families: readonly string[]): FamilyFilter {
  return families.reduce((bits, family) => bits | bitOf(family), BigInt(`0x${filter}`)).toString(16);
}

/** The empty family stands for any family, as it does in a line of omissions. */
export function mayHaveFamily(filter: FamilyFilter, family: string): boolean {
  return (BigInt(`0x${filter}`) & (bitOf(family) | bitOf(""))) !== 0n;
}

function bitOf(family: string): bigint {
  return 1n << BigInt(family === "" ? 0 : 1 + (crc32(family) % (filterBits - 1)));
}
