import { expect, it } from "vitest";
import { runCycles } from "./cycles.ts";
import type { CyclesSpec } from "./spec.ts";

it.each([
  [{ contended: true, permits: 0 }, 1, "has 2 holders"],
  [{ contended: true, permits: 2 }, 1, "has 3 holders"],
  [{ contended: true, permits: 0 }, 0, "did not increase"],
])("the benchmark fails on a broken lock: %j, fencing tokens in steps of %i", async (spec, step, message) => {
  let fence = 1;
  const client = { lock: async () => ({ fence: (fence += step), release: async () => {} }) };

  await expect(runCycles(spec as CyclesSpec, [client, client, client], () => {})).rejects.toThrow(message);
});
