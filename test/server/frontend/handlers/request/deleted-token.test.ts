/** A request that has waited is authorized again, because its access token may have been deleted meanwhile. */
import { expect, it, onTestFinished } from "vitest";
import { createContext } from "../../../../../src/server/frontend/handlers/context.ts";
import type { IncomingRequest } from "../../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../../src/server/frontend/handlers/local.ts";
import type { Identified } from "../../../../../src/server/frontend/listener/authenticate.ts";
import { DriverFixture } from "../../../node/harness.ts";
import { firstToken, optionsFor, rawConnection, securedAccess, startServer } from "../../harness.ts";

const grants = [{ role: "admin", names: "*" }] as const;

it.each([
  ["is deleted", 401, true],
  ["stays valid", 201, false],
])("if the token %s while the body is on its way, the request gets %i", async (_what, status, isDeleted) => {
  const server = await startServer({ http: { access: () => securedAccess } });
  onTestFinished(() => server.close());
  const asAdmin = { "holdfast-token": firstToken };
  const { token } = (await server.request("PUT", "/v1/tokens/leaked", { grants }, asAdmin)).body;
  const body = JSON.stringify({ grants });
  const headers = [
    "PUT /v1/tokens/successor HTTP/1.1",
    "host: 127.0.0.1",
    `holdfast-token: ${token}`,
    "content-type: application/json",
    `content-length: ${body.length}`,
    "expect: 100-continue",
    "connection: close",
  ];
  const connection = rawConnection(server.server.port, `${headers.join("\r\n")}\r\n\r\n`);
  await connection.receive((text) => text.includes("100 Continue"));

  if (isDeleted) await server.request("DELETE", "/v1/tokens/leaked", undefined, asAdmin);
  connection.socket.write(body);

  expect(await connection.receive()).toContain(`HTTP/1.1 ${status} `);
  expect(server.node.staleView().state.tokens.has("successor")).toBe(!isDeleted);
});

it("a batch's queued operation is rejected once the caller has lost its permission", () => {
  const fixture = new DriverFixture().lead();
  const sessionId = "0123456789abcdef";
  fixture.open(sessionId);
  fixture.settle();
  const queued: IncomingRequest[] = [];
  const context = createContext(optionsFor(fixture.node), undefined, undefined, {
    submit: (_class, request) => void queued.push(request),
  });
  let identified: Identified = { caller: { grants } };
  const operations = ["a", "b"].map((lock) => ({ op: "acquire", sessionId, lock }));
  let results: readonly { readonly status: number }[] = [];
  const request = { id: "1", method: "POST", target: "/v1/batch", body: { operations } };
  dispatchLocal(context, { ...request, identify: () => identified }, (_status, _headers, text) => {
    ({ results } = JSON.parse(String(text)));
  });

  queued.shift()?.handle();
  identified = { caller: { name: "reader", grants: [{ role: "read", names: "*" }] } };
  queued.shift()?.handle();
  fixture.settle();

  expect(results.map(({ status }) => status)).toEqual([200, 403]);
});
