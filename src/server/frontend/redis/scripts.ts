/** This node's script cache, keyed by SHA-1. Clients resend the source when they get NOSCRIPT. */
import { createHash } from "node:crypto";
import { CompileFault, compileScript, type Script } from "./lua.ts";
import { ErrorReply } from "./reply.ts";

const scriptBytesMax = 16_384;
/**
 * Maximum total source size of the cached scripts. A compiled script uses up to 64 times as much memory as
 * its source.
 */
const cacheBytesMax = 262_144;

interface CachedScript {
  readonly script: Script;
  readonly bytes: number;
}

export class Scripts {
  /** In insertion order, oldest first. */
  readonly #known = new Map<string, CachedScript>();
  #bytes = 0;
  /** Called with the reason when a script is rejected. */
  readonly #refused: (sha: string, why: string) => void;

  constructor(onRejected: (sha: string, why: string) => void) {
    this.#refused = onRejected;
  }

  find(sha: string): Script | ErrorReply {
    return (
      this.#known.get(sha.toLowerCase())?.script ??
      new ErrorReply("NOSCRIPT No matching script. Please use EVAL.")
    );
  }

  /** Compiles and caches a script. `source` has one character per byte. */
  load(source: string): { readonly sha: string; readonly script: Script | ErrorReply } {
    const sha = createHash("sha1").update(source, "latin1").digest("hex");
    try {
      const known = this.#known.get(sha);
      if (known !== undefined) return { sha, script: known.script };
      if (source.length > scriptBytesMax) throw new CompileFault(`the script exceeds ${scriptBytesMax} bytes`);
      const script = compileScript(source);
      this.#known.set(sha, { script, bytes: source.length });
      this.#bytes += source.length;
      this.#forgetOldest();
      return { sha, script };
    } catch (error) {
      if (!(error instanceof CompileFault)) throw error;
      this.#refused(sha, error.message);
      return { sha, script: new ErrorReply(`ERR Error compiling script: ${error.message}`) };
    }
  }

  clear(): void {
    this.#known.clear();
    this.#bytes = 0;
  }

  #forgetOldest(): void {
    for (const [sha, { bytes }] of this.#known) {
      if (this.#bytes <= cacheBytesMax) return;
      this.#known.delete(sha);
      this.#bytes -= bytes;
    }
  }
}
