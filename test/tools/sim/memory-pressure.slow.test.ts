/** The two mutants named "memory pressure …" show that these runs can fail. */
import { expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { memoryPressurePlan as plan } from "./plan.ts";
import { addRun, neverIn, noTotals } from "./totals.ts";
import { run } from "./world.ts";

it("no delayed duplicate is granted while leaders forget claims for lack of memory", async () => {
  const totals = noTotals();

  // Not every seed has both events, so one is fixed.
  for (const seed of [2, ...testSeeds(scaled(20))]) addRun(totals, await run(seed, { plan }));

  expect(totals.failed, `npm run sim -- --trace --plan '${JSON.stringify(plan)}' --seed SEED`).toEqual([]);
  expect(neverIn(totals, ["claims forgotten under pressure", "duplicate of a forgotten claim"])).toEqual([]);
});
