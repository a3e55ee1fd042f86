/**
 * Generates the OpenAPI 3.1 document from the route table, the request and response schemas and the error
 * catalog. Each verb gets its own path, such as `/v1/locks/{name}:acquire`. Pure.
 */

import { type ErrorCode, errorCatalog, errorEntry } from "./errors.ts";
import { claimIdPattern, lockNameBytesMax, sessionIdPattern } from "./names.ts";
import { responseSchemas } from "./responses.ts";
import { codesOf, routeResponses } from "./route-responses.ts";
import { type Route, type RouteId, routeIds, routeOf } from "./routes.ts";
import { isNumberPattern, type Schema } from "./schema.ts";
import { batchMax, batchOperations } from "./schemas.ts";

export interface OpenApiDocument {
  readonly openapi: "3.1.0";
  readonly info: { readonly title: string; readonly version: string; readonly description: string };
  readonly servers: readonly { readonly url: string }[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, OpenApiOperation>>>>;
  readonly components: {
    readonly schemas: Readonly<Record<string, Schema>>;
    readonly headers: Readonly<Record<string, Header>>;
  };
}

export interface OpenApiOperation {
  readonly operationId: string;
  readonly summary: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, Response>>;
}

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description?: string;
  readonly schema: Schema;
}

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

export interface Response {
  readonly description: string;
  readonly headers: Readonly<Record<string, { readonly $ref: string }>>;
  readonly content: Content;
}

interface Header {
  readonly description: string;
  readonly schema: Schema;
}

const json = "application/json";
const problemJson = "application/problem+json";
/** Media types of the non-JSON responses. */
const mediaTypes: Readonly<Record<string, string>> = {
  Metrics: "text/plain",
  Backup: "application/octet-stream",
  Page: "text/html",
  PageFile: "*/*",
};

export function openApiDocument(): OpenApiDocument {
  const paths: Record<string, Record<string, OpenApiOperation>> = {};
  for (const id of routeIds) {
    const route = routeOf(id);
    const path = paths[templateOf(route)] ?? {};
    path[route.method.toLowerCase()] = operationOf(id, route);
    paths[templateOf(route)] = path;
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Holdfast",
      version: "1",
      description:
        "Distributed locks and semaphores, replicated with Raft. Durations are in milliseconds of cluster time.",
    },
    servers: [{ url: "/" }],
    paths,
    components: { schemas: responseSchemas, headers },
  };
}

/** Returns the route's path template, including its verb. */
export function templateOf({ path, verb }: Route): string {
  return verb === undefined ? path : `${path}:${verb}`;
}

/** Converts `get-lock` to `getLock`. */
export function operationIdOf(id: RouteId): string {
  return id.replace(/-([a-z])/g, (_match, letter: string) => letter.toUpperCase());
}

function operationOf(id: RouteId, route: Route): OpenApiOperation {
  const body = requestBodyOf(id, route);
  return {
    operationId: operationIdOf(id),
    summary: route.summary,
    parameters: [...pathParameters(id, route), ...queryParameters(route), ...sessionParameters(id, route)],
    ...(body === undefined ? undefined : { requestBody: body }),
    responses: responsesOf(id),
  };
}

// ---- requests ---------------------------------------------------------------------------------------------

function pathParameters(id: RouteId, { path }: Route): readonly Parameter[] {
  const name = /\{([a-z]+)\}/.exec(path)?.[1];
  if (name === undefined) return [];
  const common = { name, in: "path", required: true } as const;
  if (name === "name") {
    const description = `Percent-encoded UTF-8, at most ${lockNameBytesMax} bytes. "/" and ":" may be left unencoded.`;
    return [{ ...common, description, schema: { type: "string", minLength: 1 } }];
  }
  const pattern =
    id === "get-page-file"
      ? "^[a-z]+\\.[a-z]+$"
      : path.startsWith("/v1/claims/")
        ? claimIdPattern
        : sessionIdPattern;
  const idDescription =
    id === "kill-session" ? "Session ref." : id === "get-session" ? "Session ID or ref." : undefined;
  return [
    {
      ...common,
      ...(idDescription === undefined ? undefined : { description: idDescription }),
      schema: { type: "string", pattern },
    },
  ];
}

function queryParameters({ query }: Route): readonly Parameter[] {
  return Object.entries(query.properties ?? {}).map(([name, { description, ...schema }]) => ({
    name,
    in: "query" as const,
    required: query.required?.includes(name) ?? false,
    ...(description === undefined ? undefined : { description }),
    // A query has only strings, so the node validates a number by its digits.
    schema: isNumberPattern(schema.pattern) ? { type: "integer", format: "int64", minimum: 0 } : schema,
  }));
}

function sessionParameters(id: RouteId, { body }: Route): readonly Parameter[] {
  const { session } = routeResponses[id];
  if (session === undefined) return [];
  const isInBody = body?.properties?.["sessionId"] !== undefined;
  const description =
    session === "optional"
      ? "ID of the calling session, if any."
      : "ID of the calling session; keep it secret. May be sent in the body instead.";
  const required = session === "required" && !isInBody;
  return [
    {
      name: "Holdfast-Session",
      in: "header",
      required,
      description,
      schema: { type: "string", pattern: sessionIdPattern },
    },
  ];
}

