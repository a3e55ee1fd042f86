import { describe, expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { checkHistory } from "./all.ts";
import { formatFinding } from "./format.ts";
import { createRandom, generateHistory, type HistoryRecipe } from "./generate.ts";
import { budgetRule, linearizabilityRule } from "./linearizability.ts";
import { type Mutation, mutations } from "./mutate.ts";

/**
 * History sizes at which the checkers must reach a verdict within their work budget. This applies to both
 * valid and invalid histories.
 */
const sizes: readonly Omit<HistoryRecipe, "seed">[] = [
  { clients: 200, operations: scaled(3_000, 600), isOneLock: true },
  { clients: 15, operations: 1_000, isOneLock: true },
  { clients: 200, operations: scaled(3_000, 600) },
];

function mutation(name: string): Mutation {
  const found = mutations.find((one) => one.name === name);
  if (found === undefined) throw new Error(`unknown mutation "${name}"`);
  return found;
}

describe("history checkers on large histories", () => {
  for (const size of sizes) {
    const label = `${size.operations} operations by ${size.clients} clients${size.isOneLock ? " on one lock" : ""}`;

    it(`accept a valid history of ${label} within the work budget`, () => {
      const history = generateHistory({ ...size, seed: 11 });

      const findings = checkHistory(history);

      expect(findings.map(formatFinding)).toStrictEqual([]);
    });

    it(`detect a double grant in ${label} within the work budget`, () => {
      const history = generateHistory({ ...size, seed: 12 });
      const { mutate } = mutation("two conflicting holds on one lock");
      const invalid = mutate(history, createRandom(1));
      if (invalid === undefined) throw new Error("the mutation must be applicable to a large history");

      const rules = checkHistory(invalid).map(({ rule }) => rule);

      expect(rules).toContain(linearizabilityRule);
      expect(rules).not.toContain(budgetRule);
    });
  }
});
