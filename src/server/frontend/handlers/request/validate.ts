/**
 * Validates requests against the schemas of their routes. Schemas are compiled lazily, because compiling all
 * of them would add about 300 ms to startup.
 */
import { Ajv, type ErrorObject, type ValidateFunction } from "ajv";
import { claimIdPattern, claimIdRule, sessionIdPattern, sessionIdRule } from "../../../../api/names.ts";
import { routeIds, routeOf } from "../../../../api/routes.ts";
import { isNumberPattern } from "../../../../api/schema.ts";
import { timestampPattern } from "../../../../api/schemas.ts";
import type { FieldError } from "../../../../api/types.ts";
import type { Problem } from "../render/problems.ts";

/**
 * Validation never modifies a request: no defaults, removals or coercion. The schemas themselves are
 * validated in tests.
 */
const ajv = new Ajv({ validateSchema: false });
const compiled = new WeakMap<object, ValidateFunction>();

function compile(schema: object): ValidateFunction {
  const known = compiled.get(schema);
  if (known !== undefined) return known;
  const validate = ajv.compile(schema);
  compiled.set(schema, validate);
  return validate;
}

/** Validates a body, a query, or part of either. Returns undefined if it is valid. */
export function validateRequest(
  part: unknown,
  schema: object,
  where: "body" | "query" = "body",
): Problem | undefined {
  const validate = compile(schema);
  return validate(part) ? undefined : invalidFields(validate.errors ?? [], where);
}

/** Delay between schemas during precompilation. */
const compileEveryMs = 20;

let isAhead = false;

/**
 * Precompiles all schemas in the background, once per process. The schemas should be ready before a failover,
 * when all clients reach the new leader at once. `after` schedules a function to run after a delay in
 * milliseconds.
 */
export function compileAhead(after: (ms: number, run: () => void) => void): void {
  if (isAhead) return;
  isAhead = true;
  const schemas = routeIds.flatMap((id) => {
    const { body, query } = routeOf(id);
    return body === undefined ? [query] : [body, query];
  });
  const compileFrom = (i: number): void => {
    const schema = schemas[i];
    if (schema === undefined) return;
    compile(schema);
    after(compileEveryMs, () => compileFrom(i + 1));
  };
  after(compileEveryMs, () => compileFrom(0));
}

function invalidFields(schemaErrors: readonly ErrorObject[], where: string): Problem {
  const errors = schemaErrors.map((error) => fieldError(error, where));
  const detail = errors.map(({ path, message }) => `${path} ${message}`).join("; ");
  return { code: "invalid", detail, fields: { errors } };
}

/** Human-readable rules that replace regular expressions in error messages. */
const rules: ReadonlyMap<string, string> = new Map([
  [sessionIdPattern, sessionIdRule],
  [claimIdPattern, claimIdRule],
  [timestampPattern, "must be a timestamp such as 2027-01-31T00:00:00Z"],
]);

function fieldError({ instancePath, keyword, params, message }: ErrorObject, where: string): FieldError {
  const extra = params["additionalProperty"];
  const path = keyword === "additionalProperties" ? `${instancePath}/${String(extra)}` : instancePath;
  const allowed = params["allowedValues"];
  const pattern = String(params["pattern"]);
  const rule = isNumberPattern(pattern)
    ? "must be a nonnegative integer within its range"
    : rules.get(pattern);
  const description =
    keyword === "additionalProperties"
      ? "is not a field of this request"
      : Array.isArray(allowed)
        ? `must be ${allowed.join(" or ")}`
        : (rule ?? message ?? "is not valid");
  // Query parameters are reported by name, and body fields as JSON pointers.
  return {
    path: where === "body" ? path || "/" : path.slice(1),
    message: description,
    ...(keyword === "additionalProperties" && { unknown: true }),
    ...(keyword === "maximum" && { max: Number(params["limit"]) }),
  };
}
