/**
 * Validates responses against the OpenAPI document. The status, the error code and every field must be
 * documented for the requested route. An undocumented field is an error here, although the document allows
 * later versions to add fields. Responses to unmatched routes (404, 405) are skipped, because the document
 * does not cover them.
 */
import { Ajv2020, type ValidateFunction } from "ajv/dist/2020.js";
import { openApiDocument, templateOf } from "../../../src/api/openapi.ts";
import { matchRoute, type RouteId, routeOf } from "../../../src/api/routes.ts";
import type { Schema } from "../../../src/api/schema.ts";

const document = openApiDocument();

const ajv = new Ajv2020({ strict: true, strictTypes: false, allErrors: true });
ajv.addVocabulary(["components"]);
ajv.addSchema(withClosedObjects({ $id: "api", components: document.components }) as object);

const validators = new Map<string, ValidateFunction>();
const seen = new Set<string>();

/**
 * Returns the responses that tests in this process have seen, each formatted as `<route> <status> <code>`.
 */
export function seenResponses(): ReadonlySet<string> {
  return seen;
}

/** Throws if the document does not list this response for the route. */
export function expectDocumented(
  method: string,
  target: string,
  { status, body }: { readonly status: number; readonly body: Readonly<Record<string, unknown>> },
): void {
  const path = target.replace(/^https?:\/\/[^/?]*/i, "").split("?")[0] ?? "";
  const match = matchRoute(method, path);
  if (match.kind !== "route") return;
  expectShape(match.id, status, body);
  // Each batch result must match a response of the standalone operation.
  for (const result of (body["results"] ?? []) as {
    status: number;
    body?: Readonly<Record<string, unknown>>;
  }[]) {
    if (match.id !== "batch" || result.body === undefined) continue;
    const hasMatch = batchRoutes.some((id) => isDocumented(id, result.status, result.body ?? {}));
    if (!hasMatch) throw new Error(`no batch operation is documented to return ${JSON.stringify(result)}`);
  }
}

const batchRoutes = ["claim", "release-claim", "keep-alive", "get-claim"] as const;

function isDocumented(id: RouteId, status: number, body: Readonly<Record<string, unknown>>): boolean {
  try {
    expectShape(id, status, body);
    return true;
  } catch {
    return false;
  }
}

function expectShape(id: RouteId, status: number, body: Readonly<Record<string, unknown>>): void {
  const route = routeOf(id);
  const response = document.paths[templateOf(route)]?.[route.method.toLowerCase()]?.responses[status];
  const schema = Object.values(response?.content ?? {})[0]?.schema;
  const code = String(body["code"] ?? "");
  if (schema === undefined) throw new Error(`${id} is not documented to return ${status} ${code}`);
  seen.add(`${id} ${status} ${code}`.trim());
  const isProblem = "code" in body;
  const codes = schema.allOf?.[1]?.properties?.["code"]?.enum;
  if (isProblem && !codes?.includes(code))
    throw new Error(`${id} is not documented to return ${status} ${code}`);
  const named = isProblem ? "#/components/schemas/Problem" : (schema.$ref ?? "");
  const validate = validators.get(named) ?? ajv.compile({ $ref: `api${named}` });
  validators.set(named, validate);
  if (validate(body)) return;
  throw new Error(
    `${id} ${status}: ${ajv.errorsText(validate.errors)} in ${JSON.stringify(body).slice(0, 500)}`,
  );
}

/** Copies the schemas, adding `additionalProperties: false` to every object that lists its properties. */
function withClosedObjects(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withClosedObjects);
  if (typeof value !== "object" || value === null) return value;
  const copy = Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key, withClosedObjects(inner)]),
  );
  const { type, properties, additionalProperties } = value as Schema;
  const isClosed = type === "object" && properties !== undefined && additionalProperties === undefined;
  return isClosed && !("openapi" in properties) ? { ...copy, additionalProperties: false } : copy;
}
