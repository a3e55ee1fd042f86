/**
 * Access token format: `hft_` followed by 48 characters that encode 26 random bytes and their checksum. The
 * checksum distinguishes a truncated token from an unknown one. Pure.
 */
import { crc32 } from "../base/hash.ts";

const prefix = "hft_";
const alphabet = "abcdefghijklmnopqrstuvwxyz234567";
export const tokenBytes = 26;
const idLength = 8;

/** Builds a token from `tokenBytes` cryptographically random bytes. */
export function tokenOf(random: Uint8Array): string {
  const bytes = new Uint8Array(tokenBytes + 4);
  bytes.set(random);
  new DataView(bytes.buffer).setUint32(tokenBytes, crc32(random));
  let bits = "";
  for (const byte of bytes) bits += byte.toString(2).padStart(8, "0");
  const groups = bits.match(/.{5}/g) ?? [];
  return prefix + groups.map((group) => alphabet[Number.parseInt(group, 2)]).join("");
}

/** Returns true if the string has the length, alphabet and checksum of a token. */
export function isToken(text: string): boolean {
  if (!/^hft_[a-z2-7]{48}$/.test(text)) return false;
  let bits = "";
  for (const letter of text.slice(prefix.length))
    bits += alphabet.indexOf(letter).toString(2).padStart(5, "0");
  const bytes = Uint8Array.from(bits.match(/.{8}/g) ?? [], (group) => Number.parseInt(group, 2));
  return tokenOf(bytes.subarray(0, tokenBytes)) === text;
}

/** Returns the public part of a token, which is safe to show in listings and logs. */
export function tokenIdOf(token: string): string {
  return token.slice(prefix.length, prefix.length + idLength);
}
