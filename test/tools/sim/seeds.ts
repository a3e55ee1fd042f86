/**
 * Runs a batch of seeds as part of `npm test`, with coverage minimums that suit the batch size. Use
 * `npm run sim` for large batches.
 */
import { expect, it } from "vitest";
import { addRun, coverageGaps, noTotals, perSecond } from "./totals.ts";
import { run } from "./world.ts";

/** `SIM_SEED_BASE` offsets all seeds. `npm run test:repeat` sets a different value for each repetition. */
const base = Number(process.env["SIM_SEED_BASE"] ?? 0);

export function simulateSeeds(from: number, count: number): void {
  it(`cause no violation and let the cluster converge (${count} seeds starting at ${base + from})`, async () => {
    const totals = noTotals();
    for (let seed = base + from; seed < base + from + count; seed++) {
      const result = await run(seed);
      expect(result.violation?.message, `replay with: npm run sim -- --seed ${seed} --trace`).toBeUndefined();
      addRun(totals, result);
    }
    const { simulatedMs, events, operations, unknown, calm, quorumSafe } = totals;
    process.stdout.write(
      `simulated ${count} seeds from ${base + from}: ${(simulatedMs / 3_600_000).toFixed(2)} h of cluster time, ` +
        `${events} events, ${operations} operations, ${unknown} with unknown outcome, ` +
        `${perSecond(calm).toFixed(0)}/s before faults, ${perSecond(quorumSafe).toFixed(0)}/s while a quorum was available\n`,
    );
    expect(Math.min(totals.operations, totals.faults)).toBeGreaterThan(0);
    // A smaller batch would not cover all the required events.
    if (count >= 50) expect(coverageGaps(totals, { withSeldom: false })).toEqual([]);
  });
}
