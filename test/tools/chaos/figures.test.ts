import { expect, it } from "vitest";
import type { Operation } from "../check/history.ts";
import { figuresOf } from "./figures.ts";

const operation = (id: number, respondedAt: number | undefined): Operation => ({
  id,
  client: "c",
  kind: "close",
  sessionId: "s",
  sentAt: 0,
  respondedAt,
  revision: undefined,
  response: undefined,
});

function figures(responseTimes: readonly (number | undefined)[]) {
  const operations = responseTimes.map((at, id) => operation(id, at));
  return figuresOf(
    { operations, leaseIntervals: [], uses: [] },
    {
      leaderHits: 0,
      quiet: { from: 1_000, to: 3_000, isQuorumSafe: true },
      windows: [
        { from: 4_000, to: 6_000, isQuorumSafe: true },
        { from: 7_000, to: 9_000, isQuorumSafe: false },
      ],
      recoveryMs: undefined,
      tookMs: 10_000,
    },
  );
}

it("chaos run statistics count every operation completed before the first fault, including the warm-up", () => {
  // The count includes the warm-up, because the clients count from the moment they start. A run waits until
  // its clients have counted enough operations.
  expect(figures([400, 900, 1_500, 2_999, 3_500, undefined])).toMatchObject({
    operations: 6,
    unknown: 1,
    operationsBefore: 4,
    perSecondBefore: 1,
  });
});

it("chaos run statistics report throughput while a quorum exists, and the longest outage during the faults", () => {
  expect(figures([2_000, 4_500, 5_000, 8_000, 9_500])).toMatchObject({
    perSecondDuring: 1,
    safeSeconds: 2,
    longestOutageMs: 3_000,
  });
});
