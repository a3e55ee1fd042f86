/** Releases may use the leader's reserve, and the record of finished work a part of it. */
import { expect, it } from "vitest";
import type { Proposal } from "../../../src/server/node/contract.ts";
import {
  type Load,
  ProposalAdmission,
  recordsPerHoldMax,
} from "../../../src/server/node/proposal-admission.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

const ids = { sessionId: "s", claimId: "job" };
const number = { kind: "write-note", ...ids, name: undefined, text: "42", seen: undefined } as const;
const key = { ...number, text: "monday", isKey: true };
const report: Proposal = { kind: "report-job", ...ids, report: { outcome: "succeeded" } };
const release: Proposal = { kind: "release", ...ids };
const fullLog = { isLogFull: true, queued: 0, queuedMax: 100 };
const fullQueue = { isLogFull: false, queued: 100, queuedMax: 100 };

function createLeader(): (load: Load, ...proposals: readonly Proposal[]) => readonly string[] {
  const machine = new TestMachine();
  machine.raiseVersion();
  machine.open("s");
  for (const name of ["job", "plain"]) machine.acquire("s", name, { lock: name });
  machine.reserve("s", "job", "monday");
  const admission = new ProposalAdmission();
  return (load, ...proposals) => proposals.map((one) => admission.admit(machine.state, one, load) ?? "ok");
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

/** The type checker requires an entry for each new command. */
const usesReserve: Readonly<Record<Proposal["kind"], boolean>> = {
  release: true,
  shrink: true,
  cancel: true,
  "close-session": true,
  "kill-session": true,
  "kill-gone-session": true,
  revoke: true,
  "end-hand-back": true,
  "report-job": true,
  "write-note": true,
  "change-keys": true,
  found: false,
  "advance-time": false,
  "forget-claims": false,
  "raise-fence": false,
  "open-session": false,
  "keep-alive": false,
  acquire: false,
  "start-attempt": false,
  "start-job": false,
  "remove-job": false,
  "reserve-note": false,
  "remove-notes": false,
  "set-semaphore": false,
  "delete-semaphore": false,
  "set-settings": false,
  "set-token": false,
  "delete-token": false,
  "raise-version": false,
};

it.each(Object.entries(usesReserve))("a leader at a limit accepts a job's %s: %s", (kind, isAccepted) => {
  const admit = createLeader();
  // These are all the fields that admission reads.
  const proposal = { ...key, keys: [], kind } as Proposal;

  const results = [fullLog, fullQueue].flatMap((load) => admit(load, proposal));

  expect(results).toEqual(isAccepted ? ["ok", "ok"] : ["log-full", "queue"]);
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
