/**
 * The Redis protocol (RESP2 and RESP3): parses requests and encodes replies. Strings hold one character per
 * byte, so values round-trip unchanged.
 *
 *    *3\r\n $3\r\nSET\r\n $1\r\nk\r\n $1\r\nv\r\n   ◀─▶   ["SET", "k", "v"]
 */
import { Channels, ErrorReply, Ranking, type RedisReply, Score, Status } from "./reply.ts";

export interface RequestLimits {
  readonly words: number;
  readonly wordBytes: number;
  readonly requestBytes: number;
}

export const requestLimits: RequestLimits = { words: 1_024, wordBytes: 65_536, requestBytes: 1_048_576 };

/**
 * The inline commands that a typical HAProxy health check sends to find the Redis master. No HTTP request
 * starts this way.
 */
const healthCheck = /^(PING|INFO(?: \w+)?|QUIT)\r?\n/i;
const checkBytesMax = 64;

export function isHealthCheck(firstBytes: Buffer): boolean {
  return healthCheck.test(firstBytes.toString("latin1", 0, checkBytesMax));
}

/** The input is not a valid request. The stream cannot be resynchronized after this error. */
export class RespProtocolError extends Error {
  override readonly name = "RespProtocolError";
}

const emptyBuffer = Buffer.alloc(0);

/** An incremental parser that turns chunks of bytes into complete requests. */
export class RequestReader {
  #bytes: Buffer = emptyBuffer;
  /** Read position in `#bytes`. */
  #at = 0;
  /** Size of the arguments parsed so far for the incomplete request. */
  #wordBytes = 0;
  #isWithin = false;
  readonly #limits: () => RequestLimits;
  readonly #requests = this.#read();

  /** `limits` is called at the start of each request. */
  constructor(limits = (): RequestLimits => requestLimits) {
    this.#limits = limits;
  }

  /** True if a request has been partially received. */
  get isWithin(): boolean {
    return this.#isWithin || this.#at < this.#bytes.length;
  }

  /** Number of bytes buffered for the incomplete request. */
  get keptBytes(): number {
    return this.#wordBytes + this.#bytes.length - this.#at;
  }

  /**
   * Yields the requests that this chunk completes. On invalid input, throws RespProtocolError after the last
   * valid request, and yields nothing from then on.
   */
  *take(bytes: Buffer): Generator<readonly string[], void> {
    const rest = this.#bytes.subarray(this.#at);
    this.#bytes = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    this.#at = 0;
    for (let next = this.#requests.next(); next.value !== undefined; next = this.#requests.next())
      yield next.value;
    // Drop the buffer, so that an idle connection does not retain the chunk of its last request.
    if (this.#at < this.#bytes.length) return;
    this.#bytes = emptyBuffer;
    this.#at = 0;
  }

  /** Yields undefined when more input is needed, and resumes at the same position once it arrives. */
  *#read(): Generator<readonly string[] | undefined, void> {
    for (;;) {
      const { words: wordsMax, wordBytes: wordBytesMax, requestBytes: requestBytesMax } = this.#limits();
      let count: number | undefined;
      while (count === undefined) {
        const isCheck = this.#bytes.length > this.#at && this.#bytes[this.#at] !== 0x2a;
        if (!isCheck) count = this.#number("*", wordsMax);
        if (count === undefined) yield isCheck ? this.#healthCheck() : undefined;
      }
      const words: string[] = [];
      this.#isWithin = true;
      while (words.length < count) {
        let length = this.#number("$", wordBytesMax);
        for (; length === undefined; length = this.#number("$", wordBytesMax)) yield undefined;
        this.#wordBytes += length;
        if (this.#wordBytes > requestBytesMax) throw new RespProtocolError("request too large");
        while (this.#bytes.length < this.#at + length + 2) yield undefined;
        words.push(this.#bytes.toString("latin1", this.#at, this.#at + length));
        this.#at += length + 2;
      }
      this.#isWithin = false;
      this.#wordBytes = 0;
      // Empty requests are skipped.
      if (count > 0) yield words;
    }
  }

  /** Parses an inline command such as `PING`. Returns undefined while the line is incomplete. */
  #healthCheck(): readonly string[] | undefined {
    const end = this.#bytes.indexOf(0x0a, this.#at);
    if (end < 0 && this.#bytes.length - this.#at < checkBytesMax) return undefined;
    const [, line] = healthCheck.exec(this.#bytes.toString("latin1", this.#at, end + 1)) ?? [];
    if (line === undefined) throw new RespProtocolError("expected '*'");
    this.#at = end + 1;
    return line.split(" ");
  }

  /**
   * Parses the number in a line that starts with `sign`. Returns undefined if the line is valid so far but
   * incomplete.
   */
  #number(sign: "*" | "$", max: number): number | undefined {
    const bytes = this.#bytes;
    let at = this.#at;
    const isNext = (code: number): boolean => (bytes[at++] ?? code) === code;
    const isBegun = isNext(sign.charCodeAt(0));
    const first = at;
    let number = 0;
    for (let code = bytes[at] ?? 0; code >= 0x30 && code <= 0x39; code = bytes[++at] ?? 0)
      number = 10 * number + code - 0x30;
    // Limit the number of digits, or a client could send leading zeros indefinitely.
    const isNumber = at > first ? number <= max && at < first + 8 : at >= bytes.length;
    if (!(isBegun && isNumber && isNext(0x0d) && isNext(0x0a)))
      throw new RespProtocolError(`expected '${sign}' and a number up to ${max}`);
    if (at > bytes.length) return undefined;
    this.#at = at;
    return number;
  }
}

/** Encodes a reply as a string with one character per byte. */
export function encodeReply(reply: RedisReply, version: 2 | 3): string {
  if (typeof reply === "string") return `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply === "number") return `:${reply}\r\n`;
  if (reply === null) return version === 3 ? "_\r\n" : "$-1\r\n";
  if (reply instanceof Status || reply instanceof ErrorReply) {
    // Prevent reply injection through line breaks. Also replace wide characters, because truncation to one
    // byte can turn them into line breaks.
    const text = reply.text.replace(/[\r\n]+/g, " ").replace(/[\u0100-\uffff]/g, "?");
    return `${reply instanceof Status ? "+" : "-"}${text}\r\n`;
  }
  if (reply instanceof Score) return version === 3 ? `,${reply.text}\r\n` : encodeReply(reply.text, 2);
  if (reply instanceof Ranking) return encodeReply(version === 3 ? reply.items : reply.items.flat(), version);
  if (reply instanceof Channels) {
    const count = (i: number): number => (reply.what.endsWith("unsubscribe") ? 0 : i + 1);
    const messages = reply.names.map((name, i) => encodeReply([reply.what, name, count(i)], version));
    // In RESP3, push messages start with `>`.
    return messages.map((message) => (version === 3 ? `>${message.slice(1)}` : message)).join("");
  }
  const items = reply instanceof Map ? [...reply].flat() : (reply as readonly RedisReply[]);
  const head = reply instanceof Map && version === 3 ? `%${reply.size}` : `*${items.length}`;
  return `${head}\r\n${items.map((each) => encodeReply(each, version)).join("")}`;
}
