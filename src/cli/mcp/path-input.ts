/**
 * Parses paths as models tend to write them: quoted, as a URL, or with a line number. Unambiguous input is
 * accepted. Anything else is rejected with a suggested correction, because a lock on a misread path would
 * protect nothing.
 */
import { isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { namesIn } from "./optional-files.ts";

/** Thrown for an invalid path or name. The message explains what to pass instead. */
export class NameError extends Error {
  override readonly name = "NameError";
}

/** Strips surrounding quotes and whitespace. */
export function stripQuotes(given: string): string {
  return given
    .trim()
    .replace(/^(["'`])((?:(?!\1).)*)\1$/, "$2")
    .trim();
}

/**
 * Returns the path that the model intended. If `given` is the path of an existing file, it is returned
 * unchanged.
 */
export function parsePathInput(given: string, exists: (path: string) => boolean): string {
  if (exists(given)) return given;
  const path = /^file:/i.test(stripQuotes(given)) ? pathOfUrl(stripQuotes(given)) : stripQuotes(given);
  if (exists(path)) return path;
  if (/^[a-z][a-z0-9+.-]*:[\\/]/i.test(path) && !isAbsolute(path))
    throw new NameError(
      `${given} is not a local path. Pass a path relative to the repository root, such as src/api/routes.ts.`,
    );
  const pieces = path.replace(/^\[(.*)\]$/, "$1").split(/[\s,;"'`]+/);
  const named = pieces.filter(Boolean);
  if (named.length > 1 && named.every((piece) => /\.\w+$/.test(piece) || exists(piece)))
    throw new NameError(
      `${given} refers to several files. Lock each in a separate call, or lock their directory.`,
    );
  const [line] = /(?::\d+(?:[:-]\d+)*|#L\d.*)$/.exec(path) ?? [];
  if (line !== undefined)
    throw new NameError(`A lock covers the whole file. Pass ${path.slice(0, -line.length)} without ${line}.`);
  const [first = ""] = path.split("/");
  if (first.startsWith("@") && !exists(first))
    throw new NameError(
      `Pass ${path.slice(1)} without the @, or ./${path} for a new file with exactly that name.`,
    );
  return path;
}

function pathOfUrl(url: string): string {
  try {
    return fileURLToPath(url);
  } catch {
    throw new NameError(`${url} is not a local file. Pass a path, such as src/api/routes.ts.`);
  }
}

/**
 * Returns the segments of a path under `root`, using their on-disk letter case. Needed on case-insensitive
 * file systems.
 */
export function asStored(root: string, parts: readonly string[]): readonly string[] {
  let folder = root;
  return parts.map((part) => {
    const names = namesIn(folder);
    const stored = names.includes(part) ? part : names.find((name) => folded(name) === folded(part));
    folder = join(folder, stored ?? part);
    return stored ?? part;
  });
}

function folded(name: string): string {
  return name.normalize("NFC").toLowerCase();
}
