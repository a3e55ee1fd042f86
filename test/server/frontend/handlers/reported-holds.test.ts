/** The leader cancels a disconnected client's grant only if no confirmed read has shown it. */
import { expect, it } from "vitest";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import { immediateQueue } from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../src/server/frontend/handlers/local.ts";
import { DriverFixture } from "../../node/harness.ts";
import { optionsFor } from "../harness.ts";

const sessionId = "0123456789abcdef";
const identify = () => ({ caller: { grants: [{ role: "admin", names: "*" }] } }) as const;

it.each([
  ["/v1/locks/a", "held"],
  [`/v1/sessions/${sessionId}`, "held"],
  ["/v1/locks/a?consistency=stale", "ended"],
])("after a read of %s, an abandoned grant is %s", (target, state) => {
  const fixture = new DriverFixture().lead();
  const context = createContext(optionsFor(fixture.node), undefined, undefined, immediateQueue);
  fixture.open(sessionId);
  fixture.acquire(sessionId, "c");
  fixture.acquire(sessionId, "d", 5_000);
  fixture.release(sessionId, "c");
  fixture.settle();
  dispatchLocal(context, { id: "1", method: "GET", target, identify }, () => undefined);
  fixture.settle();

  fixture.node.abandon("d");
  fixture.settle();

  expect(fixture.claimState("d")).toBe(state);
});
