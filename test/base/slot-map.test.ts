import { getHeapStatistics } from "node:v8";
import fc from "fast-check";
import { expect, it } from "vitest";
import { SlotMap } from "../../src/base/slot-map.ts";
import { collect } from "../support/garbage.ts";
import { scaled } from "../support/scale.ts";

it("SlotMap behaves like a Map, including iteration order", () => {
  const step = fc.record({
    key: fc.integer({ min: 0, max: 9 }),
    what: fc.constantFrom("set", "delete", "clear"),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const map = new Map<number, number>();
      const slotMap = new SlotMap<number, number>();
      for (const [i, { key, what }] of steps.entries()) {
        if (what === "set") {
          map.set(key, i);
          slotMap.set(key, i);
        } else if (what === "delete") expect(slotMap.delete(key)).toBe(map.delete(key));
        else if (key === 0) {
          map.clear();
          slotMap.clear();
        }
        expect(slotMap.size).toBe(map.size);
        expect([...slotMap.keys()]).toEqual([...map.keys()]);
        expect([...slotMap.values()]).toEqual([...map.values()]);
        expect(slotMap.has(key)).toBe(map.has(key));
        expect(slotMap.get(key)).toBe(map.get(key));
      }
    }),
    { numRuns: scaled(500, 100) },
  );
});

it("SlotMap lets minor garbage collections reclaim deleted entries", () => {
  const used = (): number => {
    for (let i = 0; i < 2; i++) collect({ type: "minor" });
    return getHeapStatistics().used_heap_size;
  };
  const slotMap = new SlotMap<number, number[]>();
  const before = used();
  // A total of 16 MB is inserted and deleted, but the map never holds more than 64 KB at once.
  for (let i = 0; i < 2_000; i++) {
    slotMap.set(
      i,
      Array.from({ length: 1_000 }, () => i),
    );
    slotMap.delete(i - 8);
    if (i % 20 === 0) collect({ type: "minor" });
  }
  expect(used() - before).toBeLessThan(4_000_000);
  expect(slotMap.size).toBe(8);
});
