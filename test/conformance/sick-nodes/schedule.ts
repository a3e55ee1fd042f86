/**
 * Runs trials so that only one at a time starts processes or is measured. It prepares each trial two turns
 * ahead, so that its clients age while others are measured.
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
