/**
 * Checks that the mutant list matches the current sources. Checking that each mutant is killed takes minutes,
 * and is left to `npm run mutants`.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { applyMutant, type Kills, mutants, seedsMax } from "./mutants.ts";

const root = new URL("../../../", import.meta.url);
const readSource = (path: string): string => readFileSync(fileURLToPath(new URL(path, root)), "utf8");
const kills = JSON.parse(readSource("test/tools/sim/mutants.json")) as Kills;

it("there are at least 30 mutants, each with a unique name", () => {
  expect(mutants.length).toBeGreaterThanOrEqual(30);
  expect(new Set(mutants.map(({ name }) => name)).size).toBe(mutants.length);
});

for (const mutant of mutants) {
  it(`the mutant's patch applies to the current sources: ${mutant.name}`, () => {
    applyMutant(mutant, readSource, (file, text) => expect(text).not.toBe(readSource(file)));
  });
}

it("mutants.json records a killing seed for every mutant, and has no other entries", () => {
  expect(Object.keys(kills).sort()).toEqual(mutants.map(({ name }) => name).sort());
  for (const { name } of mutants) expect(kills[name]?.seed, name).toBeLessThanOrEqual(seedsMax);
});
