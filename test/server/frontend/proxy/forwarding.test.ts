/** Tests when a follower sends its clients' frames to the leader. */
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import type { OtherMembers } from "../../../../src/server/frontend/handlers/contract.ts";
import { parseFrame } from "../../../../src/server/frontend/handlers/parse-frame.ts";
import { type ConnectedClient, Forwarding } from "../../../../src/server/frontend/proxy/forwarding.ts";
import { optionsFor, stubNode } from "../harness.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate"] }));
afterEach(() => void vi.useRealTimers());

it.each([{}, { seen: 0 }, { seen: 7 }])(
  "keepalives with the body %j share one message to the leader",
  (body) => {
    const context = createContext(
      optionsFor(stubNode({ notLeading: () => ({ kind: "not-leader", leader: "n2" }) })),
    );
    const sizes: number[] = [];
    const members: Partial<OtherMembers> = {
      leader: () => "n2@1",
      send: (_member, text) => sizes.push(JSON.parse(text).frames.length) > 0,
    };
    const forwarding = new Forwarding(context, members as OtherMembers);
    const caller = { address: "127.0.0.1", headers: {}, identify: () => ({ caller: { grants: [] } }) };
    const text = JSON.stringify({
      n: 1,
      method: "POST",
      path: "/v1/sessions/session-of-a-holder:keepalive",
      body,
    });
    expect(forwarding.canForward()).toBe(true);

    for (let i = 0; i < 5; i++) {
      forwarding.add({ caller } as unknown as ConnectedClient).take(parseFrame(text, caller, context));
      vi.advanceTimersByTime(10);
    }

    expect(sizes).toEqual([5]);
  },
);
