/** Tests requests that are interrupted midway: by overload, a shutdown, a leader change, lag or a bug. */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import { dispatch } from "../../../../src/server/frontend/handlers/dispatch.ts";
import { ClientConnection } from "../../../../src/server/frontend/handlers/exchange.ts";
import { Frames } from "../../../../src/server/frontend/handlers/frames.ts";
import type { HandlerRequest } from "../../../../src/server/frontend/handlers/handler-request.ts";
import type { IncomingRequest } from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../src/server/frontend/handlers/local.ts";
import { sendBackupFrom } from "../../../../src/server/frontend/handlers/routes/backup.ts";
import { DriverFixture } from "../../node/harness.ts";
import { appFor, followerOf, optionsFor, stubNode } from "../harness.ts";

const caller = { grants: [{ role: "admin", names: "*" }] } as const;
const identify = () => ({ caller });

/** Creates a node whose request queue runs nothing by itself. */
function start() {
  const node = stubNode({ read: (reply) => reply({ kind: "confirmed", view: node.staleView() }) });
  const internalError = vi.fn();
  const context = createContext(optionsFor(node, { internalError }));
  const queued: IncomingRequest[] = [];
  context.requestQueue.submit = (_class, request) => void queued.push(request);
  const bodies: unknown[] = [];
  const respond: HandlerRequest["respond"] = (_status, _headers, text) =>
    void bodies.push(JSON.parse(String(text)));
  const send = (method: string, target: string, body?: object) =>
    dispatchLocal(context, { id: "1", method, target, body, identify }, respond);
  return { node, context, internalError, queued, bodies, respond, send };
}

describe("a batch's operation", () => {
  const batch = { operations: [{ op: "release", sessionId: "the-session-of-this-test", claimId: "c" }] };

  it("has its own error if the request queue is full", () => {
    const { send, queued, bodies } = start();
    send("POST", "/v1/batch", batch);

    queued[0]?.reject();

    expect(bodies).toMatchObject([{ results: [{ body: { code: "overloaded" } }] }]);
  });

  it("that is still queued at shutdown never runs", () => {
    const { node, context, send, queued, bodies } = start();
    node.propose = vi.fn();
    send("POST", "/v1/batch", batch);

    for (const exchange of context.inFlight) exchange.sendShuttingDown();
    queued[0]?.handle();

    expect(bodies).toMatchObject([{ code: "indeterminate" }]);
    expect(node.propose).not.toHaveBeenCalled();
  });
});

it("a confirmed read is redirected if leadership ends while it is queued", () => {
  const { node, send, queued, bodies } = start();
  send("GET", "/v1/locks/a");

  node.notLeading = () => ({ kind: "not-leader", leader: "n2" });
  queued[0]?.handle();

  expect(bodies).toMatchObject([{ code: "not-leader" }]);
});

it.each(["/v1/claims/d", "/v1/sessions/the-session-of-this-test/claims?since=99"])(
  "a poll of %s waits for its turn when leadership ends",
  (target) => {
    const { node, send, queued, bodies } = start();
    const fixture = new DriverFixture().lead();
    fixture.open("the-session-of-this-test");
    for (const id of ["c", "d"]) fixture.acquire("the-session-of-this-test", id, 1_000);
    fixture.settle();
    let endTerm = () => {};
    node.staleView = () => fixture.node.staleView();
    node.leaderView = node.staleView;
    node.watchSession = (_id, listener) => {
      endTerm = () => listener(undefined);
      return () => {};
    };
    node.watchClaim = (id, listener) => node.watchSession(id, () => listener(undefined, node.staleView()));
    send("GET", target);
    queued.shift()?.handle();

    node.status = () => followerOf("n2");
    endTerm();
    expect(bodies).toEqual([]);
    queued.shift()?.handle();

    expect(bodies).toMatchObject([{ code: "not-leader" }]);
  },
);

it("an in-process request is rejected during shutdown", () => {
  const { context, send, bodies } = start();
  context.isClosing = true;

  send("GET", "/v1/locks/a");

  expect(bodies).toMatchObject([{ code: "shutting-down" }]);
});

describe("an HTTP request is rejected", () => {
  it("if the request queue is full", async () => {
    const { app, context } = appFor(stubNode());
    context.requestQueue.submit = (_class, request) => request.reject();

    expect((await app.inject("/v1/locks/a")).json()).toMatchObject({
      code: "overloaded",
      reason: "requests",
    });
  });

  it("during shutdown, when the node is live but not ready", async () => {
    const { app, context } = appFor(stubNode());
    context.isClosing = true;

    const responses = await Promise.all(["/openapi.json", "/readyz", "/livez"].map((url) => app.inject(url)));

    expect(responses.map(({ statusCode }) => statusCode)).toEqual([503, 503, 200]);
  });
});

it("a follower that does not catch up with the leader serves no backup", () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const { context, bodies, respond } = start();
  const incoming: HandlerRequest = {
    request: { id: "1", headers: {}, query: {}, body: {}, caller, validateRequest: () => undefined },
    match: { kind: "route", id: "get-backup", param: "" },
    target: "/v1/cluster/backup",
    authorization: { caller, problem: undefined, needsConfirmedRead: false },
    identify,
    connection: new ClientConnection(),
    respond,
    handler: (exchange) => sendBackupFrom(exchange, incoming, 100),
  };

  dispatch(context, incoming);
  vi.advanceTimersByTime(10_000);

  expect(bodies).toMatchObject([{ code: "no-leader", detail: expect.stringContaining("behind the leader") }]);
});

it("an abandoned history search is cancelled without another step", async () => {
  const { historySearches } = start().context;
  const search = { step: vi.fn(), cancel: vi.fn() };

  const result = await new Promise((resolve) => historySearches.run("", search, () => true, resolve));

  expect([result, search.step.mock.calls.length, search.cancel.mock.calls.length]).toEqual([undefined, 0, 1]);
});

describe("an exception outside a WebSocket's requests", () => {
  function handleFrameWith(error: Error) {
    const { context, internalError } = start();
    context.requestQueue.submit = () => {
      throw error;
    };
    const carrier = { nowMs: () => 0, unread: () => 0, send: vi.fn(), afterTurn: vi.fn(), close: vi.fn() };
    new Frames(context, carrier, "1", { identify, address: "127.0.0.1" }).handleFrame('{"n":1}');
    return { close: carrier.close, internalError };
  }

  it("is reported, and closes the connection", () => {
    const { close, internalError } = handleFrameWith(new Error("a bug"));

    expect(close).toHaveBeenCalledWith(1011, "internal server error");
    expect(internalError).toHaveBeenCalledOnce();
  });

  it("is rethrown if it is an invariant violation", () => {
    expect(() => handleFrameWith(new InvariantError("broken"))).toThrow(InvariantError);
  });
});
