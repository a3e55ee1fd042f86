/**
 * Describes a build's public interface as data. That interface is what scripts, clients and dashboards rely
 * on. The data comes from the tables that Holdfast itself uses, and excludes human-readable text. `record.ts`
 * records the interface of a release, and `surface.test.ts` compares later builds with the recording.
 */
import type { Command, Option } from "commander";
import { errorCatalog } from "../../../src/api/errors.ts";
import {
  type OpenApiOperation,
  openApiDocument,
  operationIdOf,
  type Response,
} from "../../../src/api/openapi.ts";
import { routeOf as declarationOf, routeIds } from "../../../src/api/routes.ts";
import { exitCodes } from "../../../src/cli/exit-codes.ts";
import { createProgram } from "../../../src/cli/program.ts";
import { clusterFileSchema } from "../../../src/server/config/json-schema.ts";
import { environmentName, fields } from "../../../src/server/config/schema.ts";
import { type MetricEntry, metricCatalog, metricPrefix } from "../../../src/server/metrics/catalog.ts";

/** The subset of JSON Schema that requests, responses and the cluster file use. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly string[];
  readonly pattern?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: false | Schema;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly minProperties?: number;
}

export interface OptionSurface {
  readonly short?: string;
  readonly value: "none" | "optional" | "required";
  readonly choices?: readonly string[];
  readonly variable?: string;
  readonly mandatory?: true;
  /** Omitted from the help, so scripts must not rely on the option. */
  readonly hidden?: true;
}

export interface CommandSurface {
  readonly operands: readonly {
    readonly name: string;
    readonly required: boolean;
    readonly variadic: boolean;
  }[];
  /** Keyed by long flag. */
  readonly options: Readonly<Record<string, OptionSurface>>;
}

export interface Field {
  readonly required: boolean;
  readonly schema: Schema;
}

export interface ResponseSurface {
  readonly headers: readonly string[];
  /** Absent for a problem response, which has `codes` instead. */
  readonly schema?: Schema;
  readonly codes?: readonly string[];
}

export interface RouteSurface {
  /** Generated clients use the operation ID as the function name. */
  readonly operationId: string;
  /** Keyed by location and name, such as `query limit`. */
  readonly parameters: Readonly<Record<string, Field>>;
  readonly body?: Field;
  /** Responses, keyed by HTTP status. */
  readonly answers: Readonly<Record<string, ResponseSurface>>;
}

export interface Surface {
  /** Keyed by the full command name, such as `holdfast cluster status`. Aliases have their own entries. */
  readonly commands: Readonly<Record<string, CommandSurface>>;
  readonly exitCodes: Readonly<Record<string, number>>;
  readonly routes: Readonly<Record<string, RouteSurface>>;
  /** Response schemas, keyed by the name used in `$ref`. */
  readonly schemas: Readonly<Record<string, Schema>>;
  readonly errors: Readonly<Record<string, { readonly status: number; readonly retryable: boolean }>>;
  readonly metrics: Readonly<Record<string, { readonly kind: string; readonly labels: readonly string[] }>>;
  readonly clusterFile: Schema;
  /** Maps each environment variable to the cluster file key that it overrides. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Returns the public interface of the current sources. */
export function currentSurface(): Surface {
  const { paths, components } = openApiDocument();
  const program = createProgram({ argv: [], ended: () => undefined }, "0.0.0");
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(
      ([method, one]) => [`${method.toUpperCase()} ${path}`, routeOf(one)] as const,
    ),
  );
  const metrics = Object.entries<MetricEntry>(metricCatalog).map(
    ([name, { kind, labels = [] }]) => [metricPrefix + name, { kind, labels }] as const,
  );
  const errors = Object.entries(errorCatalog).map(
    ([code, { status, retryable }]) => [code, { status, retryable }] as const,
  );
  return {
    commands: Object.fromEntries(commandsOf(program, "holdfast")),
    exitCodes,
    routes: Object.fromEntries(operations),
    schemas: Object.fromEntries(
      Object.entries(components.schemas).map(([name, schema]) => [name, stripAnnotations(schema)]),
    ),
    errors: Object.fromEntries(errors),
    metrics: Object.fromEntries(metrics),
    clusterFile: stripAnnotations(clusterFileSchema()),
    variables: Object.fromEntries(fields.map(({ path }) => [environmentName(path), path])),
  };
}

