/**
 * Renders the layouts of all records as a Markdown page, and checks changes to that page: rows may be added,
 * but never changed or removed.
 */
import { fileURLToPath } from "node:url";
import { present } from "../../src/base/assert.ts";
import { compareStrings } from "../../src/base/order.ts";
import { type Format, formats } from "./formats.ts";
import { comparePositions, layoutOf, type Row } from "./layout.ts";
import { readSchemas } from "./schema.ts";

const introduction = `# Record layouts

The position of every field in the records that a node stores or sends to a peer. Released builds read these positions, so a row never
changes. A new field goes at the very end of its record, and a new enum value or record kind gets a new code.

\`UPDATE=1 npx vitest run test/compat/layouts.test.ts\` generates this page by probing the encoders. It only adds rows.

- In a msgpack record, a position is an array index: \`5.2\` is index 2 of the array at index 5. In a binary record, it is a byte offset.
- Positions are those of a sample with every optional field set, one item in each list, and one byte in each string.
- \`next item\` is where a list's second item begins. If the items share one flat array, no field can be appended to them.
- Fields of different variants may share a position. The CRC at the end of a binary record is not listed.
`;

export function currentRows(): readonly Row[] {
  const schemas = readSchemas(fileURLToPath(new URL("formats.ts", import.meta.url)), "Records");
  return Object.entries(formats).flatMap(([name, format]) =>
    layoutOf(name, present(schemas.get(name), name), format as Format<unknown>).toSorted((a, b) =>
      compareStrings(a.record, b.record),
    ),
  );
}

export function renderTable(rows: readonly Row[]): string {
  const sections = [...new Set(rows.map(({ record }) => record))].map((record) => {
    const lines = rows
      .filter((row) => row.record === record)
      .sort((a, b) => comparePositions(a.position, b.position) || comparePositions(codeOf(a), codeOf(b)))
      .map(({ position, field, content }) => `| ${position} | \`${field}\` | ${content} |\n`);
    return `## ${record}\n\n| position | field | content |\n|---|---|---|\n${[...new Set(lines)].join("")}`;
  });
  return [introduction, ...sections].join("\n");
}

function codeOf({ content }: Row): string {
  return content.split(" = ")[1] ?? "";
}

/**
 * Returns the rows that are in `before` but not in `after`. Every row includes its position, so inserting,
 * removing or reordering a field or an enum value changes at least one existing row. Appending leaves
 * existing rows unchanged.
 */
export function lostRows(before: string, after: string): readonly string[] {
  const kept = new Set(rowsIn(after));
  return rowsIn(before).filter((row) => !kept.has(row));
}

function rowsIn(page: string): readonly string[] {
  return page.split(/^## /m).flatMap((section) => {
    const [record, ...lines] = section.split("\n");
    return lines.filter((line) => /^\| \d/.test(line)).map((line) => `${record} ${line}`);
  });
}
