/**
 * Caches token and CA files. Only a file's first read is synchronous. Later ones must not block a thread that renews
 * a lease, because the file may be on a mount that hangs.
 */
import { readFileSync, statSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { decodeUtf8 } from "../../../base/utf8.ts";
import { clearTimeout, setTimeout } from "./timers.ts";

export interface FileContent {
  readonly mtimeMs: number;
  readonly text: string;
}

/** Returns what is wrong with a file's contents, if anything. */
type Validate = (text: string) => string | undefined;

/** The last valid contents of each file. The renewal thread starts with a copy. */
export const credentialFiles = new Map<string, FileContent>();

/** One per file, so that a hung mount cannot fill the thread pool. */
const reloads = new Map<string, Promise<void>>();
const reloadMsMax = 500;

/** Returns the last valid contents. If the file has never been valid, throws an Error that includes the path. */
export function contentOf(file: string, source: string, validate: Validate): string {
  const known = credentialFiles.get(file);
  if (known !== undefined) return known.text;
  let mtimeMs: number;
  let bytes: Buffer;
  try {
    [mtimeMs, bytes] = [statSync(file).mtimeMs, readFileSync(file)];
  } catch (error) {
    const { message } = error as Error;
    throw new Error(`${source} points to ${file}, which cannot be read: ${message}`, { cause: error });
  }
  const text = decodeUtf8(bytes);
  if (text === undefined)
    throw new Error(`${source} points to ${file}, which is not UTF-8 text: save it as UTF-8`);
  const problem = validate(text);
  if (problem !== undefined) throw new Error(`${source} points to ${file}, which ${problem}`);
  credentialFiles.set(file, { mtimeMs, text });
  return text;
}

/** Updates a file that `contentOf` has read. Never rejects, and resolves early if the read is slow. */
export async function reloadFile(file: string, validate: Validate): Promise<void> {
  if (credentialFiles.has(file) && !reloads.has(file)) {
    const reload = new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, reloadMsMax);
      const end = (): void => {
        clearTimeout(timer);
        reloads.delete(file);
        resolve();
      };
      // The file may be missing or empty during a replacement.
      readIfChanged(file, validate).then(end, end);
    });
    reloads.set(file, reload);
  }
  await reloads.get(file);
}

async function readIfChanged(file: string, validate: Validate): Promise<void> {
  const { mtimeMs } = await stat(file);
  if (mtimeMs === credentialFiles.get(file)?.mtimeMs) return;
  const text = decodeUtf8(await readFile(file));
  if (text !== undefined && validate(text) === undefined) credentialFiles.set(file, { mtimeMs, text });
}
