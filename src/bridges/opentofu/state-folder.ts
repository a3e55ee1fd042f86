/**
 * Stores each state as one file. A write has two steps, `stage` and `commit`, and the cluster records the new
 * digest between them. After a crash, that digest decides whether the staged file is the current state.
 * The state that a write replaces is kept in a second file.
 */
import { createHash } from "node:crypto";
import { open, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

/** The other files in the folder have other suffixes, so that no request can name them. */
export function fileNameOf(name: string): string {
  return `${encodeURIComponent(name)}.tfstate`;
}

/** A missing state has the digest of an empty one. The backend does not distinguish them either. */
export function digestOf(state: Buffer | undefined): string {
  return `sha256:${createHash("sha256")
    .update(state ?? "")
    .digest("hex")}`;
}

export class StateFolder {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  pathOf(name: string): string {
    return join(this.#path, fileNameOf(name));
  }

  read(name: string): Promise<Buffer | undefined> {
    return readIfPresent(this.pathOf(name));
  }

  readStaged(name: string): Promise<Buffer | undefined> {
    return readIfPresent(`${this.pathOf(name)}.new`);
  }

  async stage(name: string, state: Buffer): Promise<void> {
    await writeFile(`${this.pathOf(name)}.new`, state, { mode: 0o600, flush: true });
    await this.#sync();
  }

  /** Replaces the state with the staged one. A `previous` state is first made durable as its only copy. */
  async commit(name: string, previous: Buffer | undefined): Promise<void> {
    const path = this.pathOf(name);
    if (previous !== undefined) {
      await writeFile(`${path}.tmp`, previous, { mode: 0o600, flush: true });
      await rename(`${path}.tmp`, `${path}.old`);
      await this.#sync();
    }
    await rename(`${path}.new`, path);
    await this.#sync();
  }

  async #sync(): Promise<void> {
    // Windows cannot sync a directory.
    if (process.platform === "win32") return;
    const folder = await open(this.#path);
    await folder.sync().finally(() => folder.close());
  }
}

async function readIfPresent(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
