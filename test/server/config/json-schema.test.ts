import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { clusterFileSchema, formatClusterFileSchema } from "../../../src/server/config/json-schema.ts";
import { fields } from "../../../src/server/config/schema.ts";

function read(path: string): string {
  return readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
}

interface Schema {
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly pattern?: string;
}

const schema = clusterFileSchema() as Schema;

/** Validates `value` against the subset of JSON Schema that the cluster file schema uses. */
function validate(value: unknown, rules: Schema, at = ""): readonly string[] {
  const types = Array.isArray(rules.type) ? rules.type : [rules.type];
  const type = value === null ? "null" : Array.isArray(value) ? "array" : typeof value;
  const named = type === "number" && Number.isInteger(value) ? "integer" : type;
  if (!types.includes(named)) return [`${at} is ${named}`];
  if (typeof value === "number" && (value < (rules.minimum ?? 0) || value > (rules.maximum ?? 0)))
    return [`${at} range`];
  if (typeof value === "string" && rules.pattern !== undefined && !new RegExp(rules.pattern).test(value))
    return [`${at} pattern`];
  if (Array.isArray(value))
    return value.flatMap((item, i) => validate(item, rules.items ?? {}, `${at}[${i}]`));
  if (type !== "object") return [];
  const entries = Object.entries(value as object);
  const missing = (rules.required ?? []).filter((key) => !(key in (value as object)));
  return [
    ...missing.map((key) => `${at}.${key} is missing`),
    ...entries.flatMap(([key, one]) => {
      const child = rules.properties?.[key];
      return child === undefined ? [`${at}.${key} is not known`] : validate(one, child, `${at}.${key}`);
    }),
  ];
}

test("the published schema matches the generated one (`holdfast config schema > docs/cluster.schema.json`)", () => {
  expect(JSON.parse(read("docs/cluster.schema.json"))).toEqual(JSON.parse(formatClusterFileSchema()));
});

test("the example cluster file references the JSON schema and conforms to it", () => {
  const [, path] = /^# yaml-language-server: \$schema=(\S+)$/m.exec(read("cluster.example.yaml")) ?? [];

  expect(path).toBe("docs/cluster.schema.json");
  expect(validate(parse(read("cluster.example.yaml")), schema)).toEqual([]);
});

test("the JSON schema has every config key with its bounds and description", () => {
  for (const { path, doc, type } of fields) {
    const found = path.split(".").reduce<Schema | undefined>((at, key) => at?.properties?.[key], schema);
    expect(found, path).toMatchObject({ description: doc });
    if (type.kind === "integer") {
      expect(found).toMatchObject({ minimum: type.min, maximum: type.max, default: type.fallback });
    }
  }
});

describe("validation against the cluster file schema", () => {
  const valid = parse(
    "clusterName: c\nmembers: [{ id: n1, peer: '127.0.0.1:1', http: '[::1]:2' }]\n",
  ) as object;

  test.each([
    [{}, []],
    [{ timing: null }, []],
    [{ tining: {} }, [".tining is not known"]],
    [{ timing: { tickMs: "50" } }, [".timing.tickMs is string"]],
    [{ timing: { tickMs: 1 } }, [".timing.tickMs range"]],
    [
      { members: [{ id: "n 1", peer: "nowhere", http: "a:1" }] },
      [".members[0].id pattern", ".members[0].peer pattern"],
    ],
    [{ security: { open: "yes" } }, [".security.open is string"]],
  ])("of a file with %j reports the errors %j", (change, expected) => {
    expect(validate({ ...valid, ...change }, schema)).toEqual(expected);
  });
});
