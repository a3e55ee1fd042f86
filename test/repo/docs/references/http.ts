/** The reference page for HTTP endpoints and their fields. */
import { routeIds, routeOf } from "../../../../src/api/routes.ts";
import { isNumberPattern, type Schema } from "../../../../src/api/schema.ts";
import {
  changesQuery,
  claimBody,
  historyQuery,
  lockListQuery,
  openSessionBody,
} from "../../../../src/api/schemas.ts";
import { code, page, table } from "./markdown.ts";

function typeOf({ type = "object", enum: values, maximum = Number.MAX_SAFE_INTEGER }: Schema): string {
  if (values !== undefined) return values.map((value) => code(`"${value}"`)).join(" or ");
  return maximum < Number.MAX_SAFE_INTEGER ? `${type}, at most ${maximum.toLocaleString("en-US")}` : type;
}

const fieldTable = ({ properties = {} }: Schema): string =>
  table(
    ["Field", "Type", "Description"],
    Object.entries(properties).map(([name, schema]) => [
      code(name),
      isNumberPattern(schema.pattern) ? "integer" : typeOf(schema),
      schema.description ?? "",
    ]),
  );

export function endpointsPage(): string {
  const rows = routeIds.map((id) => {
    const { method, path, verb, needs, summary } = routeOf(id);
    return [code(`${method} ${path}${verb === undefined ? "" : `:${verb}`}`), code(needs), summary];
  });
  return page(
    "HTTP endpoints and fields",
    "The [HTTP API](http-api.md) explains how to use them. `/openapi.json` has every schema.",
    "## Endpoints",
    table(["Request", "Role", "Purpose"], rows),
    "## Session fields",
    fieldTable(openSessionBody),
    "## Claim fields",
    "`POST /v1/claims` takes exactly one of `lock`, `semaphore` and `resources`; the other acquire endpoints take the name from the path.\n" +
      "[Settings](configuration-keys.md#replicated-settings) further limit `waitMs`, `lockDelayMs` and `metadata`.",
    fieldTable(claimBody),
    "## Lock list parameters",
    fieldTable(lockListQuery),
    "## Change parameters",
    fieldTable(changesQuery),
    "## History parameters",
    fieldTable(historyQuery),
  );
}
