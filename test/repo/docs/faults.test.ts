/**
 * Checks that test/FAULTS.md has a row for every fault that requires a test. The files listed there must
 * exist. Also checks that the simulator's recorder documents all its rules.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";

const text = readFileSync(join(root, "test/FAULTS.md"), "utf8");

/**
 * For each row of the table under `heading`, returns the row's first cell and the files listed in its last
 * cell.
 */
function rowsOf(heading: string): readonly (readonly [string, readonly string[]])[] {
  const section = text.split(`## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
  return section
    .split("\n")
    .filter((line) => line.startsWith("| ") && !line.startsWith("|---"))
    .slice(1)
    .map((line) => {
      const cells = line.split("|").map((cell) => cell.trim());
      return [cells[1] ?? "", [...(cells.at(-2) ?? "").matchAll(/`([^`]+)`/g)].map(([, name = ""]) => name)];
    });
}

const mustHave = [
  ..."E1 E2 E3 E4 E5 E6 E9 E10 E11 E12 E13 E14 E15 E16".split(" "),
  ..."L1 L2 L3 L4 L6 L7 L8 L10 L11 L12 L13".split(" "),
  ..."S1 S2 S3 S4 S5 S6 S7 S8 S9 S10 S11 S12".split(" "),
  ..."M1 M2 M3 M4 M5 M6 M7 M8 M9 M10 M11 M12".split(" "),
  ..."R1 R2 R3 R5 R7 D2 D3 D6 P1 P2 P3 P5 T1 T2 T3 T4".split(" "),
];

it("test/FAULTS.md has one row for each required fault code, in order", () => {
  expect(rowsOf("Fault codes").map(([code]) => code)).toEqual(mustHave);
});

it("test/FAULTS.md has a row for every well-known recipe", () => {
  expect(rowsOf("Well-known recipes").length).toBe(13);
});

it("every row of test/FAULTS.md lists test files that exist", () => {
  const rows = [...rowsOf("Fault codes"), ...rowsOf("Well-known recipes")];

  expect(rows.filter(([, files]) => files.length === 0)).toEqual([]);
  expect(rows.flatMap(([, files]) => files).filter((file) => !existsSync(join(root, file)))).toEqual([]);
});

it("recorder.ts documents every rule that the simulator can report as violated", () => {
  const sources = readdirSync(join(root, "test/tools/sim"))
    .filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(join(root, "test/tools/sim", name), "utf8"));
  const violated = [...sources.join("\n").matchAll(/new Violation\(\s*"([^"]+)"/g)].map(
    ([, rule = ""]) => rule,
  );
  const [explained = ""] =
    /\/\*\*\n \* A guarantee was violated\.[^]*?\*\//.exec(
      readFileSync(join(root, "test/tools/sim/recorder.ts"), "utf8"),
    ) ?? [];

  expect(violated.length).toBeGreaterThan(20);
  expect(violated.filter((rule) => !explained.includes(`\`${rule}\``))).toEqual([]);
});
