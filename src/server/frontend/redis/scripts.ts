/** This node's script cache, keyed by SHA-1. Clients resend the source when they get NOSCRIPT. */
import { createHash } from "node:crypto";
import { compileScript, LuaCompileError, type Script } from "./lua.ts";
import { ErrorReply } from "./reply.ts";

const scriptBytesMax = 16_384;
/**
 * Maximum total source size of the cached scripts. A compiled script uses up to 64 times as much memory as
 * its source.
 */
export const cacheBytesMax = 262_144;

/** Keeps only the source alive, because a queued request can outlast its script's place in the cache. */
export interface ScriptReference {
  /** The size of the source. */
  readonly bytes: number;
  /** Compiles the source on every call once the script has left the cache. */
  compiled(): Script;
}

interface CachedScript {
  readonly script: Script;
  readonly reference: ScriptReference;
}

export class Scripts {
  /** In insertion order, oldest first. */
  readonly #cache = new Map<string, CachedScript>();
  #bytes = 0;
  /** Called with the reason when a script is rejected. */
  readonly #onRejected: (sha: string, why: string) => void;

  constructor(onRejected: (sha: string, why: string) => void) {
    this.#onRejected = onRejected;
  }

  find(sha: string): ScriptReference | ErrorReply {
    return (
      this.#cache.get(sha.toLowerCase())?.reference ??
      new ErrorReply("NOSCRIPT No matching script. Please use EVAL.")
    );
  }

  /** Compiles and caches a script. `source` has one character per byte. */
  load(source: string): { readonly sha: string; readonly script: ScriptReference | ErrorReply } {
    const sha = createHash("sha1").update(source, "latin1").digest("hex");
    try {
      const known = this.#cache.get(sha);
      if (known !== undefined) return { sha, script: known.reference };
      if (source.length > scriptBytesMax)
        throw new LuaCompileError(`the script exceeds ${scriptBytesMax} bytes`);
      const reference = {
        bytes: source.length,
        compiled: () => this.#cache.get(sha)?.script ?? compileScript(source),
      };
      this.#cache.set(sha, { script: compileScript(source), reference });
      this.#bytes += source.length;
      this.#evictOldest();
      return { sha, script: reference };
    } catch (error) {
      if (!(error instanceof LuaCompileError)) throw error;
      this.#onRejected(sha, error.message);
      return { sha, script: new ErrorReply(`ERR Error compiling script: ${error.message}`) };
    }
  }

  clear(): void {
    this.#cache.clear();
    this.#bytes = 0;
  }

  #evictOldest(): void {
    for (const [sha, { reference }] of this.#cache) {
      if (this.#bytes <= cacheBytesMax) return;
      this.#cache.delete(sha);
      this.#bytes -= reference.bytes;
    }
  }
}
