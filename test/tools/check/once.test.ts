import { describe, expect, it } from "vitest";
import type { JobCall } from "./history.ts";
import { checkOnce, numberRule, rerunRule, skipRule } from "./once.ts";

type Key = JobCall["key"];

const none = { operations: [], leaseIntervals: [], uses: [], abandoned: [], unattended: [], healthy: [] };

function rulesOf(...jobs: readonly JobCall[]): readonly string[] {
  return checkOnce({ ...none, jobs, capacities: new Map(), drift: 0, lockDelayMs: 0 }).map(
    ({ rule }) => rule,
  );
}

/** Builds a call that lasts from `at` to `at + 9`. */
function call(at: number, key: Key, rest: Partial<JobCall>): JobCall {
  return { client: "c", name: "job", key, calledAt: at, ...rest };
}
const unconfirmed = (at: number, key: Key): JobCall => call(at, key, { workAt: at + 1, succeededAt: at + 8 });
const recorded = (at: number, key: Key): JobCall => ({
  ...unconfirmed(at, key),
  end: { kind: "recorded", at: at + 9 },
});
const failed = (at: number, key: Key): JobCall =>
  call(at, key, { workAt: at + 1, end: { kind: "failed", at: at + 9 } });
const skipped = (at: number, key: Key, note = String(key)): JobCall =>
  call(at, key, { end: { kind: "skipped", at: at + 9, note } });

describe("the run-once job checker", () => {
  it("reports a rerun of a recorded key, even after another key or in overlapping runs", () => {
    expect(rulesOf(recorded(0, "a"), recorded(10, "b"), skipped(20, "a", "b"))).toEqual([]);
    expect(rulesOf(recorded(0, "a"), recorded(10, "b"), failed(20, "a"))).toEqual([rerunRule]);
    expect(rulesOf(recorded(0, "a"), recorded(2, "a"))).toEqual([rerunRule]);
  });

  it("allows a failed or unconfirmed job to run again, until a skipped call proves that the job was recorded", () => {
    expect(rulesOf(failed(0, "a"), unconfirmed(10, "a"), recorded(20, "a"))).toEqual([]);
    expect(rulesOf(unconfirmed(0, "a"), skipped(10, "a"), recorded(20, "a"))).toEqual([rerunRule]);
  });

  it("reports a job number that is run or read back after a higher number was recorded", () => {
    expect(rulesOf(unconfirmed(0, 42), recorded(10, 41), recorded(20, 42), skipped(30, 7, "42"))).toEqual([]);
    expect(rulesOf(recorded(0, 42), failed(10, 41))).toEqual([numberRule]);
    expect(rulesOf(recorded(0, 41), recorded(10, 42), skipped(20, 41))).toEqual([numberRule]);
  });

  it("reports a call that was skipped although its job never succeeded", () => {
    expect(rulesOf(failed(0, "a"), skipped(10, "a"))).toEqual([skipRule]);
    expect(rulesOf(recorded(0, 41), skipped(10, 42, "41"))).toEqual([skipRule]);
  });
});
