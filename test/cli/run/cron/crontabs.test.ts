/**
 * Runs generated crontabs with the real `holdfast run --schedule`, `once` and cluster. A cron daemon of our own
 * decides when they start. To repeat a failure, set `TEST_SEED` to the seed that it prints.
 */
import { afterEach, expect, test, vi } from "vitest";
import { scaled } from "../../../support/scale.ts";
import { testSeed, testSeeds } from "../../../support/seed.ts";
import { CronWorld } from "./cron-world.ts";
import { createScenario, type Scenario, themes } from "./scenario.ts";
import { simulate } from "./simulation.ts";
import { type JudgedTime, judge } from "./verdicts.ts";

afterEach(() => void vi.restoreAllMocks());

async function play(scenario: Scenario): Promise<readonly JudgedTime[]> {
  const world = new CronWorld(scenario.seed, scenario.membersAheadMs);
  vi.spyOn(Date, "now").mockImplementation(() => world.leaderWallMs);
  await world.begin();
  return judge(scenario, await simulate(world, scenario));
}

/** Where nothing goes wrong, a run that fails is a bug, however visible. */
function isViolation({ theme }: Scenario, { verdict, runs }: JudgedTime): boolean {
  if (verdict.startsWith("VIOLATION")) return true;
  const isCalm = theme === "calm" || theme === "stepped-range";
  return isCalm && (verdict === "alerted" || runs.some(({ exitCode }) => exitCode !== 0));
}

function format({ seed, theme, zone }: Scenario, { verdict, runs }: JudgedTime): string {
  const lines = runs.map(({ start, exitCode, succeededAtMs, output }) => {
    const { host, expression, timeZone, dueMs, mishap = "no mishap" } = start;
    const result = `${succeededAtMs === undefined ? "no success" : "success"}, exit code ${exitCode}`;
    return `  host ${host}, '${expression}' in ${timeZone}, ${new Date(dueMs).toISOString()}, ${mishap}: ${result} ${output}`;
  });
  return [`seed ${seed} (${theme}, cron in ${zone}): ${verdict}`, ...lines].join("\n");
}

function* casesOf({ theme, change, hosts }: Scenario, { verdict, runs }: JudgedTime): Iterable<string> {
  yield verdict;
  for (const { start, exitCode, succeededAtMs } of runs) {
    yield `${theme}: exit code ${exitCode}`;
    if (start.catchUp !== undefined) yield `${theme}: ${start.catchUp}`;
    if (succeededAtMs === undefined) continue;
    yield* [`success by ${hosts[start.host]?.client}`, `success as clocks go ${change}`];
    if (start.mishap !== undefined) yield `success despite ${start.mishap}`;
  }
}

const fullCount = 20 * themes.length;

/** The cases that the default seed must reach at any depth. */
const commonCases = [
  "succeeded",
  "failed visibly",
  "alerted",
  "excused: repeated after a lost record",
  "success by cli",
  "success by library",
  "success as clocks go forward",
  "success as clocks go back",
  "success despite failover",
  "success despite loses-responses",
  "success despite overruns",
  "success despite stalls",
  "success despite killed-after-success",
  "success despite cut-off-after-success",
  "stepped-range: skipped-hour",
  "two-lines: exit code 64",
  "stored-zone: exit code 64",
  "old-rules: exit code 64",
  "faults: exit code 1",
  "faults: exit code 75",
];

/** At full depth, every seed must reach these too. */
const rareCases = [
  "excused: started together with a later time",
  "clocks: exit code 64",
  "failovers: exit code 64",
  "overruns: exit code 75",
];

test("every time at which cron starts a line ends as one success, a failure or an alert", async () => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const seeds = testSeeds(scaled(fullCount, themes.length));
  const violations: string[] = [];
  const reached = new Set<string>();

  for (const scenario of seeds.map(createScenario))
    for (const time of await play(scenario)) {
      if (isViolation(scenario, time)) violations.push(format(scenario, time));
      for (const name of casesOf(scenario, time)) reached.add(name);
    }

  expect(violations).toEqual([]);
  const cases =
    seeds.length >= fullCount ? [...commonCases, ...rareCases] : testSeed === 1 ? commonCases : [];
  expect(cases.filter((name) => !reached.has(name))).toEqual([]);
});
