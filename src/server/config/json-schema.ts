/**
 * Generates a JSON Schema (draft 2020-12) for the cluster file from the key table in `schema.ts`. Editors use
 * the JSON Schema for completion and validation. It catches fewer errors than `config check`, which also
 * performs cross-field validation.
 */
import { unreachable } from "../../base/assert.ts";
import { issuerFields, issuersMax, requiredIssuerKeys } from "./issuers.ts";
import { type Field, type FieldType, fieldsOf, groupNames, membersMax, splitPath } from "./schema.ts";
import { namePattern, nameRule } from "./values.ts";

export interface JsonSchema {
  readonly [keyword: string]: unknown;
}

const clusterSchemaId = "urn:holdfast:schema:cluster-file";

const address: JsonSchema = {
  type: "string",
  pattern: "^(\\[[0-9A-Fa-f:.]+\\]|[^\\s:\\[\\]/]+):[0-9]{1,5}$",
  description: "host:port",
};

const name: JsonSchema = { type: "string", pattern: namePattern.source };

/** Returns the schema of the whole cluster file. */
export function clusterFileSchema(): JsonSchema {
  return {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    $id: clusterSchemaId,
    title: "Holdfast cluster file",
    type: "object",
    additionalProperties: false,
    required: ["clusterName", "members"],
    properties: {
      ...propertiesOf(fieldsOf("")),
      members: membersSchema,
      ...Object.fromEntries(groupNames.map((group) => [group, groupSchema(group)])),
    },
  };
}

/** Returns the schema as formatted JSON, exactly as printed and published. */
export function formatClusterFileSchema(): string {
  return `${JSON.stringify(clusterFileSchema(), undefined, 2)}\n`;
}

const membersSchema: JsonSchema = {
  description:
    "The initial members, identical on every node. On a joining node, list the node itself and some running members.",
  type: "array",
  minItems: 1,
  maxItems: membersMax,
  items: {
    type: "object",
    additionalProperties: false,
    required: ["id", "peer", "http"],
    properties: {
      id: { ...name, description: `Member name: ${nameRule}.` },
      peer: { ...address, description: "Address that the other members connect to, as host:port." },
      http: { ...address, description: "Address that clients connect to, as host:port." },
    },
  },
};

function groupSchema(group: string): JsonSchema {
  const properties = {
    ...propertiesOf(fieldsOf(group)),
    ...(group === "security" && { issuers: issuersSchema() }),
  };
  // YAML parses an empty group as null, which is equivalent to omitting the group.
  return { type: ["object", "null"], additionalProperties: false, properties };
}

function issuersSchema(): JsonSchema {
  const under = (group: string): Readonly<Record<string, JsonSchema>> =>
    propertiesOf(issuerFields.filter(({ path }) => splitPath(path)[0] === group));
  const properties = {
    ...under(""),
    require: {
      description: "Values that the JWT's claims must have.",
      type: "object",
      additionalProperties: { type: ["string", "number", "boolean"] },
    },
    keys: { type: "object", additionalProperties: false, properties: under("keys") },
  };
  return {
    description: "Issuers whose JWTs are accepted in place of a token's secret.",
    type: "array",
    maxItems: issuersMax,
    items: { type: "object", additionalProperties: false, required: requiredIssuerKeys, properties },
  };
}

function propertiesOf(fields: readonly Field[]): Readonly<Record<string, JsonSchema>> {
  const properties = fields.map(({ path, type, doc }) => {
    return [splitPath(path)[1], { ...typeSchema(type), description: doc }] as const;
  });
  return Object.fromEntries(properties);
}

function typeSchema(type: FieldType): JsonSchema {
  switch (type.kind) {
    case "integer":
      return { type: "integer", minimum: type.min, maximum: type.max, default: type.fallback };
    case "boolean":
      return { type: "boolean", default: type.fallback };
    case "hosts":
      return { type: "string", pattern: "^[A-Za-z0-9_., -]*$", default: type.fallback.join(", ") };
    case "address":
      return address;
    case "word":
      return { type: "string", enum: type.words };
    case "pattern":
      return { type: "string", pattern: type.pattern.source };
    case "path":
      return { type: "string", minLength: 1 };
    case "name":
      return name;
    default:
      return unreachable(type);
  }
}
