/** The pages of the manual, for tests that check their content or run their examples. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./root.ts";

/** Paths relative to the repository root. */
export const manualPages: readonly string[] = [
  "README.md",
  "CONTRIBUTING.md",
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .sort()
    .map((name) => `docs/${name}`),
];

/** Concatenates the pages whose path starts with one of the prefixes. Prefixes are relative to docs/. */
export function readManual(...prefixes: readonly string[]): string {
  return manualPages
    .filter((page) => prefixes.some((prefix) => page.startsWith(`docs/${prefix}`)))
    .map((page) => readFileSync(join(root, page), "utf8"))
    .join("\n");
}
