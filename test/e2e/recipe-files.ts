/** Extracts the files embedded in docs/RECIPES.md, keyed by the name in their `file:` comment. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/root.ts";

export function recipeFiles(): ReadonlyMap<string, string> {
  const page = readFileSync(join(root, "docs/RECIPES.md"), "utf8");
  const blocks = [...page.matchAll(/```(?:sh|js|hcl)\n([\s\S]*?)```/g)].map(([, text = ""]) => text);
  return new Map(
    blocks.map((text) => [/^(?:#|\/\/) file: (\S+)$/m.exec(text)?.[1] ?? "nameless", text] as const),
  );
}
