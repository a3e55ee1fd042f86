/** Compares the lock machine's record of jobs with what the work really did. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { check } from "../../support/prop.ts";
import { type Era, JobModel } from "./job-model.ts";

function play(seed: number, era: Era): JobModel {
  const model = new JobModel(seed, era);
  for (let i = 0; i < 5; i++) model.playHold();
  return model;
}

const sample = (era: Era) => Array.from({ length: 60 }, (_, seed) => play(seed, era));

describe("the model of jobs", () => {
  it.each(["current", "upgrade"] as const)("agrees with the lock machine (%s)", (era) => {
    check(
      fc.property(fc.noShrink(fc.nat()), (seed) => void expect([...play(seed, era).violations]).toEqual([])),
    );
  });

  it("finds the false successes of 0.5.0", () => {
    expect(new Set(sample("released").flatMap(({ violations }) => [...violations]))).toEqual(
      new Set(["history hides an unfinished step", "a job is ok although none of its attempts succeeded"]),
    );
  });

  it("generates each kind of end", () => {
    expect(sample("current").flatMap(({ seen }) => [...seen])).toEqual(
      expect.arrayContaining([
        "monitored killed as lost",
        "monitored running as lost",
        "monitored succeeded as lost",
        "monitored failed as failed",
        "manual succeeded as succeeded",
        "manual killed as undefined",
      ]),
    );
  });
});
