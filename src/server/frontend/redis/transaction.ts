/**
 * MULTI/EXEC transactions and WATCH. Both are size-limited, because a client can keep them in memory
 * indefinitely.
 */
import type { KeySpace } from "./commands.ts";
import { bytesIn, ErrorReply, ok, type RedisReply, replyBytesMax, replyOf } from "./reply.ts";
import type { BatchKeySpace } from "./space.ts";

/** Computes a reply when the request's batch is evaluated (`keys.ts`). */
export type DeferredReply = (space: BatchKeySpace) => RedisReply;

const transactionBytesMax = 1_048_576;
const watchedMax = 1_024;
/** Memory overhead per request, in addition to its arguments. */
const requestOverhead = 500;

/** Estimates a request's memory use, at one byte per character. */
export function bytesOf(request: readonly string[]): number {
  return request.reduce((sum, word) => sum + word.length + 16, requestOverhead);
}

/** Returns the arguments that may be values: those after the key or, for a script, after the last key. */
export function valuesIn(request: readonly string[]): readonly string[] {
  const isScript = /^EVAL(SHA)?$/i.test(request[0] ?? "");
  return request.slice(isScript ? 3 + Number(request[2]) : 2);
}

const tooLong = new ErrorReply(
  `ERR command executed, but the transaction's replies exceed ${replyBytesMax} bytes`,
);

export class Transaction {
  #bytes = 0;
  #parts: (DeferredReply | RedisReply)[] = [];
  #values: string[] = [];
  #isAborted = false;

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Queues a request, which `read` converts into a step or reply. An error in the request drops all queued
   * steps, because EXEC will abort.
   */
  add(request: readonly string[], read: () => DeferredReply | RedisReply): ErrorReply | undefined {
    this.#bytes += bytesOf(request);
    const fits = this.#bytes <= transactionBytesMax;
    const part = fits ? read() : new ErrorReply(`ERR transaction exceeds ${transactionBytesMax} bytes`);
    if (part instanceof ErrorReply) {
      this.#isAborted = true;
      this.#parts = [];
      this.#values = [];
      this.#bytes = 0;
      return part;
    }
    this.#parts.push(part);
    this.#values.push(...valuesIn(request));
    return undefined;
  }

  /** Handles EXEC. Returns the step that runs the transaction, or an error if the transaction was aborted. */
  execute(watched: Watched): DeferredReply | ErrorReply {
    if (this.#isAborted) return new ErrorReply("EXECABORT Transaction discarded because of previous errors.");
    return (space) => {
      space.requester = { ...space.requester, values: this.#values };
      if (watched.hasChanged(space)) return null;
      let bytes = 0;
      return this.#parts.map((part) => {
        const reply = typeof part === "function" ? part(space) : part;
        bytes += bytesIn(reply);
        return bytes > replyBytesMax ? tooLong : reply;
      });
    };
  }
}

/** The keys that a client watches, with their values at the time of WATCH. */
export class Watched {
  readonly #keys = new Map<string, string | ErrorReply>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds keys to the watch set. Returns an error if a key is unreadable or there are too many keys. In that
   * case EXEC aborts, even if the client ignores the error.
   */
  add(space: KeySpace, keys: readonly string[]): RedisReply {
    for (const key of keys) {
      const fits = this.#keys.size < watchedMax || this.#keys.has(key);
      const value = fits
        ? fingerprintOf(space, key)
        : new ErrorReply(`ERR a connection can watch at most ${watchedMax} keys`);
      this.#keys.set(fits ? key : "", value);
    }
    this.#bytes = 0;
    for (const [key, value] of this.#keys)
      this.#bytes += bytesOf(value instanceof ErrorReply ? [key] : [key, value]);
    return [...this.#keys.values()].find((value) => value instanceof ErrorReply) ?? ok;
  }

  hasChanged(space: KeySpace): boolean {
    return [...this.#keys].some(
      ([key, value]) => value instanceof ErrorReply || fingerprintOf(space, key) !== value,
    );
  }
}

/** Returns a fingerprint that changes whenever the key's value changes, for any value type. */
function fingerprintOf(space: KeySpace, key: string): string | ErrorReply {
  const reply = replyOf(() => {
    const { kind, value } = space.get(key);
    return JSON.stringify([kind, typeof value === "object" ? [...value] : value]);
  });
  return reply instanceof ErrorReply ? reply : String(reply);
}
