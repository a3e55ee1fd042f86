import { describe, expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { checkers, checkHistory } from "./all.ts";
import { createRandom, generateHistory } from "./generate.ts";
import type { History, Operation } from "./history.ts";
import { type Mutation, mutations } from "./mutate.ts";

/** The number of histories to test per mutation. */
const wanted = scaled(50);

/** Yields `wanted` mutated histories, each derived from a different valid one. */
function* mutated({ mutate }: Mutation): Generator<{ readonly seed: number; readonly history: History }> {
  let count = 0;
  for (let seed = 1; count < wanted && seed < 3_000; seed++) {
    const valid = generateHistory({
      seed: seed + 50_000,
      clients: 2 + (seed % 3),
      operations: 30 + (seed % 40),
    });
    const history = mutate(valid, createRandom(seed));
    if (history === undefined) continue;
    count++;
    yield { seed, history };
  }
}

/** Gives some operations the response of another operation of the same kind. */
function withSwappedResponses(history: History, random: () => number): History {
  const operations = history.operations.map((operation) => {
    const others = history.operations.filter(({ kind }) => kind === operation.kind);
    const other = others[Math.floor(random() * others.length)];
    return random() < 0.8 || other === undefined
      ? operation
      : ({ ...operation, response: other.response } as Operation);
  });
  return { ...history, operations };
}

describe("history checkers on mutated histories", () => {
  for (const mutation of mutations) {
    const { name, rules, soleDetector } = mutation;

    it(`report the mutation "${name}" as a violation of ${rules.join(" or ")}`, () => {
      const seenBy = new Set<string>();
      let count = 0;
      for (const { seed, history } of mutated(mutation)) {
        count++;

        const findings = checkers.map((checker) => ({
          checker: checker.name,
          found: checker.check(history),
        }));

        const found = findings.flatMap((one) => one.found.map(({ rule }) => rule));
        expect(
          rules.some((rule) => found.includes(rule)),
          `seed ${seed}: found ${found.join(", ") || "nothing"}`,
        ).toBe(true);
        seenBy.add(findings.flatMap((one) => (one.found.length > 0 ? [one.checker] : [])).join(" and "));
      }
      expect(count).toBe(wanted);
      if (soleDetector !== undefined) expect([...seenBy]).toContain(soleDetector);
    });
  }

  it("check histories with shuffled responses deterministically and without throwing", () => {
    for (let seed = 1; seed <= scaled(200); seed++) {
      const history = withSwappedResponses(
        generateHistory({ seed, clients: 4, operations: 60 }),
        createRandom(seed),
      );

      const findings = checkHistory(history);

      expect(checkHistory({ ...history })).toStrictEqual(findings);
      expect(findings.every(({ rule }) => checkers.some(({ rules }) => rules.includes(rule)))).toBe(true);
    }
  });

  it("are all necessary: each is the sole detector of at least one mutation", () => {
    expect(mutations.length * wanted).toBeGreaterThan(scaled(1_000));
    const soleDetectors = new Set(
      mutations.flatMap(({ soleDetector }) => (soleDetector === undefined ? [] : [soleDetector])),
    );
    expect(checkers.map((checker) => checker.name).filter((name) => !soleDetectors.has(name))).toStrictEqual(
      [],
    );
  });
});
