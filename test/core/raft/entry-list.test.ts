/** Tests the in-memory list of log entries. Packing the entries must have no observable effect. */
import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { expect, it } from "vitest";
import { EntryList } from "../../../src/core/raft/entry-list.ts";
import type { Entry, EntryKind } from "../../../src/core/raft/types.ts";
import { check } from "../../support/prop.ts";

const kinds: readonly EntryKind[] = ["noop", "command", "configuration"];

function entry(index: number): Entry {
  return {
    index,
    term: 1 + (index >>> 9),
    time: index % 3 === 0 ? index : 2 ** 40 + index,
    chain: 2 ** 52 + index,
    kind: kinds[index % 3] as EntryKind,
    data: new Uint8Array(index % 7).fill(index),
  };
}

it("EntryList behaves like an array when appending, truncating and dropping a prefix", () => {
  let longest = 0;
  const size = fc.integer({ min: 0, max: 1_500 });
  const step = fc.record({ kind: fc.constantFrom("push", "push", "truncate", "drop"), size });
  check(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const list = new EntryList();
      const model: Entry[] = [];
      let next = 1;
      for (const { kind, size } of steps) {
        const count = Math.min(size, model.length);
        if (kind === "push") {
          for (let i = 0; i < size; i++) {
            model.push(entry(next));
            list.push(entry(next++));
          }
        } else if (kind === "drop") {
          model.splice(0, count);
          list.dropFirst(count);
        } else {
          model.length -= count;
          list.truncate(model.length);
        }
        longest = Math.max(longest, model.length);
        expect(list.length).toBe(model.length);
        expect(list.last).toStrictEqual(model.at(-1));
        expect(model.findIndex((one, index) => !isDeepStrictEqual(one, list.at(index)))).toBe(-1);
        expect([list.at(-1), list.at(model.length)]).toStrictEqual([undefined, undefined]);
      }
    }),
  );
  expect(longest).toBeGreaterThan(1_024);
});
