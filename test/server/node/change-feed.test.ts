/** Tests a node's in-memory history of recent claim changes. */
import { describe, expect, it } from "vitest";
import { type Change, Changes } from "../../../src/server/node/change-feed.ts";
import { type AcquireOptions, TestMachine } from "../../core/locks/test-machine.ts";

const largeBounds = { count: 1_000, bytes: 1_000_000 };

/** A lock machine that records its changes. */
class RecordingMachine extends TestMachine {
  readonly feed: Changes;

  constructor(bounds = largeBounds) {
    super();
    this.raiseVersion();
    this.feed = new Changes(this.state.revision, bounds);
    this.open("s", { label: "ann" });
  }

  run(act: () => void): void {
    act();
    this.feed.note(this.state.revision, this.state.wallMs, this.changes);
  }

  acquireAndRecord(claimId: string, options: AcquireOptions = {}): void {
    this.run(() => this.acquire("s", claimId, options));
  }

  releaseAndRecord(claimId: string): void {
    this.run(() => this.release("s", claimId));
  }

  get summary(): readonly string[] {
    return this.feed.list.map(({ claimId, state, reason }) => `${claimId} ${reason ?? state}`);
  }
}

const revisionsIn = (list: readonly Change[]): readonly number[] => [
  ...new Set(list.map(({ revision }) => revision)),
];

