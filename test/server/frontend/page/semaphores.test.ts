/** Tests the semaphore table on the status page's overview, as rendered by a real node. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { type ServerFixture, startServer } from "../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

async function pageText(): Promise<string> {
  const html = await (await fetch(`${server.url}/`)).text();
  return html.replace(/<[^>]*>/g, " ").replace(/\s+/g, " ");
}

it("the status page lists used and idle semaphores, and indicates when the list is truncated", async () => {
  expect(await pageText()).not.toContain("In use");
  const sessionId = "a-session-for-the-page";
  await server.request("POST", "/v1/sessions", { sessionId });
  await server.request("PUT", "/v1/semaphores/idle", { capacity: 1_000 });
  await server.request("POST", "/v1/semaphores/db:acquire", { sessionId, permits: 2, capacity: 3 });
  const waiter = { sessionId, permits: 2, waitMs: 60_000, pollMs: 0, onDisconnect: "keep" };
  await server.request("POST", "/v1/semaphores/db:acquire", waiter);

  expect(await pageText()).toMatch(/Semaphores Name In use Waiting db 2 of 3 1 idle 0 of 1\D000 0/);

  for (let i = 0; i < 20; i++) await server.request("PUT", `/v1/semaphores/more/${i}`, { capacity: 1 });

  expect(await pageText()).toContain("Semaphores (first 20, by name)");
});
