/** Checks that the examples in docs/reference/http-api.md match the routes in src/api. */

import { readFileSync } from "node:fs";
import { Ajv } from "ajv";
import { describe, expect, it } from "vitest";
import { errorCodes } from "../../src/api/errors.ts";
import { matchRoute, routeIds, routeOf } from "../../src/api/routes.ts";
import { batchOperations } from "../../src/api/schemas.ts";
import { readManual } from "../support/manual.ts";

const doc = readManual("reference/http-");

describe("docs/reference/http-api.md", () => {
  it("uses only existing routes and error codes in its examples", () => {
    const requests = [...doc.matchAll(/\b(GET|POST|PUT|DELETE) (\/[^\s`?]*)/g)];
    const codes = [...doc.matchAll(/"code":"([a-z-]+)"/g)].map((match) => match[1]);

    expect(requests.length).toBeGreaterThan(20);
    expect(codes.length).toBeGreaterThan(0);
    for (const [, method = "", path = ""] of requests) {
      expect([method, path, matchRoute(method, path).kind]).toEqual([method, path, "route"]);
    }
    for (const code of codes) expect(errorCodes).toContain(code);
  });

  it.each(["docs/reference/http-api.md", "README.md"])("%s does not use curl's --json option", (name) => {
    const text = readFileSync(new URL(`../../${name}`, import.meta.url), "utf8");

    // `--json` requires curl 7.82, which many machines do not have.
    expect(text.split("\n").filter((line) => /curl.*--json\b/.test(line))).toEqual([]);
  });

  it("uses only existing paths in its curl commands", () => {
    const paths = [...doc.matchAll(/curl .*?\$H(\/[^\s'"]*)/g)].map((match) => match[1] ?? "");

    expect(paths.length).toBeGreaterThan(8);
    for (const path of paths) {
      const plain = path.replace("${NAME}", "name").split("?")[0] ?? "";
      const found = ["GET", "POST", "PUT", "DELETE"].some(
        (method) => matchRoute(method, plain).kind === "route",
      );
      expect([path, found]).toEqual([path, true]);
    }
  });
});

it("every request schema compiles in Ajv's strict mode", () => {
  const schemas = routeIds.flatMap((id) => [routeOf(id).query, routeOf(id).body ?? []]).flat();
  expect(schemas.length).toBeGreaterThan(routeIds.length);
  for (const schema of [...schemas, ...Object.values(batchOperations)])
    expect(() => new Ajv({ strict: true }).compile(schema)).not.toThrow();
});
