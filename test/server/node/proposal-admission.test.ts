/** The record of finished work may use a part of the leader's reserve. */
import { expect, it } from "vitest";
import type { Proposal } from "../../../src/server/node/contract.ts";
import {
  type Load,
  ProposalAdmission,
  recordsPerHoldMax,
} from "../../../src/server/node/proposal-admission.ts";
import { Bench } from "../../core/locks/bench.ts";

const ids = { sessionId: "s", claimId: "job" };
const number = { kind: "write-note", ...ids, name: undefined, text: "42", seen: undefined } as const;
const key = { ...number, text: "monday", isKey: true };
const report: Proposal = { kind: "report-job", ...ids, report: { outcome: "succeeded" } };
const release: Proposal = { kind: "release", ...ids };
const fullLog = { isLogFull: true, queued: 0, queuedMax: 100 };
const fullQueue = { isLogFull: false, queued: 100, queuedMax: 100 };

function createLeader(): (load: Load, ...proposals: readonly Proposal[]) => readonly string[] {
  const bench = new Bench();
  bench.raiseVersion();
  bench.open("s");
  for (const name of ["job", "plain"]) bench.acquire("s", name, { lock: name });
  bench.reserve("s", "job", "monday");
  const admission = new ProposalAdmission();
  return (load, ...proposals) => proposals.map((one) => admission.admit(bench.state, one, load) ?? "ok");
}

it.each([
  ["log-full", fullLog],
  ["queue", fullQueue],
])("at the limit %s, a leader accepts a job's records, but no other note", (limit, load) => {
  const admit = createLeader();
  const others = [
    { ...number, text: "half done" },
    { ...key, claimId: "plain" },
    { ...key, sessionId: "other" },
  ];

  expect(admit(load, key, number, report)).toEqual(["ok", "ok", "ok"]);
  expect(admit(load, ...others)).toEqual([limit, limit, limit]);
});

it("records leave most of the queue's reserve to releases", () => {
  expect(createLeader()({ ...fullQueue, queued: 116 }, key, release)).toEqual(["queue", "ok"]);
});

it("a holder that keeps writing cannot exhaust a full log", () => {
  const admit = createLeader();

  admit(fullLog, ...Array<Proposal>(recordsPerHoldMax).fill(number));

  expect(admit(fullLog, number, key, release)).toEqual(["log-full", "ok", "ok"]);
  admit(fullQueue, release);
  expect(admit(fullLog, number)).toEqual(["ok"]);
});
