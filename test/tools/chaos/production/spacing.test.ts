import { describe, expect, it, onTestFinished, vi } from "vitest";
import { present } from "../../../../src/base/assert.ts";
import { createPrng } from "../../../../src/base/prng.ts";
import { pause } from "../../../support/wait.ts";
import { fleetStart } from "./fleets.ts";
import { issuerOutage } from "./incidents.ts";
import { outages } from "./outages.ts";
import { backUp, deploy } from "./routine.ts";
import { withSpacing } from "./spacing.ts";

describe("two events of 20 s that are due together", () => {
  it.each([
    ["deploy", 0, "short-hang-all", 25],
    ["deploy", 0, "quorum-lost", 25],
    ["short-hang-all", 5, "deploy", 25],
    ["quorum-lost", 5, "deploy", 5],
    ["short-hang-all", 5, "backup", 0],
    ["short-hang-all", 5, "issuer-outage", 25],
    ["issuer-outage", 0, "short-hang-all", 25],
    ["issuer-outage", 0, "fleet-start", 25],
    ["issuer-outage", 0, "quorum-lost", 5],
    ["issuer-outage", 0, "deploy", 0],
  ])("start %s after %i s, and %s after %i s", async (first, firstStart, second, secondStart) => {
    vi.useFakeTimers({ now: 0 });
    onTestFinished(() => void vi.useRealTimers());
    const events = new Map(
      [deploy, backUp, fleetStart, issuerOutage, ...outages].map((event) => [event.name, event]),
    );
    const starts: Record<string, number> = {};
    const play = withSpacing(({ name }) => {
      starts[name] = Date.now() / 1_000;
      return pause(20_000);
    });

    for (const name of [first, second]) void play(present(events.get(name), name), createPrng(1, name));
    await vi.runAllTimersAsync();

    expect(starts).toEqual({ [first]: firstStart, [second]: secondStart });
  });
});
