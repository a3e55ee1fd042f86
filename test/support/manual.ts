/** The pages of the manual, for tests that check their content or run their examples. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { compileFunction } from "node:vm";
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

/** Returns the code blocks in these languages. */
export function blocksIn(text: string, ...languages: readonly string[]): readonly string[] {
  const blocks = [...text.matchAll(/^```(\w*)\n([^]*?)^```/gm)];
  return blocks.filter(([, language = ""]) => languages.includes(language)).map(([, , code = ""]) => code);
}

/** Returns the inline code. */
export function spansIn(text: string): readonly string[] {
  const spans = text.replace(/^```[^]*?^```/gm, "").matchAll(/`([^`]+)`/g);
  return Array.from(spans, ([, code = ""]) => code.replace(/\n */g, " "));
}

/** Returns the inline code of each cell, for each table row in a section of the migration guide. */
export function migrationRows(heading: string): readonly (readonly (readonly string[])[])[] {
  const section = readManual("guides/migrating.md")
    .split(/^#+ /m)
    .find((text) => text.startsWith(heading));
  const rows = section?.match(/^\| .*/gm)?.slice(1) ?? [];
  if (rows.length === 0) throw new Error(`migrating.md has no table under "${heading}"`);
  return rows.map((row) => row.split("|").slice(1, -1).map(spansIn));
}

/** Evaluates an expression of the manual, with `work()` in place of an ellipsis. */
export async function evaluate(code: string, variables: Readonly<Record<string, unknown>>): Promise<unknown> {
  const body = `return ${code.replace("=> …", "=> work()").replace("…", "work")}`;
  return compileFunction(body, Object.keys(variables))(...Object.values(variables));
}

/** Returns the arguments that a shell passes to the CLI for a command line from the manual or from a message. */
export function argumentsOf(line: string): readonly string[] {
  const script = `holdfast() { printf '%s\\0' "$@"; }\n${line}`;
  return execFileSync("sh", ["-c", script], { encoding: "utf8" }).split("\0").slice(0, -1);
}