// ---- commands ---------------------------------------------------------------------------------------------

function commandsOf(command: Command, fullName: string): readonly (readonly [string, CommandSurface])[] {
  const help = command.createHelp();
  const subcommands = new Set([...command.commands, ...help.visibleCommands(command)]);
  const options = new Set([...command.options, ...help.visibleOptions(command)]);
  const own: CommandSurface = {
    operands: command.registeredArguments.map((one) => ({
      name: one.name(),
      required: one.required,
      variadic: one.variadic,
    })),
    options: Object.fromEntries([...options].map((one) => [one.long ?? one.flags, optionOf(one)])),
  };
  return [
    [fullName, own],
    ...[...subcommands].flatMap((child) =>
      [child.name(), ...child.aliases()].flatMap((childName) =>
        commandsOf(child, `${fullName} ${childName}`),
      ),
    ),
  ];
}

function optionOf(option: Option): OptionSurface {
  const { short, argChoices: choices, envVar: variable } = option;
  return {
    ...(short === undefined ? {} : { short }),
    value: option.required ? "required" : option.optional ? "optional" : "none",
    ...(choices === undefined ? {} : { choices }),
    ...(variable === undefined ? {} : { variable }),
    ...(option.mandatory ? { mandatory: true } : {}),
    ...(option.hidden ? { hidden: true } : {}),
  };
}

// ---- the API ----------------------------------------------------------------------------------------------

function routeOf({ operationId, parameters, requestBody, responses }: OpenApiOperation): RouteSurface {
  const body = requestBody?.content["application/json"]?.schema;
  // What a node accepts is a query's text, which OpenAPI may describe as a number.
  const id = routeIds.find((one) => operationIdOf(one) === operationId);
  const query = id && declarationOf(id).query.properties;
  return {
    operationId,
    parameters: Object.fromEntries(
      parameters.map(({ name, in: location, required, schema }) => [
        `${location} ${name}`,
        { required, schema: stripAnnotations((location === "query" && query?.[name]) || schema) },
      ]),
    ),
    ...(requestBody === undefined || body === undefined
      ? {}
      : { body: { required: requestBody.required, schema: stripAnnotations(body) } }),
    answers: Object.fromEntries(
      Object.entries(responses).map(([status, response]) => [status, responseOf(response)]),
    ),
  };
}

function responseOf({ headers, content }: Response): ResponseSurface {
  const names = Object.keys(headers);
  const [[type, { schema }] = ["", { schema: {} }]] = Object.entries(content);
  if (type !== "application/problem+json") return { headers: names, schema: stripAnnotations(schema) };
  const codes = schema.allOf?.flatMap(({ properties }) => properties?.["code"]?.enum ?? []) ?? [];
  return { headers: names, codes };
}

const annotations = new Set(["description", "title", "default", "$id", "$schema"]);

/** Strips the keywords that do not constrain values. */
function stripAnnotations(schema: object): Schema {
  const kept = Object.entries(schema).filter(([keyword]) => !annotations.has(keyword));
  return Object.fromEntries(
    kept.map(([keyword, value]) => {
      if (keyword === "properties")
        return [keyword, mapValues(value as Record<string, object>, stripAnnotations)];
      if (Array.isArray(value))
        return [keyword, value.map((one) => (isObject(one) ? stripAnnotations(one) : one))];
      return [keyword, isObject(value) ? stripAnnotations(value) : value];
    }),
  );
}

function mapValues<A, B>(values: Readonly<Record<string, A>>, change: (value: A) => B): Record<string, B> {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, change(value)]));
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
