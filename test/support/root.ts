/** Locates the repository root, even from a test that was compiled to another directory. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = findRoot(fileURLToPath(import.meta.url));

/** The CLI executable, which runs the built code. */
export const program = join(root, "bin/holdfast.js");

function findRoot(path: string): string {
  const parent = dirname(path);
  if (parent === path) throw new Error("bin/holdfast.js was not found in any parent directory");
  return existsSync(join(parent, "bin/holdfast.js")) ? parent : findRoot(parent);
}
