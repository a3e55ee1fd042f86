/** `npm version` must set the version everywhere. */
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { globSync } from "tinyglobby";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it("all packages and file names have the package's version, and follow a change", () => {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  const files = globSync(["README.md", "docs/**/*.{md,java,yaml}", "src/clients/**/{pom.xml,_version.py}"], {
    cwd: root,
  });
  for (const file of files) cpSync(join(root, file), join(temporary.path, file));
  const setVersion = (version: string): string => {
    writeFileSync(join(temporary.path, "package.json"), JSON.stringify({ version }));
    return execFileSync(process.execPath, [join(root, ".ci/set-version.mjs")], {
      cwd: temporary.path,
      encoding: "utf8",
    });
  };
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

  expect(setVersion(version)).toBe("");
  setVersion("99.0.0");

  // Prose may name a release, but it puts a space before the number.
  const outdated = new RegExp(`(\\S|version: )${version.replaceAll(".", "\\.")}\\b`);
  expect(files.filter((file) => outdated.test(readFileSync(join(temporary.path, file), "utf8")))).toEqual([]);
});
