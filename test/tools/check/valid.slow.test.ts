import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { check } from "../../support/prop.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { checkers, checkHistory } from "./all.ts";
import { decodeHistory, encodeHistory, formatFindings } from "./format.ts";
import { generateHistory } from "./generate.ts";

describe("generated valid histories", () => {
  it("pass all checkers when they are short", () => {
    for (const seed of testSeeds(scaled(10_000))) {
      const history = generateHistory({ seed, clients: 2 + (seed % 4), operations: 10 + (seed % 40) });

      const findings = checkHistory(history);

      expect(findings.length, `seed ${seed}\n${formatFindings(history, findings)}`).toBe(0);
    }
  });

  it("pass all checkers when they are long", () => {
    for (const seed of testSeeds(scaled(20))) {
      const history = generateHistory({ seed, clients: 8, operations: 1_000 });

      const findings = checkHistory(history);

      expect(findings.length, `seed ${seed}\n${formatFindings(history, findings)}`).toBe(0);
    }
  });

  it("survive an encode and decode round trip", () => {
    check(
      fc.property(fc.nat(), (seed) => {
        const history = generateHistory({ seed, clients: 4, operations: 60 });

        const read = decodeHistory(encodeHistory(history));

        expect(read).toStrictEqual(history);
      }),
    );
  });

  it("are checked against rules that each have a unique name and a single checker", () => {
    const rules = checkers.flatMap((checker) => checker.rules);

    expect(new Set(rules).size).toBe(rules.length);
  });
});
