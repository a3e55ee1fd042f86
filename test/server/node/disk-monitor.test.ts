/** When a disk counts as slow. The election timeout is 10 ticks, so the window is 80. */
import { beforeEach, describe, expect, it } from "vitest";
import { DiskMonitor } from "../../../src/server/node/disk-monitor.ts";

let disk: DiskMonitor;
beforeEach(() => {
  disk = new DiskMonitor(10);
});

function pass(ticks: number) {
  for (let i = 0; i < ticks; i++) disk.tick();
  return disk.problem;
}

function write(...durations: readonly number[]) {
  for (const ticks of durations) {
    disk.recordWriteStarted();
    pass(ticks);
    disk.recordWriteDone();
  }
  return disk.problem;
}

describe("a disk", () => {
  it("is slow, and then stalled, during one write of three election timeouts", () => {
    disk.recordWriteStarted();

    expect([pass(29), pass(1), pass(1)]).toEqual([undefined, "disk-slow", "disk-stalled"]);
  });

  it("is slow even if fast writes lie between its slow ones", () => {
    expect([write(13, 0, 1, 13, 3, 3), write(4)]).toEqual([undefined, "disk-slow"]);
  });

  it("is not slow if its slow writes are rare", () => {
    for (let i = 0; i < 20; i++) expect([write(20, 0), pass(60)]).toEqual([undefined, undefined]);
  });

  it("recovers only when nearly all slow writes have left the window", () => {
    write(30, 0);

    expect([pass(75), pass(1)]).toEqual(["disk-slow", undefined]);
  });

  it("stays slow while it is idle, but not forever", () => {
    write(26, 4);

    expect([pass(875), pass(1)]).toEqual(["disk-slow", undefined]);
  });
});
