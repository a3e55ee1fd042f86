/**
 * Generates sample values of a type, with every optional field set. Also generates variations, each differing
 * from a sample in exactly one field.
 */
import type { Schema, Variant } from "./schema.ts";

/** `value` is the whole sample after the change. */
export type Variation = { readonly path: string; readonly value: unknown } & (
  | { readonly kind: "value" }
  /** A string or a byte array was lengthened. */
  | { readonly kind: "length" }
  /** A second item was added to a list. */
  | { readonly kind: "item" }
  /** An enum value or a record kind was replaced. `word` is the original value. */
  | { readonly kind: "word"; readonly word: unknown }
);

const sampleNumber = 1;
/** Differs from `sampleNumber` in its first and its last byte, both as a u32 and as an f64. */
export const otherNumber = 0x10_0000_0100_0002;

/** Every enum value and every record kind occurs in at least one sample. */
export function samplesOf(schema: Schema): readonly unknown[] {
  return schema.flatMap((variant): readonly unknown[] => {
    switch (variant.kind) {
      case "undefined":
        return [];
      case "literal":
        return [variant.value];
      case "number":
        return [sampleNumber];
      case "string":
        return ["a"];
      case "bytes":
        return [Uint8Array.of(1)];
      case "map":
        return [{ a: "a" }];
      case "list":
        return samplesOf(variant.item).map((item) => [item]);
      case "tuple":
        return combine(variant.items);
      case "object":
        return combine(variant.fields.map(([, field]) => field)).map((values) => ({
          ...(variant.tag !== undefined && { kind: variant.tag }),
          ...Object.fromEntries(variant.fields.map(([name], i) => [name, values[i]])),
        }));
    }
  });
}

/**
 * Returns one combination made of each part's first sample, followed by combinations that vary one part at a
 * time.
 */
function combine(parts: readonly Schema[]): readonly (readonly unknown[])[] {
  const all = parts.map(samplesOf);
  const first = all.map(([sample]) => sample);
  return [first, ...all.flatMap((samples, i) => samples.slice(1).map((sample) => first.with(i, sample)))];
}

export function variationsOf(schema: Schema, sample: unknown, path: string): readonly Variation[] {
  const variant = schema.find((each) => isVariantOf(each, sample));
  if (variant === undefined) throw new Error(`The sample of ${path} does not match its type.`);
  const others = schema.filter((each) => each !== variant);
  const [other] = samplesOf(others);
  switch (variant.kind) {
    case "undefined":
      return [];
    case "literal":
      return [{ kind: "word", path, word: sample, value: other }];
    case "number":
      return [{ kind: "value", path, value: otherNumber }];
    case "string":
      return [
        { kind: "value", path, value: "b" },
        { kind: "length", path, value: "aa" },
      ];
    case "bytes":
      return [
        { kind: "value", path, value: Uint8Array.of(2) },
        { kind: "length", path, value: Uint8Array.of(1, 1) },
      ];
    case "map":
      return [
        { kind: "value", path: `${path}[].key`, value: { b: "a" } },
        { kind: "value", path: `${path}[].value`, value: { a: "b" } },
        { kind: "item", path: `${path}[]`, value: { a: "a", b: "a" } },
      ];
    case "list": {
      const [item] = sample as readonly unknown[];
      const inner = within(variationsOf(variant.item, item, `${path}[]`), (value) => [value]);
      return [...inner, { kind: "item", path: `${path}[]`, value: [item, item] }];
    }
    case "tuple": {
      const items = sample as readonly unknown[];
      return variant.items.flatMap((each, i) =>
        within(variationsOf(each, items[i], `${path}[${i}]`), (value) => items.with(i, value)),
      );
    }
    case "object": {
      const fields = sample as Readonly<Record<string, unknown>>;
      const pathOf = (name: string): string => (path === "" ? name : `${path}.${name}`);
      const inner = variant.fields.flatMap(([name, each]) =>
        within(variationsOf(each, fields[name], pathOf(name)), (value) => ({ ...fields, [name]: value })),
      );
      if (other === undefined) return inner;
      return [{ kind: "word", path: pathOf("kind"), word: variant.tag, value: other }, ...inner];
    }
  }
}

function within(variations: readonly Variation[], wrap: (value: unknown) => unknown): readonly Variation[] {
  return variations.map((variation) => ({ ...variation, value: wrap(variation.value) }));
}

function isVariantOf(variant: Variant, sample: unknown): boolean {
  if (variant.kind === "literal") return variant.value === sample;
  if (variant.kind === "object") return variant.tag === (sample as { readonly kind?: string }).kind;
  if (variant.kind === "number" || variant.kind === "string") return typeof sample === variant.kind;
  return variant.kind !== "undefined" && typeof sample === "object";
}
