import { expect, it } from "vitest";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { memoryBudgetsOf } from "../../../src/server/memory-budgets.ts";
import { memoryReportOf } from "../../../src/server/node/memory-report.ts";

it("ranks many consumers at most once in two seconds", () => {
  const state = createLockState();
  for (let i = 0; i < 200; i++) state.realmMemory.set(`pod-${i}`, { bytes: 1, textLength: 0 });
  const largest = () => memoryReportOf(state, memoryBudgetsOf(1 << 30)).consumers[0]?.name;
  const before = largest();

  state.realmMemory.set("(redis)", { bytes: 1_000, textLength: 0 });

  expect(largest()).toBe(before);
  state.now += 2_000;
  expect(largest()).toBe("(redis)");
});
