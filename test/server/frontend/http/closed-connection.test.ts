/** A busy node can handle a request after its connection has closed. */
import { once } from "node:events";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { expect, it } from "vitest";
import { checkRequest } from "../../../../src/server/frontend/http/gate.ts";
import { ConnectionSlots } from "../../../../src/server/frontend/listener/connection-slots.ts";

it("a request on a closed connection does not signal the connection limit", async () => {
  const { socket } = new ConnectionSlots(10).add(new Socket());
  const message = Object.assign(new IncomingMessage(socket), {
    headers: { host: "localhost" },
    rawHeaders: ["Host", "localhost"],
  });
  const context = { options: { node: () => undefined, connections: 10 }, limits: {} };
  const target = { target: "/v1/locks", match: { kind: "route", id: "list-locks" } };

  await once(socket.destroy(), "close");

  expect(checkRequest(context as never, message, target as never, "ordinary").problem).toEqual({
    code: "bad-request",
    detail: "The connection has closed.",
  });
});
