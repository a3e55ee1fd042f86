import { describe, expect, it } from "vitest";
import { QuotaPacer } from "../../../src/server/snapshots/quota-pacer.ts";

/** A cgroup with a node and a snapshot process. If they want more than the quota, they get it in proportion. */
class Group {
  quota = 1_000;
  /** What the node wants. */
  nodeMillicores = 1_000;
  hasNode = true;
  timeMs = 0;
  ownMs = 0;
  nodeMs = 0;
  sleptMs = 0;
  readonly checkedAtMs: number[] = [];
  readonly pacer;

  constructor(isLate = false) {
    this.pacer = new QuotaPacer(this, isLate);
  }

  nowMs() {
    return this.timeMs;
  }

  ownCpuMs() {
    return this.ownMs;
  }

  nodeCpuMs() {
    return this.hasNode ? 10 * Math.floor(this.nodeMs / 10) : undefined;
  }

  quotaMillicores() {
    return this.quota;
  }

  sleep(ms: number) {
    this.sleptMs += ms;
    this.#pass(ms, 0);
  }

  checkMemory() {
    this.checkedAtMs.push(this.timeMs);
  }

  /** Returns the snapshot's millicores. */
  work(forMs: number, stepMs = 25) {
    const [fromMs, before] = [this.timeMs, this.ownMs];
    while (this.timeMs < fromMs + forMs) {
      this.#pass(stepMs, 1_000);
      this.pacer.pace();
    }
    return (1_000 * (this.ownMs - before)) / (this.timeMs - fromMs);
  }

  #pass(ms: number, ownMillicores: number) {
    const granted = Math.min(1, this.quota / (ownMillicores + this.nodeMillicores));
    this.timeMs += ms;
    this.ownMs += (granted * ownMillicores * ms) / 1_000;
    this.nodeMs += (granted * this.nodeMillicores * ms) / 1_000;
  }
}

describe("a snapshot under a CPU quota", () => {
  it.each([
    { quota: 400, isLate: false, share: 0.1 },
    { quota: 1_000, isLate: false, share: 0.1 },
    { quota: 400, isLate: true, share: 0.25 },
  ])("gets $share of $quota millicores from a saturated node", ({ quota, isLate, share }) => {
    const group = Object.assign(new Group(isLate), { quota });
    group.work(2_000);

    expect(group.work(20_000) / quota).toBeCloseTo(share, 1);
  });

  it("uses what a partly busy node leaves, apart from some headroom", () => {
    const group = Object.assign(new Group(), { nodeMillicores: 300 });
    group.work(2_000);

    const millicores = group.work(20_000);

    expect(millicores).toBeGreaterThan(500);
    expect(millicores).toBeLessThan(700);
  });

  it.each([
    ["an idle node", { nodeMillicores: 0 }],
    ["a quota that has room for both", { quota: 2_500 }],
    ["an unlimited quota", { quota: Infinity }],
    ["a node whose use is unknown", { hasNode: false }],
  ])("never pauses for %s", (_, settings) => {
    const group = Object.assign(new Group(), settings);

    group.work(20_000);

    expect(group.sleptMs).toBe(0);
  });

  it("follows a quota that is set later, and a load that ends", () => {
    const group = Object.assign(new Group(), { quota: Infinity });
    group.work(2_000);

    group.quota = 400;
    expect(group.work(20_000)).toBeLessThan(60);
    group.nodeMillicores = 0;
    expect(group.work(20_000)).toBeGreaterThan(380);
  });

  it.each([
    { isLate: false, seconds: 60 },
    { isLate: true, seconds: 30 },
  ])("pauses for $seconds s in total if isLate is $isLate", ({ isLate, seconds }) => {
    const group = new Group(isLate);

    group.work(600_000);

    expect(Math.round(group.sleptMs / 1_000)).toBe(seconds);
  });

  it("does not make up for the whole of a long step", () => {
    const group = new Group();

    group.work(1, 10_000);

    expect(group.sleptMs).toBeLessThan(6_000);
  });

  it("checks the memory throughout a pause", () => {
    const group = new Group();

    group.work(1, 10_000);

    const times = [10_000, ...group.checkedAtMs, group.timeMs];
    expect(group.sleptMs).toBeGreaterThan(1_000);
    expect(Math.max(...times.slice(1).map((ms, i) => ms - Number(times[i])))).toBe(25);
  });

  it("ends a pause when the node exits", () => {
    const group = new Group();
    const sleep = group.sleep.bind(group);
    group.sleep = (ms) => {
      group.hasNode = false;
      sleep(ms);
    };

    group.work(1, 10_000);

    expect(group.sleptMs).toBe(250);
  });
});
