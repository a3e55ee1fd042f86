/**
 * Describes TypeScript types as data, using the compiler. The compatibility tests derive their lists of
 * record kinds and fields from these descriptions, because a hand-written list could miss a new field.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { API, type Checker, type Type, TypeFlags } from "typescript/unstable/sync";
import { present } from "../../src/base/assert.ts";

/** The members of a union. A non-union type has a single variant. */
export type Schema = readonly Variant[];

export type Variant =
  /** `map` is a `Record<string, string>`. */
  | { readonly kind: "undefined" | "number" | "string" | "bytes" | "map" }
  | { readonly kind: "literal"; readonly value: unknown }
  | { readonly kind: "list"; readonly item: Schema }
  | { readonly kind: "tuple"; readonly items: readonly Schema[] }
  /** `tag` is the value of the discriminant `kind`, which is not among `fields`. */
  | { readonly kind: "object"; readonly tag: string | undefined; readonly fields: Fields };

type Fields = readonly (readonly [name: string, schema: Schema])[];

/** Describes each property of the type called `name`, which is exported by the module at `file`. */
export function readSchemas(file: string, name: string): ReadonlyMap<string, Schema> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-schema-"));
  const config = join(folder, "tsconfig.json");
  const compilerOptions = { strict: true, module: "NodeNext", lib: ["ES2023"], types: [], noEmit: true };
  writeFileSync(config, JSON.stringify({ compilerOptions, files: [file] }));
  const api = new API({ cwd: folder });
  try {
    const snapshot = api.updateSnapshot({ openProjects: [config] });
    const { program, checker } = present(snapshot.getProject(config), "the project");
    const module = present(checker.getSymbolAtLocation(present(program.getSourceFile(file), file)), file);
    const symbol = present(checker.getMemberInModuleExports(module, name), name);
    return new Map(fieldsOf(checker, checker.getDeclaredTypeOfSymbol(symbol)));
  } finally {
    api.close();
    rmSync(folder, { recursive: true });
  }
}

function fieldsOf(checker: Checker, type: Type): Fields {
  return checker
    .getPropertiesOfType(type)
    .map((field) => [field.name, describe(checker, present(checker.getTypeOfSymbol(field), field.name))]);
}

function describe(checker: Checker, type: Type): Schema {
  if (type.isUnionType()) return type.getTypes().flatMap((member) => describe(checker, member));
  if (type.isLiteralType()) return [{ kind: "literal", value: type.value }];
  if (type.flags & TypeFlags.Undefined) return [{ kind: "undefined" }];
  if (type.flags & TypeFlags.Number) return [{ kind: "number" }];
  if (type.flags & TypeFlags.String) return [{ kind: "string" }];
  if (!type.isObjectType() && !type.isIntersectionType())
    throw new Error(`The type ${checker.typeToString(type)} cannot be part of a record.`);
  if (type.getSymbol()?.name === "Uint8Array") return [{ kind: "bytes" }];
  if (type.isTypeReference() && checker.isArrayLikeType(type)) {
    const items = checker.getTypeArguments(type).map((item) => describe(checker, item));
    return [checker.isArrayType(type) ? { kind: "list", item: items.flat() } : { kind: "tuple", items }];
  }
  return checker.getIndexInfosOfType(type).length > 0
    ? [{ kind: "map" }]
    : splitByTag(fieldsOf(checker, type));
}

/** Returns one variant for each value of the discriminant. */
function splitByTag(all: Fields): Schema {
  const tags = all.find(([name]) => name === "kind")?.[1];
  if (tags === undefined) return [{ kind: "object", tag: undefined, fields: all }];
  const fields = all.filter(([name]) => name !== "kind");
  return tags.flatMap((tag) =>
    tag.kind === "literal" ? [{ kind: "object", tag: String(tag.value), fields }] : [],
  );
}
