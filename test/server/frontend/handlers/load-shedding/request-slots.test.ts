/** Tests that one caller cannot occupy all in-flight request slots. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { openFrames } from "../../frame-client.ts";
import { firstToken, type ServerFixture, securedAccess, startServer } from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  const access = () => ({ ...securedAccess, anonymous: () => "admin" as const });
  server = await startServer({ limits: { requests: 40 }, http: { access } });
});

afterAll(() => server.close());

it("one caller's waiting requests cannot use up the in-flight request limit, and stop counting when the caller disconnects", async () => {
  const greedy = await openFrames(server.url);
  const sessionId = await server.openSession();
  const path = "/v1/locks/x:acquire";
  await server.request("POST", path, { sessionId });
  const rejections = () => greedy.frames.flat().filter(({ status }) => status === 503);

  for (let n = 1; n <= 60; n++) greedy.send({ n, method: "POST", path, body: { sessionId, waitMs: 60_000 } });
  await until(() => greedy.frames.flat().length === 60);
  const rejected = rejections();
  const own = await server.request("GET", "/v1/locks/x");
  const other = await server.request("GET", "/v1/locks/x", undefined, { "holdfast-token": firstToken });
  greedy.socket.terminate();
  await until(() => server.node.staleView().state.waitingCount === 0);
  const later = await server.request("GET", "/v1/locks/x");

  expect(rejected.length).toBeGreaterThan(20);
  expect(rejected[0]?.body).toMatchObject({ code: "overloaded", reason: "requests" });
  expect([own.status, other.status, later.status]).toEqual([503, 200, 200]);
});
