/**
 * Runs trials so that only one at a time starts processes or is measured. A trial whose clients must age is
 * prepared two turns ahead, so that they age while others are measured. The rest wait for their turn, because an idle
 * cluster also uses the CPUs.
 */
import { errorMessageOf } from "../../../src/base/error-message.ts";
import { judge } from "./report.ts";
import type { Outcome, Trial } from "./trial.ts";

const turnsAhead = 2;

/** Reports the outcomes of each trial. If a trial cannot be set up, all its cells fail. */
export async function runTrials(
  trials: readonly Trial[],
  report: (outcomes: readonly Outcome[]) => void,
): Promise<void> {
  const preparations = new Map<Trial, Promise<void>>();
  for (const [i, trial] of trials.entries()) {
    const aging = trials.slice(i + 1, i + 1 + turnsAhead).filter(({ mustAge }) => mustAge);
    for (const next of [...aging, trial]) {
      if (!preparations.has(next)) preparations.set(next, next.prepare());
      await preparations.get(next)?.catch(() => undefined);
    }
    try {
      await preparations.get(trial);
      const outcomes = await trial.measure();
      if (outcomes.some((outcome) => judge(outcome).verdict === "FAILED")) trial.saveLogs();
      report(outcomes);
    } catch (error) {
      trial.saveLogs();
      report(trial.cells.map((cell) => ({ cell, failure: `the setup failed: ${errorMessageOf(error)}` })));
    }
    await trial.destroy();
  }
}
