/** Tests the in-memory list of log entries. Packing the entries must have no observable effect. */
import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { expect, it } from "vitest";
import { isSamePrefix } from "../../../src/core/raft/chain.ts";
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

it("EntryList behaves like an array when appending, truncating, evicting and dropping a prefix", () => {
  let longest = 0;
  const size = fc.integer({ min: 0, max: 1_500 });
  const step = fc.record({ kind: fc.constantFrom("push", "push", "truncate", "evict", "drop"), size });
  check(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const list = new EntryList();
      const model: Entry[] = [];
      let next = 1;
      let evicted = 0;
      for (const { kind, size } of steps) {
        const count = Math.min(size, model.length);
        if (kind === "push") {
          for (let i = 0; i < size; i++) {
            model.push(entry(next));
            const isStreamed = size % 2 === 0 && evicted === list.length;
            if (isStreamed) evicted++;
            list[isStreamed ? "pushEvicted" : "push"](entry(next++));
          }
        } else if (kind === "drop") {
          model.splice(0, count);
          list.dropFirst(count);
          evicted = Math.max(0, evicted - count);
        } else if (kind === "evict") {
          list.evictFirst(count);
          evicted = Math.max(evicted, count);
        } else {
          model.length -= count;
          next -= count;
          evicted = Math.min(evicted, model.length);
          list.truncate(model.length);
        }
        longest = Math.max(longest, model.length);
        expect(list.length).toBe(model.length);
        expect(list.last?.chain).toBe(model.at(-1)?.chain);
        expect(model.findIndex((one, i) => !isSamePrefix(list.at(i), one))).toBe(-1);
        const isExpected = (one: Entry, i: number) =>
          isDeepStrictEqual(i < evicted ? undefined : one, list.entryAt(i));
        expect(model.findIndex((one, i) => !isExpected(one, i))).toBe(-1);
        expect([list.at(-1), list.at(model.length)]).toStrictEqual([undefined, undefined]);
      }
    }),
  );
  expect(longest).toBeGreaterThan(1_024);
});

it.each([255, 256, 257, 512])("EntryList can be truncated to its %i evicted entries", (count) => {
  const list = new EntryList();
  for (let index = 1; index <= 1_500; index++) list.push(entry(index));
  list.evictFirst(count);

  list.truncate(count);

  expect(list.last?.index).toBe(count);
});
