/** Fails each request of `holdfast run` and `elect` in turn, while another run wants the same lock. */
import { describe, expect } from "vitest";
import { type StepScenario, testEveryStep, timeoutMs, workMs } from "../../support/virtual/every-step.ts";
import { VirtualRun, type VirtualRunOptions } from "../../support/virtual/run.ts";
import type { World } from "../../support/virtual/world.ts";

const limit = `--timeout ${timeoutMs}ms --json`;
/** Only KILL stops this command early. */
const stubborn = { workMs, stopMs: Infinity };
/** This command exits with 0 when it is asked to stop, although its work is unfinished. */
const obliging = { workMs, stopMs: 100 };

async function checkExit(run: VirtualRun): Promise<void> {
  const exitCode = await run.ended;
  expect(
    run.commands.every((command) => command.isGone()),
    "the command outlives the run",
  ).toBe(true);
  if (exitCode === 0 && run.event("skipped") === undefined) expect(run.command.span.isFinished).toBe(true);
}

async function runRival(world: World, line: string): Promise<VirtualRun> {
  await world.sleep(500);
  const rival = new VirtualRun(world, line, { workMs: 500 });
  expect(await rival.ended, rival.stderr).toBe(0);
  return rival;
}

function contested(line: string, command: VirtualRunOptions, rivalLine = line): StepScenario {
  return async (world, faults) => {
    const subject = new VirtualRun(world, `${line} ${limit}`, { ...command, faults });
    await Promise.all([checkExit(subject), runRival(world, rivalLine)]);
    if (/--once|--schedule/.test(line) && subject.exitCode === 0)
      expect(world.spans, "the job ran again").toHaveLength(1);
  };
}

function nested(how: "nest" | "detach"): StepScenario {
  return async (world, faults) => {
    let inner: VirtualRun | undefined;
    const outer = new VirtualRun(world, `run a ${limit}`, {
      faults,
      workMs: 1_000,
      onStart: (command) => {
        inner = command[how](`run b ${limit}`, { ...stubborn, faults });
      },
    });
    await Promise.all([checkExit(outer), runRival(world, "run a"), runRival(world, "run b")]);
    if (inner !== undefined) await checkExit(inner);
  };
}

describe("a plain run", () => testEveryStep(contested("run a", stubborn)));
describe("a nested run", () => testEveryStep(nested("nest")));
describe("a nested run that outlives the enclosing one", () => testEveryStep(nested("detach")));
describe("a named holder's run", () => testEveryStep(contested("run a --as ci --ttl 6s", stubborn, "run a")));
describe("a run with --once", () =>
  testEveryStep(contested("run a --once monday", obliging), { isOnce: true }));
describe("a scheduled run", () =>
  testEveryStep(contested("run a --schedule @daily --time-zone UTC --ttl 6s", obliging), { isOnce: true }));
describe("an election", () => testEveryStep(contested("elect a", stubborn)));
