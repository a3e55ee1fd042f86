/** Checks for documentation defects that no other test covers. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";

const read = (name: string): string => readFileSync(join(root, name), "utf8");
const pages = readdirSync(join(root, "docs")).flatMap((name) =>
  name.endsWith(".md") ? [`docs/${name}`] : [],
);

it.each(["README.md", "CHANGELOG.md", ...pages])(
  "every table in %s has a header row, so none is split by a blank line",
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
