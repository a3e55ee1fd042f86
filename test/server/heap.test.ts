/** Tests when the young generation may grow. */
import { describe, expect, it } from "vitest";
import { YoungGenerationPolicy } from "../../src/server/heap.ts";

const mib = 2 ** 20;

/** Returns the decision after each of `count` collections. */
function collect(policy: YoungGenerationPolicy, count: number, usedMiB: number, capacityMiB: number) {
  return Array.from({ length: count }, () => policy.mayGrow(usedMiB * mib, capacityMiB * mib));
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

  it("does not grow for bursts", () => {
    const policy = new YoungGenerationPolicy();

    const decisions = [8, 1, 8, 1, 8].flatMap((used) => collect(policy, 10, used, 16));

    expect(decisions).not.toContain(true);
  });

  it("grows one step at a time while it stays crowded", () => {
    const policy = new YoungGenerationPolicy();

    expect(collect(policy, 20, 5, 16).indexOf(true)).toBe(15);
    expect(collect(policy, 20, 5, 32).indexOf(true)).toBe(15);
    expect(collect(policy, 100, 5, 64)).not.toContain(true);
  });
});
