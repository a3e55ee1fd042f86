/**
 * A feature is a record kind, a field or an enum value, named by its path:
 * `command(acquire).resources[](lock).mode=shared`. A recording is complete if its values use every feature
 * that the release's types declare.
 */
import type { Schema } from "./schema.ts";

export function declaredFeatures(schema: Schema, path: string): readonly string[] {
  return schema.flatMap((variant) => {
    switch (variant.kind) {
      case "undefined":
        return [];
      case "literal":
        return [`${path}=${variant.value}`];
      case "list":
        return declaredFeatures(variant.item, `${path}[]`);
      case "tuple":
        return variant.items.flatMap((item) => declaredFeatures(item, `${path}[]`));
      case "object": {
        const own = tagged(path, variant.tag);
        return [own, ...variant.fields.flatMap(([name, field]) => declaredFeatures(field, `${own}.${name}`))];
      }
      default:
        return [`${path}:${variant.kind}`];
    }
  });
}

/**
 * Adds the features that `value` uses to `used`. Any string may be an enum value, so the result is a
 * superset.
 */
export function addUsedFeatures(value: unknown, path: string, used: Set<string>): void {
  if (value === undefined) return;
  if (Array.isArray(value)) {
    for (const item of value) addUsedFeatures(item, `${path}[]`, used);
  } else if (typeof value === "object" && value !== null) {
    const { kind, ...fields } = value as { readonly kind?: string };
    const own = tagged(path, kind);
    used.add(own);
    for (const [name, field] of Object.entries(fields)) addUsedFeatures(field, `${own}.${name}`, used);
  } else {
    used.add(`${path}:${typeof value}`);
    if (typeof value !== "number") used.add(`${path}=${value}`);
  }
}

function tagged(path: string, tag: string | undefined): string {
  return tag === undefined ? path : `${path}(${tag})`;
}
