/** Tests that a batch in flight stays attached to the claims it requests (Guarantees §3, connection loss). */
import { expect, it } from "vitest";
import { until } from "../../../../support/wait.ts";
import { delegate, rawConnection, startServer } from "../../harness.ts";

function formatPost(path: string, body: object): string {
  const json = JSON.stringify(body);
  return `POST ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: ${json.length}\r\n\r\n${json}`;
}

it("a claim stays queued while its batch is in flight, even if another request for that claim disconnects", async () => {
  let stuck = 0;
  let held = 0;
  const server = await startServer({
    wrap: (node) =>
      delegate(node, {
        propose(proposal, reply) {
          if (proposal.kind === "acquire" && proposal.resources[0]?.name === "stuck") stuck++;
          else node.propose(proposal, reply);
        },
        watchClaim(claimId, listener) {
          held++;
          return node.watchClaim(claimId, listener);
        },
      }),
  });
  const sessionId = await server.openSession();
  await server.request("POST", "/v1/claims", { sessionId, lock: "a" });
  const acquire = { sessionId, claimId: "w", lock: "a", waitMs: 60_000, onDisconnect: "cancel" };
  const operations = [
    { op: "acquire", ...acquire },
    { op: "acquire", sessionId, lock: "stuck" },
  ];
  const batch = rawConnection(server.server.port, formatPost("/v1/batch", { operations }));
  const { claims } = server.node.staleView().state;
  await until(() => stuck === 1 && claims.get("w")?.state === "waiting");
  const single = rawConnection(server.server.port, formatPost("/v1/claims", acquire));
  await until(() => held === 1);

  single.socket.end();
  await single.receive();
  // Once later requests complete, any command that the disconnect caused has been applied.
  await server.openSession();
  await server.openSession();
  const stateInFlight = claims.get("w")?.state;
  batch.socket.destroy();
  await until(() => claims.get("w")?.state === "ended");

  expect(stateInFlight).toBe("waiting");
  await server.close();
});
