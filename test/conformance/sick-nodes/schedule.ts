/**
 * Runs trials so that only one at a time starts processes or is measured. While the clients of the next trial age,
 * it prepares later ones.
 */
import { errorMessageOf } from "../../../src/base/error-message.ts";
import type { Outcome, Trial } from "./trial.ts";

/** Idle clusters also use the CPUs. */
const preparedMax = 3;

/** Reports the outcomes of each trial. If a trial cannot be set up, all its cells fail. */
export async function runTrials(
  trials: readonly Trial[],
  report: (outcomes: readonly Outcome[]) => void,
): Promise<void> {
  const preparations = new Map<Trial, Promise<void>>();
  for (const [i, trial] of trials.entries()) {
    for (const next of trials.slice(i, i + preparedMax)) {
      if (!preparations.has(next)) preparations.set(next, next.prepare());
      await preparations.get(next)?.catch(() => undefined);
      if (trial.remainingMs === 0) break;
    }
    try {
      await preparations.get(trial);
      report(await trial.measure());
    } catch (error) {
      report(trial.cells.map((cell) => ({ cell, failure: `the setup failed: ${errorMessageOf(error)}` })));
    }
    await trial.destroy();
  }
}
