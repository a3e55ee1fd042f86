/**
 * Tests that the real driver satisfies the explorer's assumptions about a host. The explorer itself acts as
 * the host of each Raft core. This test runs the driver in the simulator and observes every driver call to
 * the core. In addition, no message may be sent before the write that it depends on. The explorer and the
 * simulator both check that rule with `test/core/raft/promises.ts`.
 */
import { afterEach, expect, it } from "vitest";
import { Raft } from "../../../src/core/raft/raft.ts";
import { type FaultKind, planOf } from "../sim/plan.ts";
import { World } from "../sim/world.ts";
import { canWait } from "./inputs.ts";

const deferrable = ["message", ...Object.values(canWait)];
/**
 * After one of these calls, the driver must collect the core's output within the same event. Only proposals
 * may occur between the call and the collection.
 */
const urgent = ["tick", "propose", "writeDone", "snapshotTaken", "snapshotFetched"];
const calls = [...deferrable, ...urgent, "takeOutput"];
/** All methods are treated as having the same type as `tick`. */
const cores = Raft.prototype as unknown as Record<string, Raft["tick"]>;
const originals = calls.map((name) => [name, cores[name] as Raft["tick"]] as const);

afterEach(() => {
  for (const [name, original] of originals) cores[name] = original;
});

/** Records the called core methods in `seen`, and any output that is collected too late in `late`. */
function watch({ scheduler }: World, seen: Set<string>, late: Set<string>): void {
  const waiting = new WeakMap<Raft, { readonly name: string; readonly event: number }>();
  for (const [name, original] of originals)
    cores[name] = function (this: Raft, ...args: []) {
      seen.add(name);
      const event = scheduler.eventCount;
      const one = waiting.get(this);
      const isNext = name === "takeOutput" || name === "propose";
      if (one !== undefined && !(isNext && one.event === event)) late.add(`${one.name}, then ${name}`);
      waiting.delete(this);
      const result = original.apply(this, args);
      // Most ticks produce no output.
      if (urgent.includes(name) && (name !== "tick" || result)) waiting.set(this, { name, event });
      return result;
    };
}

it("the production driver drains the Raft core's output at the points that the state-space explorer assumes", async () => {
  const size = {
    members: 3,
    joiners: 1,
    clients: 3,
    redis: 0,
    pipelines: 0,
    jobRunners: 0,
    calmMs: 500,
    faultyMs: 20_000,
  };
  const faults: readonly FaultKind[] = ["crash", "transfer"];
  const frequentFaults = {
    everyMs: 200,
    wishEveryMs: 500,
    downMaxMs: 9_000,
    snapshotEveryBytes: 3_000,
    faults,
  };
  const [seen, late] = [new Set<string>(), new Set<string>()];
  for (let seed = 1; seen.size < calls.length && seed <= 50; seed++) {
    const world = new World(seed, { ...planOf(seed), ...size, ...frequentFaults }, false);
    watch(world, seen, late);
    expect((await world.run()).violation).toBeUndefined();
  }

  expect(late).toEqual(new Set());
  expect(seen).toEqual(new Set(calls));
});
