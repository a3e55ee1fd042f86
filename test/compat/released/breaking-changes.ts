/**
 * Lists the breaking changes between a release's public interface and a later build's, with one sentence per
 * change. Requests and responses are compared in opposite directions. A request schema may accept more than
 * before, and a response schema may return more fields. All functions are pure.
 */
import fc from "fast-check";
import type { CommandSurface, Field, OptionSurface, RouteSurface, Schema, Surface } from "./surface.ts";

type BreakingChanges = readonly string[];

export function breakingChangesOf(old: Surface, now: Surface): BreakingChanges {
  const taken: Comparison = { way: "taken", old: {}, now: {} };
  const given: Comparison = { way: "given", old: old.schemas, now: now.schemas };
  return [
    ...each(old.commands, now.commands, commandBreaks),
    ...each(
      old.exitCodes,
      now.exitCodes,
      (before, after, name) => changed(name, before, after),
      "exit code ",
    ),
    ...each(old.routes, now.routes, (before, after, name) => routeBreaks(before, after, { name, given })),
    // A named schema that no longer exists has already been compared wherever it was referenced.
    ...Object.entries(old.schemas).flatMap(([name, before]) => {
      const after = now.schemas[name];
      return after === undefined ? [] : schemaBreaks(before, after, name, given);
    }),
    ...each(
      old.errors,
      now.errors,
      (before, after, name) => [
        ...changed(`the status of ${name}`, before.status, after.status),
        ...changed(`the retryable flag of ${name}`, before.retryable, after.retryable),
      ],
      "error ",
    ),
    ...each(old.metrics, now.metrics, (before, after, name) => [
      // A gauge with a `quantile` label has the same series as a summary.
      ...changed(
        `the kind of ${name}`,
        before.labels.includes("quantile") ? "summary" : before.kind,
        after.kind,
      ),
      ...removed(before.labels, after.labels, `${name}: the label`),
    ]),
    ...schemaBreaks(old.clusterFile, now.clusterFile, "cluster file", taken),
    ...each(old.variables, now.variables, (before, after, name) => changed(name, before, after)),
  ];
}

function each<T>(
  old: Readonly<Record<string, T>>,
  now: Readonly<Record<string, T>>,
  compare: (before: T, after: T, name: string) => BreakingChanges,
  at = "",
): BreakingChanges {
  return Object.entries(old).flatMap(([name, before]) => {
    const after = now[name];
    return after === undefined ? [`${at}${name} was removed`] : compare(before, after, at + name);
  });
}

function removed(old: readonly string[], now: readonly string[], what: string): BreakingChanges {
  return old.filter((one) => !now.includes(one)).map((one) => `${what} ${one} was removed`);
}

function changed(what: string, before: unknown, after: unknown): BreakingChanges {
  return before === after ? [] : [`${what} changed from ${String(before)} to ${String(after)}`];
}

// ---- commands ---------------------------------------------------------------------------------------------

function commandBreaks(old: CommandSurface, now: CommandSurface, commandName: string): BreakingChanges {
  const shown = Object.entries(old.options).filter(([, { hidden }]) => hidden !== true);
  return [
    ...operandBreaks(old.operands, now.operands, commandName),
    ...each(Object.fromEntries(shown), now.options, optionBreaks, `${commandName} `),
    ...Object.entries(now.options).flatMap(([name, { mandatory }]) =>
      mandatory && !old.options[name]?.mandatory ? [`${commandName} ${name} is now required`] : [],
    ),
  ];
}

function operandBreaks(
  old: CommandSurface["operands"],
  now: CommandSurface["operands"],
  commandName: string,
): BreakingChanges {
  const isVariadic = now.at(-1)?.variadic === true;
  return [
    ...old.flatMap(({ name, variadic }, index) => {
      if (now[index] === undefined && !isVariadic) return [`${commandName} <${name}> was removed`];
      return variadic && !isVariadic ? [`${commandName} <${name}> can no longer be repeated`] : [];
    }),
    ...now.flatMap(({ name, required }, index) =>
      required && old[index]?.required !== true ? [`${commandName} <${name}> is now required`] : [],
    ),
  ];
}

function optionBreaks(old: OptionSurface, now: OptionSurface, name: string): BreakingChanges {
  const isValueAccepted = old.value === now.value || (old.value === "required" && now.value === "optional");
  const { short, variable } = old;
  return [
    ...(isValueAccepted ? [] : changed(`the value of ${name}`, old.value, now.value)),
    ...(short === undefined ? [] : changed(`the short flag of ${name}`, short, now.short)),
    ...(variable === undefined ? [] : changed(`the environment variable of ${name}`, variable, now.variable)),
    ...enumBreaks(old.choices, now.choices, name, "taken"),
  ];
}

// ---- the API ----------------------------------------------------------------------------------------------

function routeBreaks(
  old: RouteSurface,
  now: RouteSurface,
  { name: route, given }: { readonly name: string; readonly given: Comparison },
): BreakingChanges {
  return [
    ...changed(`the operationId of ${route}`, old.operationId, now.operationId),
    ...each(old.parameters, now.parameters, fieldBreaks, `${route}, `),
    ...Object.entries(now.parameters).flatMap(([name, { required }]) =>
      required && old.parameters[name] === undefined ? [`${route}, ${name} is now required`] : [],
    ),
    ...(old.body === undefined
      ? now.body?.required === true
        ? [`${route}, a body is now required`]
        : []
      : now.body === undefined
        ? [`${route}, the body was removed`]
        : fieldBreaks(old.body, now.body, `${route}, body`)),
    ...each(
      old.answers,
      now.answers,
      (before, after, at) => [
        ...removed(before.headers, after.headers, `${at}: the header`),
        ...removed(before.codes ?? [], after.codes ?? [], `${at}: the code`),
        ...(before.schema === undefined ? [] : schemaBreaks(before.schema, after.schema ?? {}, at, given)),
      ],
      `${route}, `,
    ),
  ];
}

