/**
 * Checks that docs/API.md matches the tables in src/api. The page's tables are rendered here; `UPDATE=1`
 * writes them into the page.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { Ajv } from "ajv";
import { describe, expect, it } from "vitest";
import { errorCodes, errorEntry, reservedErrorCodes } from "../../src/api/errors.ts";
import { matchRoute, routeIds, routeOf } from "../../src/api/routes.ts";
import type { Schema } from "../../src/api/schema.ts";
import {
  batchOperations,
  changesQuery,
  claimBody,
  lockListQuery,
  openSessionBody,
} from "../../src/api/schemas.ts";

const page = new URL("../../docs/API.md", import.meta.url);
let doc = readFileSync(page, "utf8");

/** Asserts that the table under `heading` has these rows. With `UPDATE=1`, writes them to the page first. */
function expectTable(heading: string, rows: string): void {
  const old = tableUnder(heading);
  if (process.env["UPDATE"] === "1" && old !== rows) {
    const [before = "", after = ""] = doc.split(`\n## ${heading}\n`);
    doc = `${before}\n## ${heading}\n${after.replace(old, () => rows)}`;
    writeFileSync(page, doc);
  }
  expect(tableUnder(heading)).toBe(rows);
}

/** Returns the rows of the table under `heading`, without its header. */
function tableUnder(heading: string): string {
  const section = doc.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
  const rows = section.split("\n").filter((line) => line.startsWith("|"));
  return rows.slice(2).join("\n");
}

function endpointRows(): string {
  return routeIds
    .map((id) => {
      const { method, path, verb, summary } = routeOf(id);
      return `| \`${method} ${path}${verb === undefined ? "" : `:${verb}`}\` | ${summary} |`;
    })
    .join("\n");
}

function errorRows(): string {
  return errorCodes
    .map((code) => {
      const { status, retryable, meaning } = errorEntry(code);
      return `| ${status} | \`${code}\` | ${retryable ? "yes" : "no"} | ${meaning} |`;
    })
    .join("\n");
}

function fieldRows({ properties = {} }: Schema): string {
  return Object.entries(properties)
    .map(([name, schema]) => `| \`${name}\` | ${typeOf(schema)} | ${schema.description ?? ""} |`)
    .join("\n");
}

function typeOf({ type = "object", enum: values }: Schema): string {
  return values === undefined ? type : values.map((value) => `\`"${value}"\``).join(" or ");
}

describe("docs/API.md", () => {
  it("lists exactly the endpoints in the route table", () => {
    expectTable("Endpoints", endpointRows());
  });

  it("lists exactly the errors in the error catalog", () => {
    expectTable("Errors", errorRows());
  });

  it("lists the reserved error codes", () => {
    const sentence = /Reserved for later versions: ([^.]*)\./.exec(doc)?.[1] ?? "";

    expect([...sentence.matchAll(/`([a-z-]+)`/g)].map((match) => match[1])).toEqual([...reservedErrorCodes]);
  });

  it.each([
    ["Open a session: fields", openSessionBody],
    ["Acquire: fields", claimBody],
    ["List locks: query", lockListQuery],
    ["Changes", changesQuery],
  ])("the table \"%s\" matches the schema", (heading, schema) => {
    expectTable(heading, fieldRows(schema));
  });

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

  it.each(["docs/API.md", "README.md"])("%s does not use curl's --json option", (name) => {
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

it("every request schema compiles in strict mode (the server compiles them lazily and does not validate them)", () => {
  const schemas = routeIds.flatMap((id) => [routeOf(id).query, routeOf(id).body ?? []]).flat();
  expect(schemas.length).toBeGreaterThan(routeIds.length);
  for (const schema of [...schemas, ...Object.values(batchOperations)])
    expect(() => new Ajv({ strict: true }).compile(schema)).not.toThrow();
});
