/** A caller who guesses at the API is told what to send instead. */
import { expect, it, onTestFinished } from "vitest";
import { startServer } from "../../harness.ts";

it.each([
  ["POST", "/v1/locks/demo:release", 404, "DELETE /v1/claims/ID"],
  ["POST", "/v1/claims/mine:release", 404, "DELETE /v1/claims/ID"],
  ["DELETE", "/v1/locks/demo", 405, "DELETE /v1/claims/ID"],
  ["DELETE", "/v1/claims/demo", 200, "still held. To release"],
  ["GET", "/locks", 404, "/openapi.json"],
  ["GET", "/v1/history?since=12h", 422, "such as 2027-01-31T00:00:00Z"],
] as const)("%s %s gets %d and a remedy", async (method, path, status, remedy) => {
  const server = await startServer();
  onTestFinished(() => server.close());
  const [sessionId, other] = [await server.openSession(), await server.openSession()];
  await server.request("POST", "/v1/locks/demo:acquire", { sessionId, claimId: "mine" });
  await server.request("POST", "/v1/locks/secret:acquire", { sessionId: other });

  const response = await server.request(method, path, method === "GET" ? undefined : { sessionId });

  expect([response.status, JSON.stringify(response.body)]).toEqual([status, expect.stringContaining(remedy)]);
  expect((await server.request("DELETE", "/v1/claims/secret", { sessionId })).body).not.toHaveProperty(
    "hint",
  );
});
