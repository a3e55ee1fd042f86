/** A break is accepted only together with its upgrade step. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../support/root.ts";
import { breaks, lastRelease, listedBreaks } from "./breaks.ts";

/** Returns the list items under "To upgrade" in the changelog's first section, unless that is a recorded release. */
function upgradeSteps(changelog: string): readonly string[] {
  const [, newest = ""] = changelog.split(/^## /m);
  if (/^.*, commit \w+\n/.test(newest)) return [];
  const section = newest.split(/^### /m).find((text) => text.startsWith("To upgrade\n")) ?? "";
  return section
    .split(/^- /m)
    .slice(1)
    .map((item) => item.replace(/\s+/g, " ").trim());
}

test("each listed break has exactly one line under To upgrade", () => {
  const steps = upgradeSteps(readFileSync(join(root, "CHANGELOG.md"), "utf8"));

  const unexplained = breaks.filter(({ step }) => steps.filter((line) => line.includes(step)).length !== 1);

  expect(unexplained).toEqual([]);
});

test("only the upgrade steps of the unreleased version count", () => {
  const sections =
    "\n\n### Fixes\n\n- A fix.\n\n### To upgrade\n\n- Pass\n  it.\n- Set it.\n\n### Added\n\n- More.\n";
  const released = `## 0.8.0 of 2027-01-08, commit 21556bc9${sections}`;

  expect(upgradeSteps(`# Changelog\n\n## Unreleased${sections}${released}`)).toEqual(["Pass it.", "Set it."]);
  expect(upgradeSteps(`# Changelog\n\n${released}`)).toEqual([]);
});

test("the type checker skips only the released examples that are listed", () => {
  const { exclude } = JSON.parse(readFileSync(join(root, "tsconfig.json"), "utf8")) as { exclude: string[] };

  const skipped = exclude.filter((path) => path.startsWith(`test/compat/released/${lastRelease}/`));

  expect(skipped.map((path) => basename(path)).sort()).toEqual(listedBreaks("programs"));
});
