/** Tests the metrics derived from applied entries, using the real lock machine's outcomes and changes. */
import { describe, expect, it } from "vitest";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import { AppliedCounts, type AppliedEntryId } from "../../../src/server/metrics/applied.ts";
import { Distribution } from "../../../src/server/metrics/distribution.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

/**
 * A lock machine whose entries are counted as they are applied. Entries are in term 1 unless the test sets
 * `term`.
 */
class CountedMachine {
  readonly machine = new TestMachine({ electionTimeoutMaxMs: 500 });
  readonly waits = new Distribution([1, 10]);
  readonly holds = new Distribution([1, 10]);
  readonly counts = new AppliedCounts(this.waits, this.holds);
  term = 1;

  constructor() {
    this.counts.recordStart(
      { index: this.machine.state.revision, term: 1 },
      this.machine.state.sessions.size,
    );
  }

  run(act: (machine: TestMachine) => Outcome): Outcome {
    const outcome = act(this.machine);
    const { state, changes } = this.machine;
    this.counts.recordApplied(this.#position(), outcome, changes, state);
    return outcome;
  }

  /** Advances time without writing an entry. The next entry carries the new time. */
  advance(ms: number): void {
    this.machine.time += ms;
  }

  tick(ms: number): void {
    this.advance(ms);
    this.run((machine) => machine.do({ kind: "advance-time" }));
  }

  #position(): AppliedEntryId {
    return { index: this.machine.state.revision, term: this.term };
  }
}

function valuesOf(counts: ReadonlyMap<string, number>): Readonly<Record<string, number>> {
  return Object.fromEntries([...counts].filter(([, count]) => count > 0));
}

/** Returns a histogram's count and sum. */
function totalsOf(distribution: Distribution): readonly number[] {
  const samples = distribution.samples("x");
  return ["x_count", "x_sum"].map(
    (name) => samples.find(({ metricName }) => metricName === name)?.value ?? 0,
  );
}

describe("session metrics", () => {
  it("exclude the internal sessions that hold Redis keys", () => {
    const counted = new CountedMachine();
    counted.run((machine) =>
      machine.do({
        kind: "change-keys",
        keys: [{ name: "a", seen: 0, effect: "new", value: [], leaseMs: undefined }],
      }),
    );

    expect(counted.counts.sessionsOpened).toBe(0);
    expect(valuesOf(counted.counts.sessionsEnded)).toEqual({});
    expect(valuesOf(counted.counts.granted)).toEqual({ exclusive: 1 });
  });

  it("count opened, closed, killed and expired sessions, including those without claims", () => {
    const counted = new CountedMachine();
    for (const id of ["closes", "is-killed", "expires", "lives"])
      counted.run((machine) => machine.open(id, { ttlMs: id === "expires" ? 2_000 : 60_000 }));

    counted.run((machine) => machine.close("closes"));
    counted.run((machine) => machine.kill("is-killed"));
    counted.tick(3_000);

    expect(counted.counts.sessionsOpened).toBe(4);
    expect(valuesOf(counted.counts.sessionsEnded)).toEqual({ closed: 1, killed: 1, expired: 1 });
  });

  it("ignore duplicate commands, and count an expiry triggered by another session's close", () => {
    const counted = new CountedMachine();
    counted.run((machine) => machine.open("s"));
    counted.run((machine) => machine.open("s"));
    counted.run((machine) => machine.open("short", { ttlMs: 2_000 }));
    counted.advance(3_000);
    counted.run((machine) => machine.close("s"));
    counted.run((machine) => machine.close("s"));
    counted.run((machine) => machine.kill("short"));

    expect(counted.counts.sessionsOpened).toBe(2);
    expect(valuesOf(counted.counts.sessionsEnded)).toEqual({ closed: 1, expired: 1 });
  });
});

