/**
 * `.ci/run` fails on a skip that is not listed. A machine with all privileges and the git history skips none of these
 * tests, so this checks their entries without running them.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { globSync } from "tinyglobby";
import { expect, it } from "vitest";
import { root } from "../support/root.ts";
import { suites } from "../support/suites.ts";

const read = (path: string) => readFileSync(join(root, path), "utf8");
const allowed = [".ci/allowed-skips", ".ci/allowed-skips-unless-strict"]
  .flatMap((path) => read(path).split("\n"))
  .filter((line) => !/^(#|$)/.test(line))
  .map((line) => new RegExp(line));

const stages = { quick: "test", slow: "slow", alone: "slow", clients: "clients", full: "platforms" };
const reason =
  /"(it needs (?:a \w+ namespace|to create cgroups|the git history)|[\w ]+ not in the git history)"/g;
const condition = /canSetQuotas|canCreateHosts|canBoot|hasCommit|hasReleasedChart|unshare|asNobody/;
const conditionalTest = /\.skipIf\((.*?)\)\(\s*"([^"]+)"/g;

/** Returns the lines that each skip may print, depending on how its test is nested. */
function skipsOf(stage: string, path: string): string[][] {
  const [text, prefix] = [read(path), `${stage}: ${path}`];
  return [
    ...[...text.matchAll(reason)].map(([, why]) => [`${prefix} > a test (${why})`]),
    ...[...text.matchAll(conditionalTest)]
      .filter(([, when = ""]) => condition.test(when))
      .map(([, , title]) => [`${prefix} > ${title} > a test`, `${prefix} > a suite > ${title}`]),
  ];
}

it("every skip for lack of privileges or of the git history is listed", () => {
  const skips = Object.entries(stages).flatMap(([suite, stage]) => {
    const { include, exclude } = suites[suite as keyof typeof stages];
    return globSync(include, { cwd: root, ignore: exclude }).flatMap((path) => skipsOf(stage, path));
  });

  expect(skips.length).toBeGreaterThan(10);
  expect(skips.filter((lines) => !lines.some((line) => allowed.some((each) => each.test(line))))).toEqual([]);
});
