/** Tests the leader's load measurement, on a clock that the test advances. */
import { describe, expect, it } from "vitest";
import { memberProblemCodes, rankFor } from "../../../src/base/member-problems.ts";
import { LeaderLoad } from "../../../src/server/metrics/leader-load.ts";
import { namesMax, RequestCounts } from "../../../src/server/metrics/request-counts.ts";

/** What happens between two samples. */
interface Interval {
  readonly elapsedMs?: number;
  readonly busyMs?: number;
  readonly cpuMs?: number;
  readonly throttledMs?: number;
  readonly requests?: readonly (readonly [token: string | undefined, count: number])[];
  readonly isLeader?: boolean;
}

function leaderWith(quota = () => Infinity) {
  let throttledMs = 50_000;
  const load = new LeaderLoad(() => ({ quotaMillicores: quota(), throttledMs: () => throttledMs }));
  let now = { elapsedMs: 0, busyMs: 0, cpuMs: 0 };
  load.sample(now, true);
  /** Repeats the interval, and returns after each whether the leader is short of CPU time. */
  const run = (times: number, interval: Interval = {}): readonly boolean[] => {
    const { elapsedMs = 1_000, busyMs = 20, cpuMs = 20, requests = [], isLeader = true } = interval;
    return Array.from({ length: times }, () => {
      for (const [token, count] of requests) for (let i = 0; i < count; i++) load.recordRequest(token);
      now = { elapsedMs: now.elapsedMs + elapsedMs, busyMs: now.busyMs + busyMs, cpuMs: now.cpuMs + cpuMs };
      throttledMs += interval.throttledMs ?? 0;
      load.sample(now, isLeader);
      return load.problems().includes("cpu-short");
    });
  };
  return { load, run };
}

const saturated = { busyMs: 990, cpuMs: 1_100 };

describe("a shortage of CPU time", () => {
  it("begins after six saturated seconds, and ends after five quiet ones", () => {
    const { run } = leaderWith();

    expect(run(20)).not.toContain(true);
    expect(run(20, saturated).indexOf(true)).toBe(5);
    expect(run(20).indexOf(false)).toBe(4);
  });

  it("is found in a throttled process whose event loop looks half idle", () => {
    const { load, run } = leaderWith(() => 250);

    expect(run(10, { busyMs: 520, cpuMs: 235, throttledMs: 420 }).at(-1)).toBe(true);
    expect(load.report).toEqual({
      busyPercent: 94,
      millicores: 235,
      quotaMillicores: 250,
      requestsPerSecond: 0,
    });
  });

  it("is found if neighbors use up a shared quota", () => {
    const { run } = leaderWith(() => 200);

    expect(run(10, { busyMs: 400, cpuMs: 80, throttledMs: 800 }).at(-1)).toBe(true);
  });

  it("ends when the quota is raised", () => {
    let quota = 250;
    const { load, run } = leaderWith(() => quota);
    run(10, { busyMs: 520, cpuMs: 235, throttledMs: 420 });

    quota = 1_000;

    expect(run(10, { busyMs: 520, cpuMs: 235 }).at(-1)).toBe(false);
    expect(load.report?.quotaMillicores).toBe(1_000);
  });

  it("is not caused by one long pause, or by a short burst", () => {
    const { run } = leaderWith();
    run(10);

    const pause = run(1, { elapsedMs: 120_000, busyMs: 120_000, cpuMs: 120_000 });

    expect([...pause, ...run(10), ...run(5, saturated), ...run(10)]).not.toContain(true);
  });

  it("neither begins nor ends at a borderline load", () => {
    const { run } = leaderWith();

    expect(run(20, { busyMs: 800 })).not.toContain(true);
    run(10, saturated);
    expect(run(20, { busyMs: 800 })).not.toContain(false);
  });

  it("is reported only by the leader, which needs no new window after an election", () => {
    const { load, run } = leaderWith();
    expect(run(10, saturated).indexOf(true)).toBe(9);

    expect(run(20, { ...saturated, isLeader: false })).not.toContain(true);
    expect(load.report).toBeUndefined();
    expect(run(1, saturated)).toEqual([true]);
  });

  it("does not change a member's rank", () => {
    expect(rankFor(["cpu-short"])).toBe(0);
    expect(rankFor(memberProblemCodes)).toBe(2 ** 13 - 1);
  });
});

describe("the top access token", () => {
  it("is reported with its share and rate, for the last window only", () => {
    const { load, run } = leaderWith();
    run(10, { requests: [["old", 5_000]] });

    run(10, {
      elapsedMs: 2_000,
      requests: [
        ["web", 600],
        ["ci", 300],
        [undefined, 100],
      ],
    });

    expect(load.report).toMatchObject({
      requestsPerSecond: 500,
      topToken: { name: "web", percent: 60, requestsPerSecond: 300 },
    });
  });

  it.each<[string, NonNullable<Interval["requests"]>]>([
    [
      "no token has a majority",
      [
        ["web", 500],
        ["ci", 500],
      ],
    ],
    [
      "most requests have no token",
      [
        ["web", 400],
        [undefined, 600],
      ],
    ],
    ["there is no access control", [[undefined, 1_000]]],
    ["there are too few requests to explain any load", [["prometheus", 10]]],
  ])("is absent if %s", (_, requests) => {
    const { load, run } = leaderWith();

    run(10, { ...saturated, requests });

    expect(load.report).not.toHaveProperty("topToken");
  });

  it("is found among any number of others, in bounded memory", () => {
    const counts = new RequestCounts();

    for (let i = 0; i < 10_000; i++) counts.add(`before-${i}`);
    for (let i = 0; i < 30_000; i++) counts.add(i % 5 === 0 ? `between-${i}` : "web");

    expect(counts.byToken.size).toBeLessThanOrEqual(namesMax);
    expect(counts.byToken.get("web")).toBeLessThanOrEqual(24_000);
    expect(counts.byToken.get("web")).toBeGreaterThan(24_000 - counts.total / namesMax);
  });
});