function requestBodyOf(id: RouteId, { body }: Route): OpenApiOperation["requestBody"] {
  if (body === undefined || isEmpty(body)) return undefined;
  const required = (body.required?.length ?? 0) > 0 || (body.minProperties ?? 0) > 0;
  return { required, content: { [json]: { schema: id === "batch" ? batchSchema(body) : body } } };
}

function isEmpty({ properties, additionalProperties }: Schema): boolean {
  return additionalProperties === false && Object.keys(properties ?? {}).length === 0;
}

/**
 * Adds the operation schemas to the batch body. The validation schema omits them because each operation is
 * validated separately.
 */
function batchSchema(body: Schema): Schema {
  const operations = Object.entries(batchOperations).map(([op, schema]) => ({
    ...schema,
    properties: { ...schema.properties, op: { type: "string" as const, enum: [op] } },
  }));
  const list = { ...body.properties?.["operations"], maxItems: batchMax, items: { oneOf: operations } };
  return { ...body, properties: { operations: list } };
}

// ---- responses --------------------------------------------------------------------------------------------

const headers: OpenApiDocument["components"]["headers"] = {
  Node: { description: "Name of the responding node.", schema: { type: "string" } },
  RequestId: {
    description: "Request ID. Also the `instance` of a problem document.",
    schema: { type: "string" },
  },
  Cluster: { description: "Cluster ID, if the node is a cluster member.", schema: { type: "string" } },
  Term: { description: "Current Raft term, if the node is a cluster member.", schema: { type: "integer" } },
  Revision: {
    description: "Index of the last log entry that the node has applied.",
    schema: { type: "integer" },
  },
  Location: { description: "URL for the next request.", schema: { type: "string" } },
  Leader: { description: "Public URL of the leader.", schema: { type: "string" } },
  RetryAfter: {
    description: "Delay before a retry, in whole seconds. The body gives it in milliseconds.",
    schema: { type: "integer" },
  },
  Staleness: {
    description: "For a stale read: time since the node's state was last known to be current.",
    schema: { type: "integer" },
  },
};

function responsesOf(id: RouteId): Readonly<Record<string, Response>> {
  const { ok } = routeResponses[id];
  const responses: Record<string, Response> = {};
  for (const [status, name] of Object.entries(ok)) {
    responses[status] = {
      description: successDescriptions[status] ?? "Success.",
      headers: headersOf(id, Number(status)),
      content: {
        [mediaTypes[name] ?? json]: { schema: { $ref: `#/components/schemas/${name}` } },
      },
    };
  }
  const byStatus = new Map<number, ErrorCode[]>();
  for (const code of codesOf(id)) {
    const { status } = errorEntry(code);
    byStatus.set(status, [...(byStatus.get(status) ?? []), code]);
  }
  for (const [status, codes] of byStatus) {
    responses[String(status)] = {
      description: codes.map((code) => `${code}: ${errorCatalog[code].title}`).join("; "),
      headers: headersOf(id, status),
      content: { [problemJson]: { schema: problemSchema(codes) } },
    };
  }
  if (id === "connect")
    responses["101"] = { description: "The WebSocket connection is open.", headers: {}, content: {} };
  // This 503 response does not carry a problem document. Load balancers expect this status from a node that
  // is not ready.
  if (id === "readyz" || id === "stopz") {
    const schema: Schema = { $ref: "#/components/schemas/Unready" };
    responses["503"] = {
      description: id === "readyz" ? "The node is not ready." : "The node is not ready to stop.",
      headers: headersOf(id, 200),
      content: { [json]: { schema } },
    };
  }
  return responses;
}

const successDescriptions: Readonly<Record<string, string>> = {
  200: "Success.",
  201: "Created.",
  202: "Accepted. The outcome is pending.",
};

function problemSchema(codes: readonly ErrorCode[]): Schema {
  return {
    allOf: [
      { $ref: "#/components/schemas/Problem" },
      { type: "object", properties: { code: { type: "string", enum: codes } } },
    ],
  };
}

function headersOf(id: RouteId, status: number): Response["headers"] {
  const { by } = routeResponses[id];
  const named: [string, string][] = [
    ["Holdfast-Node", "Node"],
    ["Holdfast-Request-Id", "RequestId"],
    ["Holdfast-Cluster", "Cluster"],
    ["Holdfast-Term", "Term"],
    ["Holdfast-Revision", "Revision"],
  ];
  if (status === 307) named.push(["Location", "Location"], ["Holdfast-Leader", "Leader"]);
  if (status === 202 && id !== "transfer-leadership") named.push(["Location", "Location"]);
  if (status === 503 || status === 429) named.push(["Retry-After", "RetryAfter"]);
  const isStale = by === "read" && routeOf(id).query.properties?.["consistency"] !== undefined;
  if (status === 200 && isStale) named.push(["Holdfast-Staleness-Ms", "Staleness"]);
  return Object.fromEntries(named.map(([name, key]) => [name, { $ref: `#/components/headers/${key}` }]));
}
