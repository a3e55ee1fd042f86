/** The layouts of stored records and peer messages are append-only. They are checked in as `layouts.md`. */
import { readFileSync, writeFileSync } from "node:fs";
import { pack } from "msgpackr/pack";
import { describe, expect, it } from "vitest";
import { layoutOf } from "./layout.ts";
import { currentRows, lostRows, renderTable } from "./layout-table.ts";
import type { Schema } from "./schema.ts";

it("every record field is still at its checked-in position", () => {
  const file = new URL("layouts.md", import.meta.url);
  const current = renderTable(currentRows());

  const lost = lostRows(readFileSync(file, "utf8"), current);

  // Check this before updating the page, so that regenerating it cannot hide an incompatible change.
  expect(lost, "Released builds read these rows. Add fields only at the very end of a record").toEqual([]);
  if (process.env["UPDATE"] === "1") writeFileSync(file, current);
  expect(readFileSync(file, "utf8"), "Run this test with UPDATE=1 to add the new rows").toBe(current);
});

describe("the record layout compatibility check", () => {
  const number: Schema = [{ kind: "number" }];
  const mode: Schema = ["on", "off"].map((value) => ({ kind: "literal", value }));
  const item: Schema = [{ kind: "object", tag: undefined, fields: [["x", number]] }];
  const fields = { a: number, b: number, added: number, mode, items: [{ kind: "list", item }] } as const;
  const schema: Schema = [{ kind: "object", tag: undefined, fields: Object.entries(fields) }];

  interface Sample {
    readonly a: number;
    readonly b: number;
    readonly added: number;
    readonly mode: string;
    readonly items: readonly { readonly x: number }[];
  }
  type Encoder = (sample: Sample) => unknown;

  const tableOf = (encode: Encoder): string =>
    renderTable(layoutOf<Sample>("test", schema, { encoding: "msgpack", encode: (s) => pack(encode(s)) }));
  const code = (s: Sample, words = ["on", "off"]): number => words.indexOf(s.mode);
  const xs = (s: Sample): readonly number[] => s.items.map(({ x }) => x);
  const before = tableOf((s) => [[s.a, s.b], code(s), xs(s)]);

  it.each<[string, Encoder]>([
    ["a field appended to a record", (s) => [[s.a, s.b], code(s), xs(s), s.added]],
    ["a field appended to a nested record", (s) => [[s.a, s.b, s.added], code(s), xs(s)]],
  ])("accepts %s", (_, encode) => {
    expect(tableOf(encode)).toContain("`added`");
    expect(lostRows(before, tableOf(encode))).toEqual([]);
  });

  it.each<[string, Encoder]>([
    ["a field inserted in the middle of a record", (s) => [[s.a, s.b], s.added, code(s), xs(s)]],
    ["a field inserted in the middle of a nested record", (s) => [[s.a, s.added, s.b], code(s), xs(s)]],
    ["a field added to each item of a flat list", (s) => [[s.a, s.b], code(s), xs(s).flatMap((x) => [x, 0])]],
    ["swapped fields", (s) => [[s.b, s.a], code(s), xs(s)]],
    ["a removed last field", (s) => [[s.a, s.b], code(s)]],
    ["a changed field type", (s) => [[s.a, String(s.b)], code(s), xs(s)]],
    ["an enum value inserted in the middle", (s) => [[s.a, s.b], code(s, ["on", "new", "off"]), xs(s)]],
  ])("rejects %s", (_, encode) => {
    expect(lostRows(before, tableOf(encode))).not.toEqual([]);
  });
});
