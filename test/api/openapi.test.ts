/** Checks that the OpenAPI document is valid OpenAPI 3.1 and matches the tables it is generated from. */
import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, it } from "vitest";
import { errorCodes, errorEntry } from "../../src/api/errors.ts";
import { openApiDocument, operationIdOf, templateOf } from "../../src/api/openapi.ts";
import { codesOf, routeResponses } from "../../src/api/route-responses.ts";
import { type RouteId, routeIds, routeOf } from "../../src/api/routes.ts";
import { shareOf } from "../support/scale.ts";

const document = openApiDocument();

function operationFor(id: RouteId) {
  const route = routeOf(id);
  const operation = document.paths[templateOf(route)]?.[route.method.toLowerCase()];
  if (operation === undefined) throw new Error(`${id} is not in the document`);
  return operation;
}

/** Returns all values of `key`, at any depth of the document. */
function valuesOf(key: string, within: unknown = document): unknown[] {
  if (typeof within !== "object" || within === null) return [];
  return Object.entries(within).flatMap(([name, value]) => [
    ...(name === key ? [value] : []),
    ...valuesOf(key, value),
  ]);
}

function resolve(pointer: string): unknown {
  let at: unknown = document;
  for (const key of pointer.replace("#/", "").split("/")) at = (at as Record<string, unknown>)[key];
  return at;
}

describe("the OpenAPI document", () => {
  it("contains each operation of the route table exactly once, and no others", () => {
    const inDocument = Object.entries(document.paths).flatMap(([path, operations]) =>
      Object.entries(operations).map(([method, { operationId }]) => `${method} ${path} ${operationId}`),
    );
    const inTable = routeIds.map((id) => {
      const route = routeOf(id);
      return `${route.method.toLowerCase()} ${templateOf(route)} ${operationIdOf(id)}`;
    });

    expect(inDocument.toSorted()).toEqual(inTable.toSorted());
    expect(new Set(routeIds.map(operationIdOf)).size).toBe(routeIds.length);
  });

  it("round-trips through JSON without loss", () => {
    expect(document.openapi).toBe("3.1.0");
    expect(JSON.parse(JSON.stringify(document))).toEqual(document);
    expect(JSON.stringify(document)).not.toContain("null");
  });

  it.each(routeIds)("describes %s consistently with the route and response tables", (id) => {
    const { summary, query, body, path } = routeOf(id);
    const { parameters, requestBody, responses, ...operation } = operationFor(id);

    const named = (where: string) => parameters.filter((each) => each.in === where).map(({ name }) => name);
    expect(operation.summary).toBe(summary);
    expect(named("path")).toEqual([...path.matchAll(/\{([a-z]+)\}/g)].map((match) => match[1]));
    expect(named("query")).toEqual(Object.keys(query.properties ?? {}));
    expect(named("header")).toEqual(routeResponses[id].session === undefined ? [] : ["Holdfast-Session"]);
    for (const parameter of parameters) {
      if (parameter.in === "path") expect(parameter.required).toBe(true);
      if (parameter.in !== "query") continue;
      const { description, ...schema } = query.properties?.[parameter.name] ?? {};
      const isNumber =
        ["1", "a", "1.1"].filter((text) => new RegExp(schema.pattern ?? "").test(text)).join() === "1";
      expect(parameter.schema).toEqual(isNumber ? { type: "integer", format: "int64", minimum: 0 } : schema);
      expect(parameter.description).toBe(description);
    }
    if (id !== "batch" && requestBody !== undefined)
      expect(requestBody.content["application/json"]?.schema).toEqual(body);
    expect(requestBody === undefined).toBe(
      body === undefined ||
        (Object.keys(body.properties ?? {}).length === 0 && body.minProperties === undefined),
    );
    const problems = new Set(codesOf(id).map((code) => errorEntry(code).status));
    const statuses = [
      ...Object.keys(routeResponses[id].ok).map(Number),
      ...problems,
      ...(id === "readyz" || id === "stopz" ? [503] : []),
      ...(id === "connect" ? [101] : []),
    ];
    expect(Object.keys(responses).map(Number)).toEqual(statuses.toSorted((a, b) => a - b));
    for (const response of Object.values(responses)) expect(response.description).not.toBe("");
  });

  it("has no dangling $ref and no unused component", () => {
    const refs = new Set(valuesOf("$ref") as string[]);

    for (const ref of refs) expect([ref, typeof resolve(ref)]).toEqual([ref, "object"]);
    for (const kind of ["schemas", "headers"] as const) {
      for (const name of Object.keys(document.components[kind])) {
        expect([name, refs.has(`#/components/${kind}/${name}`)]).toEqual([name, true]);
      }
    }
  });

  it("contains only valid JSON Schema 2020-12 schemas", () => {
    const ajv = new Ajv2020({ strict: true, strictTypes: false, formats: { int64: true } });
    ajv.addVocabulary(["components"]);
    ajv.addSchema({ $id: "api", components: document.components });

    for (const name of shareOf(Object.keys(document.components.schemas))) {
      expect(() => ajv.compile({ $ref: `api#/components/schemas/${name}` })).not.toThrow();
    }
    for (const schema of shareOf([...valuesOf("schema", document.paths)])) {
      const text = JSON.stringify(schema).replaceAll('"#/', '"api#/');
      expect(() => ajv.compile(JSON.parse(text))).not.toThrow();
    }
  });

  it("lists every error code except method-not-allowed, which is not specific to any route", () => {
    const found = new Set(routeIds.flatMap((id) => codesOf(id)));

    expect(errorCodes.filter((code) => !found.has(code))).toEqual(["method-not-allowed"]);
  });
});
