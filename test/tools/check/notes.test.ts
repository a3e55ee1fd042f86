import { expect, it } from "vitest";
import type { History, NoteRecord } from "./history.ts";
import { checkNotes } from "./notes.ts";

const none = { operations: [], leaseIntervals: [], uses: [], abandoned: [], unattended: [], healthy: [] };
const found = (...records: readonly (readonly [fence: number, how: NoteRecord["how"], text: string])[]) => {
  const notes = records.map(([fence, how, text]): NoteRecord => ({ name: "a", fence, how, text }));
  const history: History = { ...none, notes, capacities: new Map(), drift: 0, lockDelayMs: 0 };
  return checkNotes(history).length;
};

it("the note checker requires each grant to return the last written note, in any record order", () => {
  expect(found([2, "seen", "x"], [1, "seen", ""], [1, "written", "x"])).toBe(0);
  expect(found([1, "written", "x"], [2, "seen", ""])).toBe(1);
  expect(found([1, "written", "x"], [1, "written", "y"], [2, "seen", "x"])).toBe(1);
});

it("the note checker allows either outcome of an unconfirmed write until a grant reveals the actual outcome", () => {
  for (const text of ["", "x"]) expect(found([1, "tried", "x"], [2, "seen", text])).toBe(0);
  expect(found([1, "tried", "x"], [2, "seen", ""], [3, "seen", "x"])).toBe(1);
});