function fieldBreaks(old: Field, now: Field, at: string): BreakingChanges {
  const required = now.required && !old.required ? [`${at} is now required`] : [];
  return [...required, ...schemaBreaks(old.schema, now.schema, at, { way: "taken", old: {}, now: {} })];
}

// ---- schemas ----------------------------------------------------------------------------------------------

interface Comparison {
  /** `taken` for requests, `given` for responses. */
  readonly way: "taken" | "given";
  /** The named schemas that a `$ref` resolves to. */
  readonly old: Surface["schemas"];
  readonly now: Surface["schemas"];
}

function schemaBreaks(old: Schema, now: Schema, at: string, by: Comparison): BreakingChanges {
  // Named schemas are compared once, in `breakingChangesOf`.
  if (old.$ref !== undefined && old.$ref === now.$ref) return [];
  const [before, after] = [resolved(old, by.old), resolved(now, by.now)];
  if (before.oneOf === undefined && after.oneOf === undefined) return plainBreaks(before, after, at, by);
  return (before.oneOf ?? [before]).flatMap((one, index) => {
    const tries = (after.oneOf ?? [after]).map((other) =>
      schemaBreaks(one, other, `${at}, kind ${index + 1}`, by),
    );
    return tries.some((breaks) => breaks.length === 0) ? [] : (tries[index] ?? tries[0] ?? []);
  });
}

function resolved(schema: Schema, named: Surface["schemas"]): Schema {
  return schema.$ref === undefined ? schema : (named[schema.$ref.replace(/.*\//, "")] ?? {});
}

function plainBreaks(old: Schema, now: Schema, at: string, by: Comparison): BreakingChanges {
  // Every value that the narrow schema allows must be allowed by the wide one.
  const [wide, narrow] = by.way === "taken" ? [now, old] : [old, now];
  const required = (wide.required ?? []).filter((name) => !narrow.required?.includes(name));
  const isClosed = wide.additionalProperties === false && narrow.additionalProperties !== false;
  return [
    ...(isTypeWithin(narrow, wide) ? [] : changed(`the type of ${at}`, old.type, now.type)),
    ...enumBreaks(old.enum, now.enum, at, by.way),
    ...(isPatternWithin(narrow, wide) ? [] : changed(`the pattern of ${at}`, old.pattern, now.pattern)),
    ...bounds.flatMap((bound) =>
      isBoundWithin(narrow, wide, bound) ? [] : changed(`${bound} of ${at}`, old[bound], now[bound]),
    ),
    ...each(
      { ...old.properties },
      { ...now.properties },
      (before, after, name) => schemaBreaks(before, after, name, by),
      `${at}.`,
    ),
    ...required.map((name) => `${at}.${name} ${by.way === "taken" ? "is now required" : "is now optional"}`),
    ...(isClosed ? [`${at} no longer accepts additional fields`] : []),
    ...(old.additionalProperties && now.additionalProperties
      ? schemaBreaks(old.additionalProperties, now.additionalProperties, `${at}.*`, by)
      : []),
    ...(old.items === undefined ? [] : schemaBreaks(old.items, now.items ?? {}, `${at}[]`, by)),
  ];
}

function isTypeWithin(narrow: Schema, wide: Schema): boolean {
  if (wide.type === undefined) return true;
  const types = [wide.type].flat();
  return [narrow.type ?? "any"]
    .flat()
    .every((type) => types.includes(type) || (type === "integer" && types.includes("number")));
}

/** Enums may gain values, even in responses, just as responses may gain fields. */
function enumBreaks(
  old: readonly string[] | undefined,
  now: readonly string[] | undefined,
  at: string,
  way: Comparison["way"],
): BreakingChanges {
  if (now === undefined) return [];
  if (old === undefined) return way === "taken" ? [`${at} now accepts only ${now.join(", ")}`] : [];
  return removed(old, now, `${at}:`);
}

/**
 * Compares the patterns by sampling strings. Inspection alone cannot show whether one pattern matches a
 * superset of the other.
 */
function isPatternWithin({ pattern: narrow }: Schema, { pattern: wide }: Schema): boolean {
  if (wide === undefined || wide === narrow) return true;
  if (narrow === undefined) return false;
  // The generator does not support lookaheads, so strip them and filter the samples afterwards.
  const strings = fc.stringMatching(new RegExp(narrow.replace(/\(\?![^()]*\)/g, "")));
  const samples = fc
    .sample(strings, { numRuns: 200, seed: 1 })
    .filter((sample) => new RegExp(narrow).test(sample));
  return samples.every((sample) => new RegExp(wide).test(sample));
}

const lower = ["minimum", "minLength", "minItems", "minProperties"] as const;
const upper = ["maximum", "maxLength", "maxItems"] as const;
const bounds = [...lower, ...upper];

function isBoundWithin(narrow: Schema, wide: Schema, bound: (typeof bounds)[number]): boolean {
  const limit = wide[bound];
  if (limit === undefined) return true;
  const own = narrow[bound];
  const isLower = lower.some((one) => one === bound);
  return own === undefined ? isLower && limit <= 0 : isLower ? own >= limit : own <= limit;
}
