/** Decodes the text files that users write. */

/**
 * Decodes UTF-8, and drops a byte order mark. Returns undefined for any other encoding. UTF-16 without a byte order mark
 * is valid UTF-8, but has NUL bytes, which no such file contains.
 */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return bytes.includes(0) ? undefined : new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
