/** Tests the leader's side of forwarding when the member stops reading, a client errs or leadership ends. */
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import type { OtherMembers } from "../../../../src/server/frontend/handlers/contract.ts";
import { ForwardedClients } from "../../../../src/server/frontend/proxy/forwarded-clients.ts";
import type {
  ForwardedFrames,
  ForwardedResponses,
} from "../../../../src/server/frontend/proxy/forwarding.ts";
import type { HoldfastNode } from "../../../../src/server/node/contract.ts";
import { optionsFor, stubNode } from "../harness.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate"] }));
afterEach(() => void vi.useRealTimers());

const caller = { address: "127.0.0.1", headers: {} };
const request = JSON.stringify({ n: 1, method: "POST", path: "/v1/sessions", body: {} });

function start() {
  const state = { isLeading: true, isReading: true };
  const propose = vi.fn<HoldfastNode["propose"]>((_proposal, reply) => reply({ kind: "indeterminate" }));
  const node = stubNode({
    propose,
    notLeading: () => (state.isLeading ? undefined : { kind: "not-leader", leader: "n2" }),
  });
  const responses: ForwardedResponses["answers"][number][] = [];
  const send = (_member: string, text: string): boolean => {
    if (state.isReading) responses.push(...(JSON.parse(text) as ForwardedResponses).answers);
    return state.isReading;
  };
  const clients = new ForwardedClients(createContext(optionsFor(node)), { send } as OtherMembers, {
    newId: () => "id",
  });
  const forward = (...frames: ForwardedFrames["frames"]): void => {
    clients.handleMessage("n2@1", { link: 1, frames });
    vi.advanceTimersByTime(200);
  };
  return { state, propose, responses, forward };
}

describe("responses that a member does not read", () => {
  it("are sent once when it resumes, except to clients that have disconnected", () => {
    const { state, responses, forward } = start();
    state.isReading = false;
    for (const client of [1, 2, 3]) forward([client, request, caller]);
    forward([2, null]);

    state.isReading = true;
    vi.advanceTimersByTime(200);

    expect(responses.map(([client]) => client)).toEqual([1, 3]);
  });

  it("are dropped when leadership ends", () => {
    const { state, propose, responses, forward } = start();
    state.isReading = false;
    forward([1, request, caller]);

    Object.assign(state, { isReading: true, isLeading: false });
    vi.advanceTimersByTime(200);

    expect([propose.mock.calls.length, responses, vi.getTimerCount()]).toEqual([1, [], 0]);
  });
});

it("a malformed frame closes only its own client, whose later frames are not executed", () => {
  const { propose, responses, forward } = start();

  forward([1, "{", caller], [1, request], [2, request, caller]);

  expect(responses.map(([client, text]) => [client, text])).toEqual([
    [1, null],
    [2, expect.stringContaining("indeterminate")],
  ]);
  expect(propose).toHaveBeenCalledOnce();
});
