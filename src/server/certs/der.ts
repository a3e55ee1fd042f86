/** Encodes the few DER (X.690) structures needed for a certificate. Parsing is left to OpenSSL. */

export type Der = Uint8Array;

function tagged(tag: number, content: Uint8Array): Der {
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Uint8Array.of(tag, ...size), content]);
}

export function sequence(...parts: readonly Der[]): Der {
  return tagged(0x30, Buffer.concat(parts));
}

export function set(...parts: readonly Der[]): Der {
  return tagged(0x31, Buffer.concat(parts));
}

/** Encodes `bytes` as a positive big-endian integer. */
export function integer(bytes: Uint8Array): Der {
  const isNegative = ((bytes[0] ?? 0) & 0x80) !== 0;
  return tagged(0x02, isNegative ? Buffer.concat([Uint8Array.of(0), bytes]) : bytes);
}

/** Encodes an OID given in dotted notation, such as `2.5.29.17`. */
export function objectId(dotted: string): Der {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const bytes = [40 * first + second];
  for (const number of rest) {
    const groups = [number & 0x7f];
    for (let left = number >> 7; left > 0; left >>= 7) groups.unshift((left & 0x7f) | 0x80);
    bytes.push(...groups);
  }
  return tagged(0x06, Uint8Array.from(bytes));
}

export function boolean(value: boolean): Der {
  return tagged(0x01, Uint8Array.of(value ? 0xff : 0));
}

export function utf8(text: string): Der {
  return tagged(0x0c, Buffer.from(text, "utf8"));
}

export function octets(content: Uint8Array): Der {
  return tagged(0x04, content);
}

/** Encodes a bit string. `unused` is the number of padding bits in the last byte. */
export function bits(content: Uint8Array, unused = 0): Der {
  return tagged(0x03, Buffer.concat([Uint8Array.of(unused), content]));
}

/** Encodes a time with second precision. Years up to 2049 use two digits (RFC 5280 §4.1.2.5). */
export function time(at: Date): Der {
  const digits = at.toISOString().replace(/[-:T]|\.\d+/g, "");
  return at.getUTCFullYear() < 2050
    ? tagged(0x17, Buffer.from(digits.slice(2)))
    : tagged(0x18, Buffer.from(digits));
}

/** Encodes a value with a context-specific tag. Set `isNested` if the content is itself DER. */
export function numbered(number: number, content: Uint8Array, isNested = false): Der {
  return tagged(0x80 | (isNested ? 0x20 : 0) | number, content);
}
