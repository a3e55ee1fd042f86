/** Reads the commands of the manual's pages for hosts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { root } from "../support/root.ts";

const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

export const archiveName = `holdfast-${version}-linux-${process.arch}`;

/** Returns the shell blocks of the page's sections whose headings start as given. */
export function blocksOf(page: string, ...headings: readonly string[]): readonly string[] {
  const sections = readFileSync(join(root, "docs/operations", page), "utf8").split(/^(?=## )/m);
  const text = sections.filter((section) => headings.some((heading) => section.startsWith(heading))).join("");
  const blocks = [...text.matchAll(/^```sh\n([^]*?)^```/gm)].map(([, block = ""]) => block);
  expect(blocks).not.toEqual([]);
  return blocks.map((block) => block.replaceAll("linux-x64", `linux-${process.arch}`));
}
