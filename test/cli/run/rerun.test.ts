/** Tests what counts as a monitored job's success. */
import { expect, test } from "vitest";
import { explainJob } from "../../../src/diagnosis/explain-job.ts";
import { runToEnd } from "../../support/virtual/run.ts";
import { createWorld } from "../../support/virtual/world.ts";

test.each([
  "--overdue-after 26h",
  "--overdue-after 26h --once 'day one'",
  "--overdue-after 26h --newer 7",
  "--schedule '0 1 * * mon-fri' --time-zone Europe/Berlin --max-hold 90m",
])(
  "a failed job with %s ignores other work, and is cleared by the command that `why` prints",
  async (options) => {
    const world = await createWorld();
    await runToEnd(world, `run db ${options}`, { exitCode: 1 });
    const failed = await world.job("db");
    if (failed === undefined) throw new Error("the job has no record");

    await runToEnd(world, "run db");
    await runToEnd(world, "run db --once other");
    expect(await world.job("db")).toEqual(failed);

    const { steps } = explainJob(failed, { nowMs: Date.parse(failed.overdueAt), formatTime: String });
    const printed = steps.find(({ command }) => command !== undefined)?.command ?? "";
    await runToEnd(world, printed.replace(/^holdfast (.*) -- COMMAND$/, "$1"));

    expect(await world.job("db")).toMatchObject({ failures: 0, overdueAfterMs: failed.overdueAfterMs });
    if (options.includes("--once")) expect((await runToEnd(world, `run db ${options}`)).commands).toEqual([]);
  },
);
