import { afterEach, expect, it, vi } from "vitest";
import { memoryBudgetsOf } from "../../src/server/memory-budgets.ts";

const mib = 2 ** 20;
afterEach(() => vi.restoreAllMocks());

it.each([
  { configured: 0, cgroup: 1_024, heap: 4_096, state: 176 },
  { configured: 512, cgroup: 1_024, heap: 4_096, state: 48 },
  { configured: 240, cgroup: 0, heap: 4_096, state: 20 },
  { configured: 0, cgroup: 0, heap: 256, state: 128 },
])("the state's budget in MiB follows from %j", ({ configured, cgroup, heap, state }) => {
  vi.spyOn(process, "constrainedMemory").mockReturnValue(cgroup * mib);

  expect(Math.round(memoryBudgetsOf(configured * mib, heap * mib).stateBytes / mib)).toBe(state);
});
