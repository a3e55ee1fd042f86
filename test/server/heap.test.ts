/** Tests when and how far the two generations may grow. */
import { describe, expect, it } from "vitest";
import { oldGrowthPercent, YoungGenerationPolicy } from "../../src/server/heap.ts";

const mib = 2 ** 20;

/** Returns the decision after each of `count` collections. */
function collect(
  policy: YoungGenerationPolicy,
  count: number,
  usedMiB: number,
  capacityMiB: number,
  everyMs = 100,
) {
  return Array.from({ length: count }, () => policy.mayGrow(usedMiB * mib, capacityMiB * mib, everyMs));
}

describe("the young generation", () => {
  it("grows freely to 16 MiB semi-spaces, and again after V8 has shrunk it", () => {
    const policy = new YoungGenerationPolicy();

    expect([1, 7.9, 15.8, 1].flatMap((capacity) => collect(policy, 1, 0.1, capacity))).toEqual([
      true,
      true,
      false,
      true,
    ]);
  });

  it("stops at 8 MiB semi-spaces under a small memory budget", () => {
    const policy = new YoungGenerationPolicy(256 * mib);

    expect([3.9, 7.9].map((capacity) => collect(policy, 20, 3, capacity).includes(true))).toEqual([
      true,
      false,
    ]);
  });

  it("does not grow for isolated crowded collections", () => {
    const policy = new YoungGenerationPolicy();

    const decisions = [8, 1, 8, 1, 8].flatMap((used) => collect(policy, 2, used, 16));

    expect(decisions).not.toContain(true);
  });

  it.each([8, 16])("does not grow beyond %i MiB while collections are rare", (capacity) => {
    expect(collect(new YoungGenerationPolicy(), 20, 5, capacity, 2_000)).not.toContain(true);
  });

  it("grows one step for every three crowded collections", () => {
    const policy = new YoungGenerationPolicy();

    expect(collect(policy, 20, 5, 16).indexOf(true)).toBe(2);
    expect(collect(policy, 20, 5, 32).indexOf(true)).toBe(2);
    expect(collect(policy, 100, 5, 64)).not.toContain(true);
  });
});

describe("the old generation", () => {
  it("grows by half under light load", () => {
    expect(oldGrowthPercent(1 * mib, 25 * mib)).toBe(50);
  });

  it.each([
    [25, 300],
    [128, 100],
    [500, 50],
  ])("with %i MiB of live data, grows by %i percent under heavy load", (liveMiB, percent) => {
    expect(oldGrowthPercent(4 * mib, liveMiB * mib)).toBe(percent);
  });
});
