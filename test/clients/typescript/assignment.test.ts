import fc from "fast-check";
import { expect, it } from "vitest";
import { assign, placeKeys } from "../../../src/clients/typescript/assignment.ts";

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

it("assigns every key, balanced to within one, whatever the order of its input", () => {
  const workers = fc.uniqueArray(fc.integer({ min: 1 }), { minLength: 1, maxLength: 12 });
  fc.assert(
    fc.property(workers, fc.uniqueArray(fc.string(), { maxLength: 60, size: "max" }), (ids, keys) => {
      const assignment = assign(new Set(ids), placeKeys(new Set(keys)));

      const loads = ids.map((id) => assignment.filter((worker) => worker === id).length);
      expect(loads.reduce((sum, load) => sum + load)).toBe(keys.length);
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
      expect(assign(new Set(ids.toReversed()), placeKeys(new Set(keys.toReversed())))).toEqual(assignment);
    }),
  );
});

it("moves fewer than three times a new worker's share", () => {
  const keys = placeKeys(new Set(range(1_000).map(String)));

  const [before, after] = [19, 20].map((count) => assign(new Set(range(count)), keys));

  expect(keys.filter((_, i) => before?.[i] !== after?.[i]).length).toBeLessThan(150);
});
