import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { formatWaiting } from "../../../src/cli/messages.ts";
import { processTable } from "../../../src/cli/run/process/processes.ts";
import { agedBy, remind } from "../../../src/cli/run/report.ts";
import { fakeTimeHost } from "../../clients/typescript/fake-time-host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("a stalled run prints a reminder after 10 seconds, then every 4 minutes until cancelled", () => {
  const reminders: number[] = [];
  const cancel = remind(fakeTimeHost, (passedMs) => reminders.push(Math.round(passedMs / 1000)));

  vi.advanceTimersByTime(9_000);
  expect(reminders).toEqual([]);
  vi.advanceTimersByTime(500_000);
  expect(reminders).toEqual([10, 250, 490]);
  cancel();
  vi.advanceTimersByTime(500_000);
  expect(reminders).toHaveLength(3);
});

test("agedBy updates the durations in a waiting claim's status to account for elapsed time", () => {
  const waiting = { sessionRef: "2", label: "b" };
  const body = {
    position: 2,
    waitedMs: 10,
    waitLeftMs: 5000,
    availableInMs: 500,
    blockedBy: [
      { sessionRef: "1", heldMs: 1000, waitsFor: { waitedMs: 1, blockedBy: [{ heldMs: 2 }] } },
      waiting,
    ],
  };

  expect(agedBy(body, 2000)).toEqual({
    position: 2,
    waitedMs: 2010,
    waitLeftMs: 3000,
    availableInMs: 0,
    blockedBy: [
      { sessionRef: "1", heldMs: 3000, waitsFor: { waitedMs: 2001, blockedBy: [{ heldMs: 2002 }] } },
      waiting,
    ],
  });
  expect(agedBy({}, 2000)).toEqual({});
});

test("the waiting message distinguishes a waiter ahead in the queue from a holder", () => {
  const ahead = { claimId: "c", sessionRef: "2", label: "writer", metadata: {} };

  expect(formatWaiting("cfg", { position: 2, blockedBy: [ahead] })).toBe(
    "waiting for cfg at position 2, behind writer (session 2), which is also waiting",
  );
  expect(formatWaiting("cfg", { position: 1, blockedBy: [{ ...ahead, heldMs: 3000 }] })).toBe(
    "waiting for cfg at position 1, held by writer (session 2) for 3s",
  );
});

test("programOf returns a process's program name, or undefined if the process has exited", () => {
  expect(processTable.programOf(process.pid)).toMatch(/\w/);
  expect(processTable.programOf(2 ** 30)).toBeUndefined();
});
