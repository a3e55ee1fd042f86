/**
 * MULTI/EXEC transactions and WATCH. Both are size-limited, because a client can keep them in memory
 * indefinitely.
 */
import { createHash } from "node:crypto";
import type { KeySpace } from "./commands.ts";
import { bytesIn, ErrorReply, ok, type RedisReply, replyBytesMax, replyOf } from "./reply.ts";
import { cacheBytesMax, type ScriptReference } from "./scripts.ts";
import type { BatchKeySpace } from "./space.ts";

/** Computes a reply when the request's batch is evaluated (`keys.ts`). */
export type DeferredReply = (space: BatchKeySpace) => RedisReply;

const transactionBytesMax = 1_048_576;
const watchedMax = 1_024;
/** Memory overhead per request, in addition to its arguments. */
const requestOverhead = 500;
/** Memory per watched key, in addition to its name. */
export const watchOverhead = 200;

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
  #scripts = new Set<ScriptReference>();
  #scriptBytes = 0;
  #isAborted = false;

  get bytes(): number {
    return this.#bytes + this.#scriptBytes;
  }

  /**
   * Charges a script's source, once however often it is called. The limit bounds what EXEC must compile if all
   * scripts have left the cache by then.
   */
  addScript(script: ScriptReference): ErrorReply | undefined {
    if (!this.#scripts.has(script)) this.#scriptBytes += script.bytes;
    this.#scripts.add(script);
    return this.#scriptBytes <= cacheBytesMax
      ? undefined
      : new ErrorReply(`ERR the transaction's scripts exceed ${cacheBytesMax} bytes: split the transaction`);
  }

  /**
   * Queues a request, which `readRequest` converts into a step or reply. An error in the request drops all queued
   * steps, because EXEC will abort.
   */
  add(request: readonly string[], readRequest: () => DeferredReply | RedisReply): ErrorReply | undefined {
    const read = this.#bytes + bytesOf(request) <= transactionBytesMax ? readRequest() : null;
    // A reply that is known at once can be longer than its request, as that of CLIENT GETNAME is.
    this.#bytes += Math.max(bytesOf(request), typeof read === "function" ? 0 : bytesIn(read));
    const fits = this.#bytes <= transactionBytesMax;
    const part = fits ? read : new ErrorReply(`ERR transaction exceeds ${transactionBytesMax} bytes`);
    if (part instanceof ErrorReply) {
      this.#isAborted = true;
      this.#parts = [];
      this.#values = [];
      this.#scripts.clear();
      this.#bytes = 0;
      this.#scriptBytes = 0;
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

interface Watch {
  readonly key: string;
  /** Undefined until WATCH has run, or if the key is unreadable. EXEC then aborts. */
  fingerprint: string | undefined;
}

/** The keys that a client watches, with fingerprints of their values at the time of WATCH. */
export class Watched {
  readonly #watches = new Map<string, Watch>();
  #bytes = 0;
  #hasTooMany = false;

  /** Includes the keys of a WATCH that has not run yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Handles WATCH. It fails if a key is unreadable or there are too many keys. In that case EXEC aborts, even if the
   * client ignores the error.
   */
  add(keys: readonly string[]): DeferredReply | ErrorReply {
    const watches: Watch[] = [];
    for (const key of keys) {
      const known = this.#watches.get(key);
      this.#hasTooMany ||= known === undefined && this.#watches.size >= watchedMax;
      if (this.#hasTooMany) return new ErrorReply(`ERR a connection can watch at most ${watchedMax} keys`);
      const watch = known ?? { key, fingerprint: undefined };
      if (known === undefined) this.#bytes += key.length + watchOverhead;
      this.#watches.set(key, watch);
      watches.push(watch);
    }
    return fingerprinting(watches);
  }

  hasChanged(space: KeySpace): boolean {
    const watches = [...this.#watches.values()];
    return (
      this.#hasTooMany || watches.some(({ key, fingerprint }) => fingerprintOf(space, key) !== fingerprint)
    );
  }
}

/** Returns the step of a WATCH, which keeps only its own keys alive. */
function fingerprinting(watches: readonly Watch[]): DeferredReply {
  return (space) => {
    let error: ErrorReply | undefined;
    for (const watch of watches) {
      const result = fingerprintOf(space, watch.key);
      if (result instanceof ErrorReply) error ??= result;
      watch.fingerprint = result instanceof ErrorReply ? undefined : result;
    }
    return error ?? ok;
  };
}

/** Returns a fixed-size fingerprint that changes whenever the key's value changes, for any value type. */
function fingerprintOf(space: KeySpace, key: string): string | ErrorReply {
  const reply = replyOf(() => {
    const { kind, value } = space.get(key);
    const json = JSON.stringify([kind, typeof value === "object" ? [...value] : value]);
    return createHash("sha256").update(json).digest("base64");
  });
  return reply instanceof ErrorReply ? reply : String(reply);
}
