/** Jute, ZooKeeper's serialization: big-endian integers, and buffers and lists with a length prefix. */

/** Reads fields in order. Throws RangeError if the input ends early. */
export class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  int(): number {
    return this.#take(4).readInt32BE();
  }

  /** Exact below 2 ** 53, which covers every zxid and session ID that the bridge issues. */
  long(): number {
    return Number(this.#take(8).readBigInt64BE());
  }

  bool(): boolean {
    return this.#take(1).readUInt8() !== 0;
  }

  /** Returns undefined for a null buffer, which differs from an empty one. */
  buffer(): Buffer | undefined {
    const length = this.int();
    return length < 0 ? undefined : this.#take(length);
  }

  string(): string {
    return this.buffer()?.toString() ?? "";
  }

  list<Item>(readItem: () => Item): Item[] {
    const items: Item[] = [];
    for (let left = this.int(); left > 0; left--) items.push(readItem());
    return items;
  }

  #take(length: number): Buffer {
    if (this.#at + length > this.#bytes.length) throw new RangeError("the message is truncated");
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

export function int(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  // Counters wrap around, as they do in Java.
  bytes.writeInt32BE(value | 0);
  return bytes;
}

export function long(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}

export function bool(value: boolean): Buffer {
  return Buffer.of(Number(value));
}

export function buffer(bytes: Buffer | undefined): Buffer {
  return bytes === undefined ? int(-1) : Buffer.concat([int(bytes.length), bytes]);
}

export function string(text: string): Buffer {
  return buffer(Buffer.from(text));
}

export function strings(items: readonly string[]): Buffer {
  return Buffer.concat([int(items.length), ...items.map(string)]);
}

/** Prefixes a message with its length. */
export function frame(fields: readonly Buffer[]): Buffer {
  return buffer(Buffer.concat(fields));
}

/** Splits a byte stream into length-prefixed messages. */
export class FrameSplitter {
  #chunks: Buffer[] = [];
  #length = 0;
  /**
   * The number of bytes needed for the next step. Chunks are joined only then, to avoid quadratic copying.
   */
  #needed = 4;

  /** Returns the messages that `chunk` completes. Throws RangeError if one exceeds `bytesMax`. */
  take(chunk: Buffer, bytesMax: number): Buffer[] {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
    if (this.#length < this.#needed) return [];
    const messages: Buffer[] = [];
    let rest = Buffer.concat(this.#chunks);
    for (;;) {
      this.#needed = rest.length < 4 ? 4 : 4 + rest.readUInt32BE();
      if (this.#needed > 4 + bytesMax) throw new RangeError(`a message exceeds ${bytesMax} bytes`);
      if (rest.length < this.#needed) break;
      messages.push(rest.subarray(4, this.#needed));
      rest = rest.subarray(this.#needed);
    }
    this.#chunks = [rest];
    this.#length = rest.length;
    return messages;
  }
}
