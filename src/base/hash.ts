/**
 * Checksums and hashes implemented with plain arithmetic, so that pure modules can use them. Not
 * cryptographic: they detect corruption and bugs, but not tampering.
 */

/** `crcTables[256 * n + byte]` is the contribution of `byte` to the CRC when `n` more bytes follow it. */
const crcTables = buildCrcTables();

function buildCrcTables(): Uint32Array {
  const tables = new Uint32Array(8 * 256);
  for (let i = 0; i < tables.length; i++) {
    let crc = i < 256 ? i : (tables[i - 256] as number);
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
    tables[i] = crc;
  }
  return tables;
}

function crcOf(byte: number, following: number): number {
  return crcTables[(following << 8) | (byte & 0xff)] as number;
}

/**
 * Returns the CRC-32 (IEEE 802.3) of `bytes[start, end)` as an unsigned integer, equal to `zlib.crc32`. Pass
 * the CRC of the preceding bytes as `previous` to continue a checksum. Processes eight bytes per iteration
 * ("slicing-by-8", Kounavis and Berry 2005).
 */
export function crc32(bytes: Uint8Array, start = 0, end = bytes.length, previous = 0): number {
  let crc = previous ^ 0xffffffff;
  let i = start;
  for (; i + 8 <= end; i += 8) {
    crc =
      crcOf(crc ^ (bytes[i] as number), 7) ^
      crcOf((crc >>> 8) ^ (bytes[i + 1] as number), 6) ^
      crcOf((crc >>> 16) ^ (bytes[i + 2] as number), 5) ^
      crcOf((crc >>> 24) ^ (bytes[i + 3] as number), 4) ^
      crcOf(bytes[i + 4] as number, 3) ^
      crcOf(bytes[i + 5] as number, 2) ^
      crcOf(bytes[i + 6] as number, 1) ^
      crcOf(bytes[i + 7] as number, 0);
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ crcOf(crc ^ (bytes[i] as number), 0);
  return (crc ^ 0xffffffff) >>> 0;
}

export function createHasher(seed = 0): Hasher {
  return new Hasher(seed);
}

/**
 * An incremental 53-bit hash: two multiplicative 32-bit lanes, mixed at the end. Limiting the result to 53
 * bits keeps it a safe integer, which every codec can represent exactly.
 */
export class Hasher {
  #high: number;
  #low: number;

  constructor(seed: number) {
    this.#high = 0xdeadbeef ^ (seed / 0x100000000);
    this.#low = 0x41c6ce57 ^ seed;
  }

  #mix(value: number): void {
    this.#high = Math.imul(this.#high ^ value, 0x9e3779b1);
    this.#high ^= this.#high >>> 15;
    this.#low = Math.imul(this.#low ^ value, 0x5f356495);
    this.#low ^= this.#low >>> 13;
  }

  /** Hashes a safe integer, low half first. */
  uint(value: number): Hasher {
    this.#mix(value | 0);
    this.#mix((value / 0x100000000) | 0);
    return this;
  }

  bytes(value: Uint8Array): Hasher {
    this.uint(value.length);
    const whole = value.length & ~3;
    let i = 0;
    for (; i < whole; i += 4) {
      this.#mix(
        (value[i] as number) |
          ((value[i + 1] as number) << 8) |
          ((value[i + 2] as number) << 16) |
          ((value[i + 3] as number) << 24),
      );
    }
    for (; i < value.length; i++) this.#mix(value[i] as number);
    return this;
  }

  text(value: string): Hasher {
    this.uint(value.length);
    // `#mix` is inlined here, with the lanes in local variables. Most hashed input is strings, so this loop
    // must be fast.
    let high = this.#high;
    let low = this.#low;
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i);
      high = Math.imul(high ^ unit, 0x9e3779b1);
      high ^= high >>> 15;
      low = Math.imul(low ^ unit, 0x5f356495);
      low ^= low >>> 13;
    }
    this.#high = high;
    this.#low = low;
    return this;
  }

  /** Returns the hash, in the range 0 to 2^53 − 1. */
  digest(): number {
    let high = this.#high;
    let low = this.#low;
    high = Math.imul(high ^ (high >>> 16), 0x85ebca6b) ^ Math.imul(low ^ (low >>> 13), 0xc2b2ae35);
    low = Math.imul(low ^ (low >>> 16), 0x85ebca6b) ^ Math.imul(high ^ (high >>> 13), 0xc2b2ae35);
    return (high & 0x1fffff) * 0x100000000 + (low >>> 0);
  }
}

/** Formats a digest as 14 lowercase hex digits. */
export function hashHex(digest: number): string {
  return digest.toString(16).padStart(14, "0");
}
