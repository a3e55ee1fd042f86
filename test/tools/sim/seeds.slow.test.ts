/** Whole simulated runs with directed plans. The seeds are fixed, because each must reach a rare event. */
import { describe, expect, it } from "vitest";
import { scaled, shareOf } from "../../support/scale.ts";
import { run } from "./world.ts";

describe("cluster settings", () => {
  it("can be changed under load and during crashes without violating any guarantee", async () => {
    let changed = 0;
    for (let seed = 6; seed < 6 + scaled(6); seed++) {
      const plan = {
        faults: ["crash", "fuse", "transfer"],
        members: 3,
        faultyMs: 15_000,
        everyMs: 1_300,
      } as const;
      const { violation, counts } = await run(seed, { plan });
      expect(violation?.message, `seed ${seed}`).toBeUndefined();
      changed += counts["settings changed"] ?? 0;
    }
    expect(changed).toBeGreaterThan(scaled(10));
  });
});

describe("fencing", () => {
  it("rejects a paused client's stale write, and the checker detects that write if fencing is disabled", async () => {
    const plan = {
      faults: ["client-pause"],
      jobRunners: 0,
      traits: [],
      members: 3,
      locks: 1,
      pools: 0,
      clients: 6,
      threads: 1,
      thinkMs: 1,
      holdMs: 300,
      everyMs: 400,
      faultyMs: 40_000,
      loss: 0,
    } as const;
    const rules = new Set<string | undefined>();
    let rejected = 0;
    for (let seed = 18; seed < 18 + scaled(6); seed++) {
      rules.add((await run(seed, { plan: { ...plan, isFenced: false } })).violation?.rule);
      const fenced = await run(seed, { plan });
      expect(fenced.violation?.message, `seed ${seed}`).toBeUndefined();
      rejected += fenced.counts["stale use refused"] ?? 0;
    }

    expect([...rules].some((rule) => rule?.startsWith("I11"))).toBe(true);
    expect(rejected).toBeGreaterThan(0);
  });
});

describe("simulator seeds", () => {
  it("produce byte-identical traces when replayed", async () => {
    for (const seed of shareOf([3, 29, 4])) {
      const first = await run(seed, { keepLines: true });
      const second = await run(seed, { keepLines: true });

      expect(second.lines).toEqual(first.lines);
      expect(second.traceHash).toBe(first.traceHash);
      expect(first.lines.length).toBeGreaterThan(100);
    }
  });
});
