import { describe, expect, it } from "vitest";
import { StallDetector } from "../../../src/server/node/stall-detector.ts";

const tickMs = 10;
const text: unknown = expect.any(String);

class Machine {
  readonly lines: unknown[] = [];
  nowMs = 0;
  cpuMs = 0;
  gcMs = 0;
  readonly detector = new StallDetector({
    log: (...line) => this.lines.push(line),
    tickMs,
    slowWriteMs: 500,
    monotonicMs: () => this.nowMs,
    cpuMs: () => this.cpuMs,
    gcMs: () => this.gcMs,
  });

  tick({ ms = tickMs, cpuMs = 0, gcMs = 0 } = {}): boolean {
    this.nowMs += ms;
    this.cpuMs += cpuMs;
    const { isLate } = this.detector.recordTick();
    // A GC pause is reported shortly after it ends.
    this.gcMs += gcMs;
    return isLate;
  }
}

describe("a late tick", () => {
  it.each([
    { cause: "gc", cpuMs: 390, gcMs: 300 },
    { cause: "cpu", cpuMs: 390, gcMs: 20 },
    { cause: "not-run", cpuMs: 3, gcMs: 0 },
  ])("is logged with its cause: %s", ({ cause, cpuMs, gcMs }) => {
    const machine = new Machine();
    expect(machine.tick()).toBe(false);
    expect(machine.tick({ ms: 410, cpuMs, gcMs })).toBe(true);
    expect(machine.tick()).toBe(false);
    expect(machine.lines).toEqual([["warn", "late", { ms: 400, cause, gcMs, cpuMs, text }]]);
  });

  it("is not logged if it is only a few ticks late", () => {
    const machine = new Machine();
    expect(machine.tick({ ms: 6 * tickMs })).toBe(false);
    machine.tick();
    expect(machine.lines).toEqual([]);
  });

  it("is logged at a limited rate while the stall persists", () => {
    const machine = new Machine();
    for (let i = 0; i < 50; i++) expect(machine.tick({ ms: 100 })).toBe(true);
    expect(machine.lines).toHaveLength(5);
    machine.nowMs += 10_000;
    machine.tick();
    expect(machine.lines[5]).toMatchObject(["warn", "late", { leftOut: 44 }]);
  });
});

describe("a slow write", () => {
  it("is logged as slow-disk", () => {
    const machine = new Machine();
    machine.detector.recordWrite(3, 499);
    expect(machine.lines).toEqual([]);
    machine.detector.recordWrite(3, 700.2);
    expect(machine.lines).toEqual([["warn", "slow-disk", { ms: 700, cause: "fsync", entries: 3, text }]]);
  });
});
