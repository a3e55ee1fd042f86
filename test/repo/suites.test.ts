/** Checks that no test file is left out of the suites that CI runs, and that none is in two of them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { globSync } from "tinyglobby";
import { expect, it } from "vitest";
import { root } from "../support/root.ts";
import { suites } from "../support/suites.ts";

/** A test file has a test's name, or declares a test at its top level. */
function isTestFile(path: string): boolean {
  if (/\.(test|spec)\.\w+$/.test(path)) return true;
  const text = readFileSync(join(root, path), "utf8");
  return text.includes('from "vitest"') && /^(describe|it|test)[.(]/m.test(text);
}

it("every test file is in exactly one suite", () => {
  const files = globSync("{bin,src,test}/**/*.{ts,mts,cts,js,mjs,cjs}", { cwd: root }).filter(isTestFile);
  const assigned = Object.values(suites).flatMap(({ include, exclude }) =>
    globSync(include, { cwd: root, ignore: exclude }),
  );

  expect(files).toContain("test/repo/suites.test.ts");
  expect(assigned.sort(), "see Tests in CONTRIBUTING.md").toEqual(files.sort());
});
