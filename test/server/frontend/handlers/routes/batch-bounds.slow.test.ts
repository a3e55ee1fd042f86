/**
 * Tests the bounds on a batch's memory use and response size. A batch allows one keepalive per session and
 * reports at most one session's worth of ended holds.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { type Json, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { batchBytes: 1_048_576 } });
});

afterAll(() => server.close());

async function batch(operations: readonly object[]): Promise<readonly { status: number; body: Json }[]> {
  const { status, body } = await server.request("POST", "/v1/batch", { operations });
  expect(status).toBe(200);
  return body["results"] as { status: number; body: Json }[];
}

/**
 * Opens a session with `count` ended holds. Each hold reached its max-hold limit, but its end has not been
 * reported yet.
 */
async function sessionWithEndedHolds(count: number): Promise<string> {
  const sessionId = await server.openSession({ ttlMs: 600_000 });
  for (let from = 0; from < count; from += 250) {
    const numbers = Array.from({ length: Math.min(250, count - from) }, (_, i) => from + i);
    let claims = numbers.map((i) => ({
      op: "acquire",
      sessionId,
      lock: `${sessionId}/${i}`,
      maxHoldMs: 1,
    }));
    // On a slow disk, the leader sheds some of them.
    while (claims.length > 0) {
      const results = await batch(claims);
      claims = claims.filter((_, i) => results[i]?.body["code"] === "overloaded");
    }
  }
  await until(() => server.node.staleView().state.heldCount === 0);
  return sessionId;
}

it("a batch rejects a second keepalive for the same session", async () => {
  const sessionId = await server.openSession();

  const [first, second] = await batch([
    { op: "keepalive", sessionId },
    { op: "keepalive", sessionId },
  ]);

  expect(first?.status).toBe(200);
  expect(second).toMatchObject({ status: 422, body: { errors: [{ path: "/sessionId" }] } });
});

it("a batch never truncates a keepalive's list of ended holds, and fails the keepalive as retryable if the list does not fit", async () => {
  const sessions = [await sessionWithEndedHolds(6_000), await sessionWithEndedHolds(6_000)];

  const [first, second] = await batch(sessions.map((sessionId) => ({ op: "keepalive", sessionId })));
  const alone = await server.request("POST", `/v1/sessions/${sessions[1]}:keepalive`);

  expect(first?.body["ended"]).toHaveLength(6_000);
  expect(second).toMatchObject({ status: 503, body: { code: "indeterminate", retryable: true } });
  expect(alone.body["ended"]).toHaveLength(6_000);
});
