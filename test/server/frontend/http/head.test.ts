/**
 * Tests HEAD requests, as sent by load balancers and `wget --spider`. A HEAD request gets the GET response
 * without its body, and never long-polls.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { templateOf } from "../../../../src/api/openapi.ts";
import { type RouteId, routeIds, routeOf } from "../../../../src/api/routes.ts";
import { type ServerFixture, startServer } from "../harness.ts";

const sessionId = "a-session-of-mine";
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
  await server.openSession({ sessionId, ttlMs: 60_000 });
  await server.request("PUT", "/v1/semaphores/pool", { capacity: 1 });
  for (const claimId of ["held", "waiting"]) {
    const body = { sessionId, claimId, lock: "a", waitMs: 60_000, pollMs: 0, onDisconnect: "keep" };
    await server.request("POST", "/v1/claims", body);
  }
});

afterAll(() => server.close());

function urlOf(id: RouteId): string {
  const template = templateOf(routeOf(id));
  const resourceId = template.startsWith("/v1/claims") ? "waiting" : sessionId;
  return (
    server.url +
    template.replace("{id}", resourceId).replace("{name}", template.includes("sem") ? "pool" : "a")
  );
}

const getRoutes = routeIds.filter((id) => routeOf(id).method === "GET" && id !== "get-backup");

it.each(getRoutes)("HEAD on %s matches GET and never long-polls", async (id) => {
  const isPoll = routeOf(id).query.properties?.["pollMs"] !== undefined;
  const get = await fetch(`${urlOf(id)}${isPoll ? "?pollMs=0" : ""}`);
  await get.text();

  // A long poll would take 25 s, which exceeds the test timeout.
  const head = await fetch(urlOf(id), { method: "HEAD" });

  expect([head.status, head.headers.get("content-type")]).toEqual([
    get.status,
    get.headers.get("content-type"),
  ]);
  // Between the two requests, times can change by a digit, and an uncommitted tick adds a line to the page.
  const lengths = [get, head].map(({ headers }) => Number(headers.get("content-length")));
  expect(Math.min(...lengths)).toBeGreaterThan(0.98 * Math.max(...lengths) - 5);
  expect(await head.text()).toBe("");
});

it("HEAD on the backup route is rejected with 405", async () => {
  const { status, headers } = await fetch(`${server.url}/v1/cluster/backup`, { method: "HEAD" });

  expect([status, headers.get("allow")]).toEqual([405, "GET"]);
});
