/** Checks for documentation defects that no other test covers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { manualPages } from "../../support/manual.ts";
import { root } from "../../support/root.ts";

const read = (name: string): string => readFileSync(join(root, name), "utf8");

it.each(["CHANGELOG.md", ...manualPages])(
  "every table in %s has a header row (no table is split by a blank line)",
  (page) => {
    const text = read(page).replace(/^```[^]*?^```/gm, "");
    const tables = text.split("\n\n").filter((block) => block.startsWith("|"));

    expect(tables.filter((table) => !/^\|.*\n\|[-:| ]+\|(\n|$)/.test(table))).toEqual([]);
  },
);

it("the changelog has a section for the current package version", () => {
  const { version } = JSON.parse(read("package.json")) as { readonly version: string };
  expect(read("CHANGELOG.md")).toContain(`\n## ${version}`);
});

it("no page has a file name that coding agents treat as an instruction file", () => {
  expect(manualPages.filter((page) => /(^|\/)(agents|claude)\.md$/i.test(page))).toEqual([]);
});
