/**
 * Fails each request of the library in turn, while another client wants the same lock. The client stays open, so
 * a claim that it forgets would be renewed forever.
 */
import { afterAll, beforeAll, describe, expect, vi } from "vitest";
import { type Holdfast, HoldfastError, type Lock } from "../../../src/index.ts";
import { type StepScenario, testEveryStep, timeoutMs, workMs } from "../../support/virtual/every-step.ts";
import { type ApplicationOptions, VirtualApplication } from "../../support/virtual/library.ts";
import type { World } from "../../support/virtual/world.ts";

type Work = (lock: Pick<Lock, "name" | "fence" | "signal">) => Promise<boolean>;
type Call = (holdfast: Holdfast, work: Work) => Promise<unknown>;

beforeAll(() => void vi.spyOn(process, "emitWarning").mockReturnValue());
afterAll(() => void vi.restoreAllMocks());

/** The work returns normally even if it is interrupted. Its result is true if it has finished. */
function workOf(world: World, ms: number): Work {
  return async ({ name, fence, signal }) => {
    const span = world.beginWork(name, fence);
    span.isFinished = await world.sleep(ms, signal).then(
      () => true,
      () => false,
    );
    span.endMs = world.nowMs;
    return span.isFinished;
  };
}

function contested(call: Call, options: ApplicationOptions = {}): StepScenario {
  return async (world, faults) => {
    const subject = new VirtualApplication(world, { timeoutMs, faults, ...options }).holdfast;
    const rival = new VirtualApplication(world, { maxStallMs: 0 }).holdfast;
    const [result] = await Promise.all([
      call(subject, workOf(world, workMs))
        .catch((error: unknown) => void expect(error).toBeInstanceOf(HoldfastError))
        // A named holder keeps its locks for as long as a client renews them.
        .finally(() => options.as && subject.close()),
      world.sleep(500).then(() => call(rival, workOf(world, 500))),
    ]);
    expect(result, "interrupted work counts as a success").not.toBe(false);
    if (Object(result).ran === true) expect(world.spans).toMatchObject([{ isFinished: true }]);
    await rival.close();
  };
}

const once: Call = (holdfast, work) => holdfast.once("a", "monday", work);
const daily = { schedule: "@daily", timeZone: "UTC" };
const isOnce = true;

describe("withLock", () => testEveryStep(contested((holdfast, work) => holdfast.withLock("a", work))));
describe("a nested withLock, before the renewal thread has started", () =>
  testEveryStep(
    contested((holdfast, work) => holdfast.withLock("a", () => holdfast.withLock("b", work)), {
      threadStartMs: 60_000,
    }),
  ));
describe("once", () => testEveryStep(contested(once), { isOnce }));
describe("a named holder's once", () =>
  testEveryStep(contested(once, { as: "ci", ttlMs: 6_000 }), { isOnce }));
describe("a schedule", () =>
  testEveryStep(
    contested((holdfast, work) => holdfast.once("a", daily, work)),
    { isOnce },
  ));
describe("an election", () => testEveryStep(contested((holdfast, work) => holdfast.elect("a", work))));
