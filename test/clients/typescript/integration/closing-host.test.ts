/** A client's host closes while an HTTP request is loading its credentials, before it has a socket. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import { tryNode } from "../../../../src/clients/typescript/routing/try.ts";
import { createConnectedHost } from "../../../../src/clients/typescript/transport/connection.ts";

it("a try that is ended before it is sent returns a failure", async () => {
  const host = createConnectedHost();
  const request = { method: "GET", path: "/v1/cluster", isDirect: true } as const;

  const result = tryNode(host, "http://127.0.0.1:1", request, { timeoutMs: 60_000 });
  host.close?.();

  expect(await result).toMatchObject({ failure: { kind: "broken", text: expect.stringContaining("abort") } });
});

it("a failover poll that is ended before it is sent leaves no unhandled rejection", async () => {
  const members: { id: string; http: string }[] = [];
  for (const id of ["n1", "n2"]) {
    // Rejects WebSockets, and never responds to a request for the locks.
    const server = createServer(({ url }, response) => {
      if (url === "/v1/connect") response.writeHead(404).end();
      else if (url !== "/v1/locks")
        response
          .writeHead(200, { "holdfast-node": id })
          .end(JSON.stringify({ term: 1, leader: "n1", members }));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close().closeAllConnections());
    members.push({ id, http: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  }
  const rejections: unknown[] = [];
  const record = (reason: unknown) => void rejections.push(reason);
  process.on("unhandledRejection", record);
  onTestFinished(() => void process.off("unhandledRejection", record));
  const [host, ended] = [createConnectedHost(), new AbortController()];
  const exchange: typeof host.exchange = (url, request) => {
    const response = host.exchange(url, request);
    if (url.includes("afterTerm")) {
      host.close?.();
      void response.catch(() => setImmediate(() => ended.abort(new Error("closed"))));
    }
    return response;
  };
  const endpoints = members.map(({ http }) => http);
  const requests = createRequests({ endpoints, timeoutMs: 60_000, host: { ...host, exchange } });
  await requests.learnMembers();

  const waiting = requests.request({ method: "GET", path: "/v1/locks", pollMs: 1_000, signal: ended.signal });

  await expect(waiting).rejects.toThrow("closed");
  expect(rejections).toEqual([]);
});
