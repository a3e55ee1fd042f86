/**
 * Shapes: declarative codecs for records. Each field is declared once, with its type and bound, and that
 * declaration drives both encoding and decoding. A record is encoded as a row of unnamed msgpack values, in
 * declaration order.
 */
import { Packr } from "msgpackr/pack";
import { assert } from "../../base/assert.ts";
import { DecodeError } from "./entry.ts";
import { allOf, type Fields } from "./fields.ts";

/** The msgpack value types that Holdfast's formats use. */
type PackedValue = null | boolean | number | string | Uint8Array | readonly PackedValue[];

const packr = new Packr({ useRecords: false });

/** A row of values to encode. `undefined` marks an unset field, which is omitted if no later field is set. */
export type Row = (PackedValue | undefined)[];

export interface Shape<T> {
  readonly write: (value: T, row: Row) => void;
  /** Reads a value or throws DecodeError. `what` names the field in the error message. */
  readonly read: (fields: Fields, what: string) => T;
}

/** Packs a row. The result may share the packer's buffer: copy the result to retain it. */
export function packRow(row: Row): Uint8Array {
  return packr.pack(trimRow(row));
}

/** Drops the omitted fields from the end of a row. */
function trimRow(row: Row): readonly PackedValue[] {
  while (row.length > 0 && row.at(-1) === undefined) row.pop();
  return row as PackedValue[];
}

// ---- single values ----------------------------------------------------------------------------------------

export function integer(minimum = 0): Shape<number> {
  return {
    write: (value, row) => void row.push(value),
    read: (fields, what) => fields.integer(what, minimum),
  };
}

/** A string. `lengthMax` is in UTF-16 code units. */
export function text(lengthMax: number, lengthMin = 0): Shape<string> {
  return {
    write: (value, row) => void row.push(value),
    read(fields, what) {
      const value = fields.text(what, lengthMax);
      if (value.length < lengthMin) throw new DecodeError(`${what} is empty`);
      return value;
    },
  };
}

export const flag: Shape<boolean> = {
  write: (value, row) => void row.push(value),
  read: (fields, what) => fields.flag(what),
};

/** An enum, encoded as the value's index in the list. Append new values at the end, and never remove one. */
export function word<T extends string>(words: readonly T[]): Shape<T> {
  return {
    write: (value, row) => void row.push(words.indexOf(value)),
    read(fields, what) {
      const code = fields.integer(what);
      const value = words[code];
      if (value === undefined) throw new DecodeError(`unknown ${what} ${code}`);
      return value;
    },
  };
}

/** An optional field. `undefined` is encoded as null. */
export function maybe<T>({ write, read }: Shape<T>): Shape<T | undefined> {
  return {
    write: (value, row) => (value === undefined ? void row.push(null) : write(value, row)),
    read: (fields, what) => (fields.skipNull(what) ? undefined : read(fields, what)),
  };
}

/**
 * An optional field that a later release appended to a record. Older builds reject unknown fields. An unset
 * field is therefore omitted, unless a later field is set.
 */
export function added<T>(shape: Shape<T>): Shape<T | undefined> {
  const { read } = maybe(shape);
  return {
    write(value, row) {
      if (value === undefined) return void row.push(undefined);
      for (let i = row.length - 1; i >= 0 && row[i] === undefined; i--) row[i] = null;
      shape.write(value, row);
    },
    read: (fields, what) => (fields.isAtEnd() ? undefined : read(fields, what)),
  };
}

// ---- composite values -------------------------------------------------------------------------------------

/** Wraps the values of a shape in a nested array. */
export function array<T>({ write, read }: Shape<T>): Shape<T> {
  return {
    write(value, row) {
      const nested: Row = [];
      write(value, nested);
      row.push(trimRow(nested));
    },
    read(fields, what) {
      const nested = fields.list(what);
      const value = read(nested, what);
      nested.end();
      return value;
    },
  };
}

