/** Tests `outcomeOf` on every combination of facts. */
import { expect, it } from "vitest";
import { type AttemptFacts, outcomeOf } from "../../../src/cli/run/outcome.ts";

const values: { readonly [Fact in keyof AttemptFacts]: readonly AttemptFacts[Fact][] } = {
  commandCode: [0, 3],
  cause: [undefined, "max-hold", "revoked", "lost"],
  stopSignal: [undefined, "SIGTERM"],
  kind: ["command", "once", "term"],
  isUnrecorded: [false, true],
  wasUnprotected: [false, true],
};

/** The first row that matches decides. */
const table: readonly (readonly [Partial<AttemptFacts>, string])[] = [
  [{ wasUnprotected: true }, "lost 90"],
  [{ cause: "lost" }, "lost 90"],
  [{ cause: "revoked" }, "terminated revoked 90"],
  [{ cause: "max-hold" }, "terminated max-hold 91"],
  [{ stopSignal: "SIGTERM", commandCode: 3 }, "terminated signal 3"],
  [{ stopSignal: "SIGTERM", kind: "once" }, "terminated signal 143"],
  [{ stopSignal: "SIGTERM", kind: "command" }, "terminated signal 0"],
  [{ commandCode: 3 }, "failed 3"],
  [{ isUnrecorded: true }, "failed 69"],
  [{}, "succeeded 0"],
];

it("gives every attempt one outcome and one exit code", () => {
  const combinations = Object.entries(values).reduce<object[]>(
    (partial, [fact, options]) =>
      partial.flatMap((facts) => options.map((value) => ({ ...facts, [fact]: value }))),
    [{}],
  ) as AttemptFacts[];
  const usedRows = new Set<unknown>();

  for (const facts of combinations) {
    const row = table.find(([when]) =>
      Object.entries(when).every(([fact, value]) => facts[fact as keyof AttemptFacts] === value),
    );
    usedRows.add(row);
    const { outcome, cause, exitCode } = outcomeOf(facts);
    const actual = [outcome, cause, exitCode].filter((part) => part !== undefined).join(" ");
    expect(actual, JSON.stringify(facts)).toBe(row?.[1]);
  }

  expect([combinations.length, usedRows.size]).toEqual([192, table.length]);
});
