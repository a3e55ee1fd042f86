/** Stores a file that is the same in several releases once. The other releases link to it. */
import { lstatSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";

/** Tests copy and open `data`, and `types` and `exports.ts` are deleted with the next release. */
const unshared = ["data", "types", "exports.ts"];

/** Replaces each file in a release's folder that another release has too with a symbolic link to that one. */
export function linkDuplicates(folder: string): void {
  const others = readdirSync(dirname(folder), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(dirname(folder), name))
    .filter((other) => other !== folder);
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const path = join(folder, name);
    if (unshared.includes(name.split(sep)[0] ?? "") || !isRegularFile(path)) continue;
    const content = readFileSync(path);
    const original = others
      .map((other) => join(other, name))
      .find((other) => isRegularFile(other) && readFileSync(other).equals(content));
    if (original === undefined) continue;
    rmSync(path);
    symlinkSync(relative(dirname(path), original), path);
  }
}

function isRegularFile(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isFile() === true;
}