/** A list whose items are flattened into one array. */
export function list<T>({ write, read }: Shape<T>): Shape<readonly T[]> {
  return {
    write(items, row) {
      const nested: Row = [];
      for (const item of items) write(item, nested);
      row.push(trimRow(nested));
    },
    read: (fields, what) => allOf(fields.list(what), (nested) => read(nested, what)),
  };
}

export type Shapes<T> = { readonly [Key in keyof T]-?: Shape<T[Key]> };

/**
 * An object, encoded as its fields in order. `constants` are fields that have the same value in every object
 * and are not encoded.
 */
export function record<T extends object>(
  shapes: Shapes<T>,
  constants: Readonly<Record<string, unknown>> = {},
): Shape<T> {
  const keys = Object.keys(shapes);
  const all = Object.values<Shape<unknown>>(shapes as Record<string, Shape<unknown>>);
  return {
    write(value, row) {
      for (let i = 0; i < keys.length; i++)
        (all[i] as Shape<unknown>).write((value as Record<string, unknown>)[keys[i] as string], row);
    },
    read(fields) {
      // An object spread would take V8's slow path, because every kind of record passes through here.
      const value: Record<string, unknown> = {};
      for (const key in constants) value[key] = constants[key];
      for (let i = 0; i < keys.length; i++) {
        const key = keys[i] as string;
        value[key] = (all[i] as Shape<unknown>).read(fields, key);
      }
      return value as T;
    },
  };
}

// ---- tagged unions ----------------------------------------------------------------------------------------

interface Tagged {
  readonly kind: string;
}

/** The field shapes of each kind, excluding `kind` itself. */
export type KindShapes<T extends Tagged> = { readonly [One in T as One["kind"]]: Shapes<Omit<One, "kind">> };

/**
 * Codec for a union discriminated by `kind`. A kind's code is its position in the table, so append new kinds
 * at the end.
 */
export class Kinds<T extends Tagged> {
  readonly #records: readonly Shape<T>[];
  readonly #codes: ReadonlyMap<string, number>;
  readonly #first: number;

  /** `first` is the code of the first kind. */
  constructor(
    shapes: KindShapes<T>,
    { first = 0, constants = {} }: { readonly first?: number; readonly constants?: object } = {},
  ) {
    const all = Object.entries<object>(shapes);
    this.#first = first;
    this.#codes = new Map(all.map(([kind], index) => [kind, index]));
    this.#records = all.map(([kind, fields]) => record(fields as Shapes<T>, { kind, ...constants }));
  }

  codeOf(kind: T["kind"]): number {
    return this.#first + this.#indexOf(kind);
  }

  #indexOf(kind: string): number {
    const index = this.#codes.get(kind);
    assert(index !== undefined, "every kind must have a shape", { kind });
    return index;
  }

  /** Writes the fields, without the kind's code. */
  write(value: T, row: Row): void {
    (this.#records[this.#indexOf(value.kind)] as Shape<T>).write(value, row);
  }

  /** Reads the fields that follow the kind's code. */
  read(code: number, fields: Fields, what: string): T {
    const found = this.#records[code - this.#first];
    if (found === undefined) throw new DecodeError(`unknown ${what} ${code}`);
    return found.read(fields, what);
  }
}

/** A union, encoded as the kind's code followed by its fields. */
export function oneOf<T extends Tagged>(kinds: Kinds<T>): Shape<T> {
  return {
    write(value, row) {
      row.push(kinds.codeOf(value.kind));
      kinds.write(value, row);
    },
    read: (fields, what) => kinds.read(fields.integer(what), fields, what),
  };
}

/**
 * Wraps a trailing field that older builds do not send. If the field is absent, it decodes to the value
 * `missing`.
 */
export function trailing<T>(shape: Shape<T>, missing: T): Shape<T> {
  return {
    write: shape.write,
    read: (fields, what) => (fields.isAtEnd() ? missing : shape.read(fields, what)),
  };
}
