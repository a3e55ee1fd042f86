/**
 * Shell examples must be safe to paste. Interactive zsh, the default shell on macOS, does not treat `#` as
 * the start of a comment.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { manualPages } from "../../support/manual.ts";
import { root } from "../../support/root.ts";

it.each(manualPages)("shell examples in %s have no trailing comments, and no quotes in comments", (page) => {
  const text = readFileSync(join(root, page), "utf8");
  const blocks = [...text.matchAll(/^```sh\n([\s\S]*?)^```/gm)].map(([, block = ""]) => block);
  const lines = blocks.filter((block) => !block.startsWith("# file:")).flatMap((block) => block.split("\n"));

  expect(lines.filter((line) => /\S\s+# /.test(line))).toEqual([]);
  expect(lines.filter((line) => /^#.*['"`]/.test(line))).toEqual([]);
  // A full-line comment is harmless, but zsh prints an error for it. Most users paste from the README, so
  // avoid even full-line comments there.
  if (page === "README.md") expect(lines.filter((line) => line.startsWith("#"))).toEqual([]);
});
