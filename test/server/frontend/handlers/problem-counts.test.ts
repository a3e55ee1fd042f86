/**
 * Tests that every error is counted exactly once, whether it occurs in a standalone request, inside a batch,
 * or before the request is parsed.
 */
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { rawConnection, type ServerFixture, startServer } from "../harness.ts";

let server: ServerFixture;
let sessionId: string;
const counted: string[] = [];

beforeAll(async () => {
  server = await startServer({ http: { onRejection: (code) => void counted.push(code) } });
  sessionId = await server.openSession();
});

afterAll(() => server.close());
beforeEach(() => void counted.splice(0));

it("the error counter includes errors from a handler, the router and body validation", async () => {
  await server.request("GET", "/v1/claims/nobody", undefined, { "holdfast-session": sessionId });
  await server.request("GET", "/nowhere");
  await server.request("POST", "/v1/claims", { sessionId, lock: 7 });
  await server.request("GET", "/v1/locks/free");

  expect(counted).toEqual(["not-found", "not-found", "invalid"]);
});

it("the error counter includes each failed operation of a batch that returns 200", async () => {
  const { status } = await server.request("POST", "/v1/batch", {
    operations: [
      { op: "acquire", lock: "a", sessionId, claimId: "batch-a" },
      { op: "acquire", lock: "a", sessionId, claimId: "batch-b" },
      { op: "get", claimId: "nobody" },
    ],
  });

  expect(status).toBe(200);
  expect(counted.sort()).toEqual(["locked", "not-found"]);
});

it("the error counter records malformed HTTP as bad-request", async () => {
  await rawConnection(server.server.port, "nonsense\r\n\r\n").receive();

  expect(counted).toEqual(["bad-request"]);
});
