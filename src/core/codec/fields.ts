/**
 * Sequential reader for positional msgpack arrays. Each field is checked against its expected type and size
 * limit; a mismatch is a DecodeError. Only requested values are allocated, because up to a million snapshot
 * records are read this way at startup. Every count is checked against the remaining bytes. `shape.ts`
 * defines the fields.
 */
import { assert } from "../../base/assert.ts";
import { DecodeError, safeInteger } from "./entry.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A cursor over a sequence of msgpack values. Supports only the types that `shape.ts` writes. */
export class Source {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #offset = 0;
  #end: number;

  constructor(bytes: Uint8Array) {
    // Wrap `bytes` in a plain Uint8Array, because it may be a Buffer. `subarray` is called for every string,
    // and Buffer's implementation is slow.
    this.#bytes =
      bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#end = bytes.length;
  }

  /** Restricts reading to `[start, end)`, so that one source can be reused for all records of a chunk. */
  moveTo(start: number, end: number): void {
    assert(start <= end && end <= this.#bytes.length, "the range must be within the source's bytes", {
      start,
      end,
    });
    this.#offset = start;
    this.#end = end;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#end;
  }

  /** Advances by `length` bytes and returns their start offset. */
  #skip(length: number): number {
    const start = this.#offset;
    if (length > this.#end - start) throw new DecodeError("truncated msgpack value");
    this.#offset = start + length;
    return start;
  }

  #tag(): number {
    return this.#bytes[this.#skip(1)] as number;
  }

  /** If the next value is null, consumes it and returns true. */
  skipNull(): boolean {
    const isNull = this.#offset < this.#end && this.#bytes[this.#offset] === 0xc0;
    if (isNull) this.#offset++;
    return isNull;
  }

  /**
   * Peeks ahead without advancing. Returns the number of consecutive nulls that come next, and whether an
   * array follows them.
   */
  peekPastNulls(): { readonly nulls: number; readonly isArray: boolean } {
    let at = this.#offset;
    while (at < this.#end && this.#bytes[at] === 0xc0) at++;
    const tag = at < this.#end ? (this.#bytes[at] as number) : 0;
    return { nulls: at - this.#offset, isArray: (tag >= 0x90 && tag < 0xa0) || tag === 0xdc || tag === 0xdd };
  }

  /** Reads a number. Like the readers below, returns undefined if the next value has a different type. */
  number(): number | undefined {
    const tag = this.#tag();
    if (tag < 0x80) return tag;
    if (tag >= 0xe0) return tag - 0x100;
    switch (tag) {
      case 0xcc:
        return this.#view.getUint8(this.#skip(1));
      case 0xcd:
        return this.#view.getUint16(this.#skip(2));
      case 0xce:
        return this.#view.getUint32(this.#skip(4));
      case 0xd0:
        return this.#view.getInt8(this.#skip(1));
      case 0xd1:
        return this.#view.getInt16(this.#skip(2));
      case 0xd2:
        return this.#view.getInt32(this.#skip(4));
      // A double, also used for integers beyond 32 bits. −0 is never written, so it is rejected.
      case 0xcb: {
        const value = this.#view.getFloat64(this.#skip(8));
        return Object.is(value, -0) ? undefined : value;
      }
      default:
        return undefined;
    }
  }

  flag(): boolean | undefined {
    const tag = this.#tag();
    return tag === 0xc3 ? true : tag === 0xc2 ? false : undefined;
  }

  /** Reads a string of at most `lengthMax` UTF-16 code units. */
  text(lengthMax: number): string | undefined {
    const bytes = this.#stringBytes(this.#tag());
    // One UTF-16 code unit takes at most three bytes of UTF-8.
    if (bytes === undefined || bytes > 3 * lengthMax) return undefined;
    const start = this.#skip(bytes);
    const text = decodeString(this.#bytes.subarray(start, start + bytes));
    return text.length > lengthMax ? undefined : text;
  }

  /** Reads a byte string. Returns a view, not a copy. */
  bytes(): Uint8Array | undefined {
    const length = this.#length(this.#tag(), 0xc4);
    if (length === undefined) return undefined;
    const start = this.#skip(length);
    return this.#bytes.subarray(start, start + length);
  }

  #stringBytes(tag: number): number | undefined {
    return tag >= 0xa0 && tag < 0xc0 ? tag & 0x1f : this.#length(tag, 0xd9);
  }

  /** Reads the length after `tag`. A type's tags for 8, 16 and 32-bit lengths are consecutive from `firstTag`. */
  #length(tag: number, firstTag: number): number | undefined {
    if (tag === firstTag) return this.#view.getUint8(this.#skip(1));
    if (tag === firstTag + 1) return this.#view.getUint16(this.#skip(2));
    return tag === firstTag + 2 ? this.#view.getUint32(this.#skip(4)) : undefined;
  }

  /**
   * Reads an array header and returns the element count. The count is checked against the remaining bytes,
   * because each element takes at least one byte.
   */
  items(): number | undefined {
    const tag = this.#tag();
    const items =
      tag >= 0x90 && tag < 0xa0
        ? tag & 0x0f
        : tag === 0xdc
          ? this.#view.getUint16(this.#skip(2))
          : tag === 0xdd
            ? this.#view.getUint32(this.#skip(4))
            : undefined;
    if (items !== undefined && items > this.#end - this.#offset)
      throw new DecodeError("msgpack array length exceeds the remaining bytes");
    return items;
  }
}

/** Decodes a UTF-8 string in the form that the packer writes. Throws DecodeError for any other input. */
function decodeString(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes);
  } catch {
    return decodeWithLoneSurrogates(bytes);
  }
}

