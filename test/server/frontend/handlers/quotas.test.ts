/**
 * Tests that exceeding a quota gives a definite rejection that names the limit, and that the node keeps
 * serving.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../../support/wait.ts";
import {
  type ApiTestResponse,
  delegate,
  rawConnection,
  type ServerFixture,
  startServer,
} from "../harness.ts";

const waiters = 20;
let server: ServerFixture;
/** The number of long polls that the server is holding. */
let openPolls = 0;

beforeAll(async () => {
  server = await startServer({
    settings: { waitersPerName: waiters },
    http: { connections: 400 },
    wrap: (node) =>
      delegate(node, {
        watchClaim(claimId, listener) {
          const stop = node.watchClaim(claimId, listener);
          openPolls++;
          return () => {
            openPolls--;
            stop();
          };
        },
      }),
  });
});

afterAll(() => server.close());

function acquire(body: object): Promise<ApiTestResponse> {
  return server.request("POST", "/v1/claims", { pollMs: 0, onDisconnect: "keep", ...body });
}

describe("a node under load", () => {
  it("queues concurrent waiters up to waitersPerName and rejects the rest with 429", async () => {
    const holder = await server.openSession();
    await acquire({ sessionId: holder, claimId: "held", lock: "hot" });
    const one = await server.openSession();
    const two = await server.openSession();

    const responses = await Promise.all(
      Array.from({ length: 50 }, (_, i) =>
        acquire({ sessionId: i % 2 === 0 ? one : two, claimId: `hot-${i}`, lock: "hot", waitMs: 60_000 }),
      ),
    );
    const shown = await server.request("GET", "/v1/locks/hot");

    expect(responses.filter(({ status }) => status === 202)).toHaveLength(waiters);
    const rejected = responses.filter(({ status }) => status === 429).map(({ body }) => body);
    expect(rejected).toHaveLength(30);
    for (const body of rejected) expect(body).toMatchObject({ limit: "waitersPerName", max: waiters });
    expect(shown.body["queueLength"]).toBe(waiters);
  });

  it("completes every remaining long poll on a claim after half of the pollers disconnect", async () => {
    const holder = await server.openSession();
    const mine = await server.openSession();
    await acquire({ sessionId: holder, claimId: "long-held", lock: "long" });
    await acquire({ sessionId: mine, claimId: "long", lock: "long", waitMs: 60_000 });
    const polls = Array.from({ length: 200 }, () =>
      rawConnection(server.server.port, "GET /v1/claims/long HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"),
    );
    await until(() => openPolls === 200);

    for (const { socket } of polls.slice(0, 100)) socket.destroy();
    await until(() => openPolls === 100);
    await server.request("DELETE", "/v1/claims/long-held", { sessionId: holder });
    const responses = await Promise.all(
      polls.slice(100).map((poll) => poll.receive((text) => text.includes('"state":"held"'))),
    );

    expect(responses.filter((text) => text.includes('"state":"held"'))).toHaveLength(100);
    for (const { socket } of polls) socket.destroy();
  });
});
