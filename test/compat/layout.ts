/**
 * Discovers a record's layout by probing its encoder. Each probe changes one field of a sample. The field's
 * position is where the output first differs. Probing relies only on the encoded bytes, not on the encoder's
 * structure.
 */
import { isDeepStrictEqual } from "node:util";
import { unpack } from "msgpackr/unpack";
import type { Format } from "./formats.ts";
import { otherNumber, samplesOf, type Variation, variationsOf } from "./samples.ts";
import type { Schema } from "./schema.ts";

export interface Row {
  readonly record: string;
  /** A byte offset, or the indexes into nested msgpack arrays, joined by dots. */
  readonly position: string;
  readonly field: string;
  /** A type, or the code of an enum value. */
  readonly content: string;
}

/** A msgpack record's scalars or a binary record's bytes, keyed by position. */
type Cells = ReadonlyMap<string, unknown>;

/** Returns the layout of a record as rows, which may contain duplicates. */
export function layoutOf<T>(name: string, schema: Schema, format: Format<T>): readonly Row[] {
  return samplesOf(schema).flatMap((sample) => {
    const kinds = [(sample as { readonly kind?: string }).kind, format.subkind?.(sample as T)];
    const record = [name, ...kinds.filter((kind) => kind !== undefined)].join(": ");
    return probe(schema, sample as T, format).map((row) => ({ record, ...row }));
  });
}

function probe<T>(schema: Schema, sample: T, format: Format<T>): readonly Omit<Row, "record">[] {
  const isBinary = format.encoding === "binary";
  const cells = cellsOf(format, sample);
  const constants = new Map(cells);
  const rows: Omit<Row, "record">[] = [];
  for (const variation of variationsOf(schema, sample, "")) {
    if (variation.kind === "length" && !isBinary) continue;
    const changed = cellsOf(format, variation.value as T);
    const positions = [...new Set([...cells.keys(), ...changed.keys()])]
      .filter((each) => !isDeepStrictEqual(cells.get(each), changed.get(each)))
      .sort(comparePositions);
    const [position] = positions;
    // The encoder does not write this field.
    if (position === undefined) continue;
    // Other kinds of variation may also shift the following fields, so only the first changed position
    // counts.
    for (const each of variation.kind === "value" ? positions : [position]) constants.delete(each);
    const cell = cells.get(position);
    const found = isBinary ? locateBinary(changed, Number(position)) : { position, type: msgpackType(cell) };
    rows.push({ position: found.position, ...describe(variation, cell, found.type) });
  }
  for (const [position, value] of constants)
    if (!isBinary || value !== 0)
      rows.push({ position, field: "(constant)", content: JSON.stringify(value) });
  return rows;
}

function describe(variation: Variation, cell: unknown, type: string): Pick<Row, "field" | "content"> {
  const { path } = variation;
  switch (variation.kind) {
    case "value":
      return { field: path, content: type };
    case "length":
      return { field: path, content: "low byte of a length" };
    case "item":
      return { field: path, content: "next item" };
    case "word":
      return variation.word === cell || cell instanceof Uint8Array
        ? { field: path, content: type }
        : { field: path, content: `${variation.word} = ${cell}` };
  }
}

function cellsOf<T>({ encoding, encode }: Format<T>, value: T): Cells {
  const bytes = encode(value);
  const cells = new Map<string, unknown>();
  const add = (cell: unknown, position: readonly number[]): void => {
    if (Array.isArray(cell)) for (const [i, item] of cell.entries()) add(item, [...position, i]);
    else cells.set(position.join("."), cell);
  };
  add(encoding === "binary" ? [...bytes] : unpack(Buffer.from(bytes)), []);
  return cells;
}

function msgpackType(cell: unknown): string {
  return cell instanceof Uint8Array ? "bytes" : typeof cell;
}

/**
 * Detects how `otherNumber` is encoded, starting from the first byte that changed. If no numeric encoding
 * matches, the field is a string or raw bytes.
 */
function locateBinary(cells: Cells, first: number): { readonly position: string; readonly type: string } {
  const at = (offset: number): Buffer =>
    Buffer.from(Array.from({ length: 8 }, (_, i) => Number(cells.get(String(offset + i)) ?? 0)));
  const position = String(first);
  if (at(first).readDoubleLE() === otherNumber) return { position, type: "f64, little-endian" };
  if (at(first).readDoubleBE() === otherNumber) return { position, type: "f64, big-endian" };
  if (at(first).readUInt32BE() === otherNumber % 2 ** 32) return { position, type: "u32, big-endian" };
  // The high byte of a safe integer is always 0.
  if (at(first - 1).readBigUInt64BE() === BigInt(otherNumber))
    return { position: String(first - 1), type: "u64, big-endian" };
  return { position, type: "bytes" };
}

export function comparePositions(a: string, b: string): number {
  return collator.compare(a, b);
}

const collator = new Intl.Collator("en", { numeric: true });