/**
 * Decodes UTF-8 with lone surrogates, which the packer encodes like ordinary characters. The API rejects such
 * strings, but an entry might contain one anyway. Every member must then decode the string identically,
 * without crashing.
 */
function decodeWithLoneSurrogates(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; ) {
    const lead = bytes[at++] as number;
    const more = lead < 0x80 ? 0 : lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : 3;
    let point = more === 0 ? lead : lead & (0x3f >> more);
    for (let i = 0; i < more; i++) {
      const next = bytes[at++] ?? 0;
      if ((next & 0xc0) !== 0x80) throw new DecodeError("string is not valid UTF-8");
      point = (point << 6) | (next & 0x3f);
    }
    if (point > 0x10ffff) throw new DecodeError("string is not valid UTF-8");
    text += String.fromCodePoint(point);
  }
  return text;
}

/** Reads the fields of one array in order. A nested array must be read completely before the next field. */
export class Fields {
  readonly #source: Source;
  #remaining: number;

  private constructor(source: Source, items: number) {
    this.#source = source;
    this.#remaining = items;
  }

  /**
   * Starts reading the array at the source's position. Finish with `endAll` if no data is allowed after the
   * array.
   */
  static of(source: Source, what: string): Fields {
    return new Fields(source, source.items() ?? throwTypeMismatch(what, "an array"));
  }

  isAtEnd(): boolean {
    return this.#remaining === 0;
  }

  end(): void {
    if (this.#remaining !== 0) throw new DecodeError("too many fields");
  }

  /** Like `end`, but also checks that no bytes follow the array. */
  endAll(): void {
    this.end();
    if (!this.#source.isAtEnd) throw new DecodeError("trailing bytes after the msgpack value");
  }

  #next(what: string): Source {
    if (this.#remaining === 0) throw new DecodeError(`${what} is missing`);
    this.#remaining--;
    return this.#source;
  }

  integer(what: string, minimum = 0): number {
    const value = this.#next(what).number() ?? throwTypeMismatch(what, `an integer >= ${minimum}`);
    return safeInteger(value, what, minimum);
  }

  /** Reads a string. `lengthMax` is in UTF-16 code units. */
  text(what: string, lengthMax: number): string {
    return this.#next(what).text(lengthMax) ?? throwTypeMismatch(what, "a short string");
  }

  flag(what: string): boolean {
    return this.#next(what).flag() ?? throwTypeMismatch(what, "a boolean");
  }

  list(what: string): Fields {
    return Fields.of(this.#next(what), what);
  }

  /** Reads a byte string. Returns a view into the source. */
  bytes(what: string): Uint8Array {
    return this.#next(what).bytes() ?? throwTypeMismatch(what, "bytes");
  }

  /** If the next field is null, consumes it and returns true. */
  skipNull(what: string): boolean {
    if (this.#remaining === 0) throw new DecodeError(`${what} is missing`);
    const isNull = this.#source.skipNull();
    if (isNull) this.#remaining--;
    return isNull;
  }
}

function throwTypeMismatch(what: string, expected: string): never {
  throw new DecodeError(`${what} is not ${expected}`);
}

const emptyList: readonly never[] = [];

/**
 * Reads all remaining items of `list`. Avoids pushing to an empty array, because V8 would allocate 17 slots.
 * Most lists have at most one item, and a million lists may be kept in memory.
 */
export function allOf<T>(list: Fields, read: (list: Fields) => T): readonly T[] {
  if (list.isAtEnd()) return emptyList;
  const items = [read(list)];
  while (!list.isAtEnd()) items.push(read(list));
  return items;
}
