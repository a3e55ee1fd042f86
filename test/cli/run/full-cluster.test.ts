import { expect, it } from "vitest";
import { VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, failing } from "../../support/virtual/world.ts";

it.each(["POST sessions", "acquire"])("a run says once why it retries %s on a full cluster", async (kind) => {
  const world = await createWorld();
  const faults = failing(
    kind,
    { status: 503, body: { code: "overloaded", reason: "claims", detail: "No memory." } },
    3,
  );

  const run = new VirtualRun(world, "run job -w 1m", { faults, workMs: 100 });

  expect(await world.until(run.ended)).toBe(0);
  expect(run.stderr.match(/No memory/g)).toHaveLength(1);
});
