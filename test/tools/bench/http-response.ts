/**
 * A minimal HTTP/1.1 response parser that does no I/O. It must be lightweight because the load generator
 * shares the CPU with the servers under test. Supports only what Holdfast sends: bodies with Content-Length.
 * For anything else, the parser throws ResponseError instead of guessing where the response ends.
 */

/**
 * Thrown if the stream contains a response that this parser does not support. The connection is unusable
 * afterwards.
 */
export class ResponseError extends Error {
  override readonly name = "ResponseError";
}

export interface HttpResponse {
  readonly status: number;
  /** The status line and headers, without the final empty line. Use `headerOf` to read a header. */
  readonly head: string;
  readonly body: string;
}

/** Size limits in bytes. A longer head or body is treated as garbage. */
export const headBytesMax = 16_384;
export const bodyBytesMax = 1_048_576;

const headEnd = Buffer.from("\r\n\r\n");
const empty = Buffer.alloc(0);

export class ResponseParser {
  #buffered: Buffer = empty;

  /** Consumes a chunk of any size and returns the responses that it completes, in order. */
  push(chunk: Buffer): readonly HttpResponse[] {
    let bytes = this.#buffered.length === 0 ? chunk : Buffer.concat([this.#buffered, chunk]);
    const responses: HttpResponse[] = [];
    for (;;) {
      const end = bytes.indexOf(headEnd);
      if (end > headBytesMax || (end < 0 && bytes.length > headBytesMax))
        throw new ResponseError(`the response head exceeds ${headBytesMax} bytes`);
      if (end < 0) {
        checkBeginning(bytes);
        break;
      }
      const head = bytes.toString("latin1", 0, end);
      const { status, length } = readHead(head);
      const bodyStart = end + headEnd.length;
      const bodyEnd = bodyStart + length;
      if (bytes.length < bodyEnd) break;
      responses.push({ status, head, body: bytes.toString("utf8", bodyStart, bodyEnd) });
      bytes = bytes.subarray(bodyEnd);
    }
    this.#buffered = bytes;
    return responses;
  }

  /** True if a response has been partially received. */
  get hasPartialResponse(): boolean {
    return this.#buffered.length > 0;
  }
}

/**
 * Returns the value of a header, or undefined. `name` must be lowercase and contain no regular expression
 * metacharacters.
 */
export function headerOf({ head }: HttpResponse, name: string): string | undefined {
  return new RegExp(`\\r\\n${name}:[ \\t]*([^\\r]*)`, "i").exec(head)?.[1]?.trimEnd();
}

const lengthPattern = /\r\ncontent-length:[ \t]*(\d+)[ \t]*(?:\r\n|$)/i;
const chunkedPattern = /\r\ntransfer-encoding:/i;

function readHead(head: string): { readonly status: number; readonly length: number } {
  const status = Number(head.slice(9, 12));
  const isStatusLine = head.startsWith("HTTP/1.1 ") && status >= 200 && status <= 599;
  // Interim responses (1xx) are rejected, because the load generator never requests one.
  if (!isStatusLine) throw new ResponseError(`invalid status line: ${JSON.stringify(head.slice(0, 40))}`);
  const length = lengthPattern.exec(head)?.[1];
  if (length !== undefined) {
    if (Number(length) > bodyBytesMax)
      throw new ResponseError(`the response body is too large: ${length} bytes`);
    return { status, length: Number(length) };
  }
  if (status === 204 || status === 304) return { status, length: 0 };
  throw new ResponseError(
    chunkedPattern.test(head) ? "chunked responses are not supported" : "the response has no Content-Length",
  );
}

/** Detects garbage from the first few bytes, without waiting for the input to exceed the size limit. */
function checkBeginning(bytes: Buffer): void {
  const beginning = bytes.toString("latin1", 0, 9);
  if (!"HTTP/1.1 ".startsWith(beginning))
    throw new ResponseError(`invalid status line: ${JSON.stringify(bytes.toString("latin1", 0, 40))}`);
}
