import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { createRequests } from "../../../../src/clients/typescript/routing/index.ts";

async function listen(handle?: RequestListener): Promise<string> {
  const server = createServer(handle).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it("a new client's read succeeds although its first two endpoints hang", async () => {
  const hung = [await listen(), await listen()];
  const members = hung.map((http, i) => ({ id: `n${i}`, http, role: "follower", state: "down" }));
  const leader = await listen((_, response) => {
    response.writeHead(200, { "content-type": "application/json", "holdfast-node": "n2" });
    response.end(JSON.stringify({ node: "n2", leader: "n2", term: 1, members }));
  });
  const requests = createRequests({ endpoints: [...hung, leader], timeoutMs: 10_000 });

  const response = await requests.request({ method: "GET", path: "/v1/locks", isDirect: true });

  expect(response.status).toBe(200);
});
