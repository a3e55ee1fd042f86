import { describe, expect, it } from "vitest";
import { EventLog, endLogsPerSecondMax } from "../../../src/server/node/event-log.ts";
import type { NodeEvent } from "../../../src/server/node/host.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

class LogRecorder {
  readonly lines: [level: string, event: string, fields: Readonly<Record<string, unknown>>][] = [];
  nowMs = 10_000;
  quietMs: number | undefined;
  readonly log = new EventLog({
    log: (level, event, fields) => this.lines.push([level, event, fields]),
    monotonicMs: () => this.nowMs,
    quietMs: () => this.quietMs,
  });

  of(event: NodeEvent): typeof this.lines {
    this.log.note(event);
    return this.lines.splice(0);
  }

  /** Returns the lines logged for the most recently applied entry. */
  ofEnds(
    machine: TestMachine,
    outcome = { kind: "done" } as ReturnType<TestMachine["do"]>,
  ): typeof this.lines {
    this.log.recordApplied(machine.state.revision, outcome, machine.changes);
    return this.lines.splice(0);
  }
}

describe("the event log", () => {
  it("warns when members disagree about the state", () => {
    const fields = { index: 7, members: ["n2"] };

    expect(new LogRecorder().of({ kind: "disagreement", ...fields, hasDiverged: true })).toEqual([
      ["warn", "disagreement", { ...fields, isAstray: true }],
    ]);
  });

  it.each([
    { kind: "snapshot-dropped", index: 7, why: "the log is gone" },
    { kind: "fetch-dropped", index: 7, why: "the received data is corrupt: CRC mismatch" },
  ] as const)("warns when work was lost: %s", (event) => {
    const { kind, ...fields } = event;
    expect(new LogRecorder().of(event)).toEqual([["warn", kind, fields]]);
  });

  it.each([
    { kind: "snapshot-made", index: 7, bytes: 100, ms: 3 },
    { kind: "install", snapshot: 7, lost: 0 },
    { kind: "role", role: "follower", term: 3, leader: undefined, reason: "a higher term" },
  ] as const)("logs routine events at info level: %s", (event) => {
    const { kind, ...fields } = event;
    expect(new LogRecorder().of(event)).toEqual([["info", kind, fields]]);
  });

  it("logs a leader's name without its incarnation", () => {
    const hint = { kind: "leader-lost", leader: "n2@123", term: 4 } as const;
    expect(new LogRecorder().of(hint)).toEqual([["info", "leader-lost", { leader: "n2", term: 4 }]]);
  });

  it("omits low-level Raft events", () => {
    expect(new LogRecorder().of({ kind: "mismatch", member: "n2@1", next: 3 })).toEqual([]);
  });

  it("logs an election's cause once across all attempts, and the time without a leader", () => {
    const recorder = new LogRecorder();
    const campaign = { kind: "campaign", phase: "pre-vote", term: 3, reason: "timeout" } as const;
    recorder.quietMs = 1_200.4;
    expect(recorder.of(campaign)).toEqual([
      ["info", "campaign", { term: 3, reason: "timeout", quietMs: 1_200 }],
    ]);
    recorder.nowMs += 800;
    recorder.quietMs += 800;
    expect(recorder.of(campaign)).toEqual([]);
    recorder.nowMs += 100;
    const role = { kind: "role", role: "follower", term: 4, leader: "n2@1", reason: "append" } as const;
    expect(recorder.of(role)).toEqual([
      ["info", "role", { role: "follower", term: 4, leader: "n2", reason: "append", withoutLeaderMs: 2_100 }],
    ]);
    recorder.quietMs = 900;
    expect(recorder.of(campaign)).toHaveLength(1);
  });
});

describe("logging of involuntarily ended holds", () => {
  it("reports an expired session with its TTL and its claims", () => {
    const machine = new TestMachine();
    machine.open("s", { ttlMs: 7_000, label: "nightly" });
    machine.open("t", { ttlMs: 60_000 });
    machine.acquire("t", "c0", { lock: "x" });
    for (let i = 1; i <= 7; i++) machine.acquire("s", `c${i}`, { lock: `l${i}` });
    machine.acquire("s", "c8", { lock: "x", waitMs: 50_000, owner: "other" });
    const recorder = new LogRecorder();
    expect(recorder.ofEnds(machine)).toEqual([]);
    machine.advance(30_000);
    const fields = { session: machine.session("s").ref, label: "nightly", held: 7, waiting: 1, ttlMs: 7_000 };
    const [line, ...others] = recorder.ofEnds(machine);
    expect(line).toEqual(["warn", "session-expired", { ...fields, names: expect.any(Array) }]);
    expect(line?.[2].names).toHaveLength(5);
    expect(others).toEqual([]);
  });

  it("reports a killed session once, with the reason, even if the session held no locks", () => {
    const machine = new TestMachine();
    machine.open("s");
    const recorder = new LogRecorder();
    const session = { session: machine.session("s").ref, label: "s" };
    const killed = ["warn", "session-killed", { ...session, held: 0, waiting: 0, names: [], why: "a test" }];
    expect(recorder.ofEnds(machine, machine.kill("s"))).toEqual([killed]);
    expect(recorder.ofEnds(machine, machine.kill("s"))).toEqual([]);
    const holderGone = ["warn", "holder-gone", { ...session, why: "a test" }];
    expect(recorder.ofEnds(machine, machine.kill("s", true))).toEqual([holderGone]);
  });

  it("reports a hold that reached its max-hold limit", () => {
    const machine = new TestMachine();
    machine.open("s", { ttlMs: 60_000 });
    machine.acquire("s", "c", { lock: "x", maxHoldMs: 2_000 });
    machine.advance(2_500);
    const fields = { session: machine.session("s").ref, label: "s", claim: "c", names: ["x"], heldMs: 2_000 };
    expect(new LogRecorder().ofEnds(machine)).toEqual([["warn", "max-hold", fields]]);
  });

  it("omits claims that the client released and sessions that it closed", () => {
    const machine = new TestMachine();
    const recorder = new LogRecorder();
    machine.open("s");
    machine.acquire("s", "c", { lock: "x" });
    expect(recorder.ofEnds(machine, machine.release("s", "c"))).toEqual([]);
    machine.acquire("s", "d", { lock: "x" });
    expect(recorder.ofEnds(machine, machine.close("s"))).toEqual([]);
  });

  it("is limited to a fixed number of lines per second, and reports how many lines were dropped", () => {
    const machine = new TestMachine();
    const recorder = new LogRecorder();
    for (let i = 0; i <= endLogsPerSecondMax + 5; i++) {
      machine.open(`s${i}`, { ttlMs: 5_000 });
      machine.acquire(`s${i}`, `c${i}`, { lock: `l${i}` });
    }
    machine.advance(30_000);
    expect(recorder.ofEnds(machine)).toHaveLength(endLogsPerSecondMax);
    recorder.nowMs += 1_000;
    machine.open("last");
    expect(recorder.ofEnds(machine, machine.kill("last"))).toMatchObject([
      ["warn", "session-killed", { leftOut: 6 }],
    ]);
  });
});
