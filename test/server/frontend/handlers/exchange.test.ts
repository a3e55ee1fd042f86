import { expect, it } from "vitest";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import { ClientConnection, Exchange } from "../../../../src/server/frontend/handlers/exchange.ts";
import { optionsFor, stubNode } from "../harness.ts";

it("the server responds with 500 if a response body cannot be serialized", () => {
  const errors: unknown[] = [];
  const node = stubNode();
  const context = createContext(optionsFor(node, { internalError: (error) => void errors.push(error) }));
  const statuses: number[] = [];
  const request = {
    id: "1",
    headers: {},
    query: {},
    body: {},
    caller: { grants: [] },
    validateRequest: () => undefined,
  };
  const from = {
    request,
    respond: (status: number) => void statuses.push(status),
    connection: new ClientConnection(),
  };
  const exchange = new Exchange(context, from, { id: "get-cluster", node, target: "/", param: "" });
  const tooLong = new RangeError("Invalid string length");

  exchange.respond(200, {
    toJSON: () => {
      throw tooLong;
    },
  });

  expect({ statuses, errors, isOver: exchange.isOver }).toEqual({
    statuses: [500],
    errors: [tooLong],
    isOver: true,
  });
});