describe("the change history", () => {
  it("records queued claims, grants and end reasons, but not failed try-locks", () => {
    const machine = new RecordingMachine();
    machine.acquireAndRecord("first");
    machine.acquireAndRecord("try");
    machine.acquireAndRecord("second", { waitMs: 5_000 });
    machine.time += 300;
    machine.releaseAndRecord("first");
    machine.time += 200;
    machine.run(() => machine.kill("s"));

    expect(machine.summary).toEqual([
      "first held",
      "second waiting",
      "first released",
      "second held",
      "second session-killed",
    ]);
    expect(machine.feed.list.slice(-2)).toMatchObject([
      { lastedMs: 300, label: "ann", requested: [{ name: "a" }], note: undefined },
      { lastedMs: 200, note: "a test", revision: machine.state.revision, wallMs: machine.state.wallMs },
    ]);
  });

  it("notifies of every recorded change, even one that evicts others, and of no failed try-lock", () => {
    const machine = new RecordingMachine({ ...largeBounds, count: 4 });
    let notified = 0;
    const listen = (): void =>
      machine.feed.onNext(() => {
        notified++;
        listen();
      });
    listen();

    for (let i = 0; i < 10; i++) machine.acquireAndRecord(`c${i}`, { waitMs: 5_000 });
    machine.acquireAndRecord("try");

    expect(notified).toBe(10);
  });

  it("records a claim's permits as of each change", () => {
    const machine = new RecordingMachine();
    machine.acquireAndRecord("c", { semaphore: "pool", permits: 3, capacity: 3 });
    machine.run(() => machine.shrink("s", "c", 1));
    machine.releaseAndRecord("c");

    expect(machine.feed.list.map(({ state, permits }) => [state, permits])).toEqual([
      ["held", 3],
      ["held", 1],
      ["ended", undefined],
    ]);
  });

  it("records when a Redis key is set and freed, but not when it is renewed", () => {
    const machine = new RecordingMachine();
    const set = (change: "new" | "changed" | "freed"): void =>
      machine.run(() => {
        const seen = machine.state.resources.get("k")?.revision ?? 0;
        const keys = [{ name: "k", seen, effect: change, value: [], leaseMs: 9_000 } as const];
        expect(machine.do({ kind: "change-keys", keys }).kind).toBe("keys-changed");
      });
    set("new");
    set("changed");
    set("freed");

    expect(machine.feed.list.map(({ state }) => state)).toEqual(["held", "ended"]);
  });

  it("records each new value of a Redis key, and marks overwrites of an existing key", () => {
    const machine = new RecordingMachine();
    for (const [i, text] of ["a", "a", "b"].entries())
      machine.run(() => {
        const seen = machine.state.resources.get("k")?.revision ?? 0;
        const effect = i === 0 ? "new" : "changed";
        machine.do({
          kind: "change-keys",
          keys: [{ name: "k", seen, effect, value: [["value", text]], leaseMs: 9_000 }],
        });
      });

    expect(machine.feed.list).toMatchObject([
      { value: "a", isOverwrite: false },
      { value: "b", isOverwrite: true },
    ]);
  });

  it("keeps the newest changes that fit, and tracks where its complete history starts", () => {
    const machine = new RecordingMachine({ count: 100, bytes: 1_000_000 });
    const begin = machine.feed.completeAfter;
    const all: number[] = [];
    for (let i = 0; i < 500; i++) {
      machine.acquireAndRecord(`c${i}`);
      machine.releaseAndRecord(`c${i}`);
      all.push(machine.state.revision - 1, machine.state.revision);
      const { list, completeAfter } = machine.feed;
      expect(list.length).toBeLessThanOrEqual(100);
      expect(revisionsIn(list)).toEqual(all.filter((revision) => revision > completeAfter));
    }
    expect(machine.feed.list.length).toBeGreaterThan(90);
    expect(machine.feed.completeAfter).toBeGreaterThan(begin);
  });

  it("counts user-supplied strings toward its size limit", () => {
    const machine = new RecordingMachine({ count: 100_000, bytes: 200_000 });
    for (let i = 0; i < 300; i++) machine.acquireAndRecord(`c${i}`, { lock: `${i}`.padEnd(500, "n") });

    expect(machine.feed.list.length).toBeLessThan(200);
    expect(machine.feed.list.length).toBeGreaterThan(100);
  });

  it("evicts whole revisions", () => {
    const machine = new RecordingMachine({ count: 40, bytes: 1_000_000 });
    const holders = Array.from({ length: 60 }, (_, i) => `s${i}`);
    for (const holder of holders) {
      machine.open(holder);
      for (let i = 0; i < 4; i++)
        machine.run(() => machine.acquire(holder, `${holder}.${i}`, { lock: `${holder}.${i}` }));
      machine.run(() => machine.close(holder));
      const { list } = machine.feed;
      const ends = new Map<number, number>();
      for (const { revision, state } of list)
        if (state === "ended") ends.set(revision, (ends.get(revision) ?? 0) + 1);
      expect(new Set(ends.values())).toEqual(new Set([4]));
      expect(list[0]?.revision).toBeGreaterThan(machine.feed.completeAfter);
    }
  });

  it("drops an entry that has more changes than fit in one response", () => {
    const machine = new RecordingMachine({ count: 40, bytes: 1_000_000 });
    for (let i = 0; i < 21; i++) machine.acquireAndRecord(`c${i}`, { lock: `${i}` });
    machine.run(() => machine.close("s"));

    expect(machine.feed.list).toEqual([]);
    expect(machine.feed.completeAfter).toBe(machine.state.revision);
  });

  it("finds the first change after any revision", () => {
    const machine = new RecordingMachine();
    for (let i = 0; i < 20; i++) machine.acquireAndRecord(`c${i}`, { lock: `${i}` });
    for (let revision = 0; revision <= machine.state.revision + 1; revision++) {
      const expected = machine.feed.list.filter((change) => change.revision <= revision).length;
      expect(machine.feed.indexAfter(revision)).toBe(expected);
    }
  });

  it("calls a listener once, on the next change or when the history is cleared", () => {
    const machine = new RecordingMachine();
    let calls = 0;
    const listen = (): void => machine.feed.onNext(() => calls++);
    listen();
    machine.run(() => machine.keepAlive("s"));
    expect(calls).toBe(0);
    machine.acquireAndRecord("a");
    machine.releaseAndRecord("a");
    expect(calls).toBe(1);
    listen();
    machine.feed.forgetAll(99);
    expect(calls).toBe(2);
  });
});