describe("claim metrics", () => {
  it("measure waits and holds in cluster time, and count one end reason per claim", () => {
    const counted = new CountedMachine();
    for (const id of ["s", "t", "u"]) counted.run((machine) => machine.open(id, { ttlMs: 60_000 }));
    counted.run((machine) => machine.acquire("s", "c1"));
    counted.run((machine) => machine.acquire("t", "c2", { waitMs: 30_000 }));
    counted.run((machine) => machine.acquire("u", "c3", { waitMs: 2_000 }));
    counted.run((machine) => machine.acquire("u", "tried"));
    counted.run((machine) => machine.acquire("u", "shared", { lock: "b", mode: "shared", maxHoldMs: 3_000 }));
    counted.tick(4_000);
    counted.advance(1_000);
    counted.run((machine) => machine.release("s", "c1"));
    counted.tick(8_000);
    counted.run((machine) => machine.close("t"));

    expect(valuesOf(counted.counts.granted)).toEqual({ exclusive: 2, shared: 1 });
    expect(valuesOf(counted.counts.waitsEnded)).toEqual({ refused: 1, "wait-timeout": 1 });
    expect(valuesOf(counted.counts.holdsEnded)).toEqual({ released: 1, "max-hold": 1, "session-closed": 1 });
    // The wait times are 0, 0 and 5 s. The max-hold claim ends at its 3 s deadline, although the entry that
    // ended it came a second later.
    expect(totalsOf(counted.waits)).toEqual([3, 5]);
    expect(totalsOf(counted.holds)).toEqual([3, 5 + 3 + 8]);
  });

  it("do not count a shrink as another grant, even in the entry that granted the claim", () => {
    const counted = new CountedMachine();
    counted.run((machine) => machine.open("s", { ttlMs: 2_000, lockDelayMs: 0 }));
    counted.run((machine) => machine.open("t", { ttlMs: 60_000 }));
    const two = { semaphore: "sem", permits: 2, capacity: 2 };
    counted.run((machine) => machine.acquire("s", "c1", two));
    counted.run((machine) => machine.acquire("t", "c2", { ...two, waitMs: 30_000 }));
    counted.run((machine) => machine.shrink("s", "c1", 1));
    counted.advance(3_000);

    const outcome = counted.run((machine) => machine.shrink("t", "c2", 1));

    expect(outcome.kind).toBe("shrunk");
    expect(valuesOf(counted.counts.granted)).toEqual({ permits: 2 });
    expect(totalsOf(counted.waits)).toEqual([2, 3]);
    expect(valuesOf(counted.counts.holdsEnded)).toEqual({ "session-expired": 1 });
  });
});

describe("log replay at startup", () => {
  it("is not counted in metrics, but replayed sessions and holds are counted when they later end", () => {
    const counted = new CountedMachine();
    counted.counts.recordStart({ index: counted.machine.state.revision + 3, term: 1 }, 0);
    counted.run((machine) => machine.open("s", { ttlMs: 2_000 }));
    counted.run((machine) => machine.acquire("s", "c1"));
    counted.run((machine) => machine.acquire("s", "c2", { lock: "b" }));
    expect(valuesOf(counted.counts.granted)).toEqual({});

    counted.run((machine) => machine.release("s", "c1"));
    counted.tick(3_000);

    expect(counted.counts.sessionsOpened).toBe(0);
    expect(valuesOf(counted.counts.granted)).toEqual({});
    expect(valuesOf(counted.counts.holdsEnded)).toEqual({ released: 1, "session-expired": 1 });
    expect(valuesOf(counted.counts.sessionsEnded)).toEqual({ expired: 1 });
  });

  it("does not suppress metrics for new entries that a later leader writes at the same indexes", () => {
    const counted = new CountedMachine();
    counted.counts.recordStart({ index: counted.machine.state.revision + 100, term: 1 }, 0);
    counted.term = 2;

    counted.run((machine) => machine.open("s"));

    expect(counted.counts.sessionsOpened).toBe(1);
  });
});

describe("installing a snapshot", () => {
  it("does not count sessions that ended in the skipped entries", () => {
    const counted = new CountedMachine();
    for (const id of ["s", "t", "u"]) counted.run((machine) => machine.open(id, { ttlMs: 60_000 }));
    counted.machine.close("s");
    counted.machine.close("t");
    counted.counts.recordInstalled(counted.machine.state.sessions.size);

    counted.run((machine) => machine.close("u"));

    expect(valuesOf(counted.counts.sessionsEnded)).toEqual({ closed: 1 });
  });
});

describe("a histogram", () => {
  it("has inclusive upper bounds, and counts larger values only in +Inf", () => {
    const distribution = new Distribution([0.5, 2]);
    for (const value of [0, 0.5, 0.6, 2, 100]) distribution.observe(value);

    const samples = distribution.samples("x").map(({ metricName, labels, value }) => {
      const { le } = labels;
      return [le === undefined ? metricName : `${metricName} ${le}`, value];
    });

    expect(samples).toEqual([
      ["x_bucket 0.5", 2],
      ["x_bucket 2", 4],
      ["x_bucket +Inf", 5],
      ["x_sum", 103.1],
      ["x_count", 5],
    ]);
  });
});
