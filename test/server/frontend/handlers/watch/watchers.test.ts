/** Tests which watchers are notified of changes and when, using a manual clock. */
import { describe, expect, it, vi } from "vitest";
import { RoundRobinQueue } from "../../../../../src/base/round-robin-queue.ts";
import { ByPrefix } from "../../../../../src/server/frontend/handlers/watch/by-prefix.ts";
import { type Watcher, Watchers } from "../../../../../src/server/frontend/handlers/watch/watchers.ts";
import { FairShare } from "../../../../../src/server/frontend/listener/fair-share.ts";
import { Changes } from "../../../../../src/server/node/change-feed.ts";
import { TestMachine } from "../../../../core/locks/test-machine.ts";

describe("the prefix index", () => {
  it("returns each item whose prefix matches a name, exactly once", () => {
    const items = new ByPrefix<string>();
    for (const prefix of ["", "a", "a/", "a/b", "b"]) items.add(prefix, `for ${prefix}`);
    items.add("a/", "second");
    items.remove("a/b", "for a/b");

    expect(items.size).toBe(5);
    expect(items.take(["c", "a/b"]).toSorted()).toEqual(["for ", "for a", "for a/", "second"]);
    expect(items.take(["a/b"])).toEqual([]);
    expect(items.takeAll()).toEqual(["for b"]);
    expect(items.size).toBe(0);
  });

  it("makes few comparisons, regardless of the number of prefixes and names", () => {
    const items = new ByPrefix<number>();
    for (let length = 1; length <= 500; length++) items.add("z".repeat(length), length);
    const names = Array.from({ length: 64 }, (_, i) => `app/${"x".repeat(400)}${i}`);
    const steps = [vi.spyOn(String.prototype, "startsWith"), vi.spyOn(String.prototype, "slice")];
    items.take(names);
    const compared = steps.reduce((sum, { mock }) => sum + mock.calls.length, 0);
    for (const step of steps) step.mockRestore();

    expect(compared).toBeLessThanOrEqual(500);
  });
});

describe("fair sharing between callers", () => {
  it("never lets one caller, or a group of greedy callers, take every slot", () => {
    const slots = new FairShare(1_000);
    const takeAll = (realm: string): number => {
      let count = 0;
      while (slots.take(realm)) count++;
      return count;
    };

    expect([takeAll("a"), takeAll("b"), takeAll("c")]).toEqual([900, 90, 9]);
    expect(slots.take("d")).toBe(true);
    slots.release("a");
    expect([slots.take("a"), slots.take("e")]).toEqual([false, true]);
  });

  it("serves queued items round-robin by caller", () => {
    const queue = new RoundRobinQueue<string>();
    for (const item of ["a1", "a2", "a3"]) queue.add("a", item);
    queue.add("b", "b1");
    queue.remove("a", "a2");
    queue.add("b", "b2");

    const served = Array.from({ length: 5 }, () => queue.next());

    expect(served).toEqual(["a1", "b1", "a3", "b2", undefined]);
    expect(queue.size).toBe(0);
  });
});

/**
 * A lock machine with one watcher per prefix. Each watcher re-registers right after a notification. It is
 * eager if its prefix starts with `eager`.
 */
class WatcherFixture {
  readonly machine = new TestMachine();
  scans = 0;
  readonly changes = new Changes(this.machine.state.revision);
  readonly notified = new Map<string, number[]>();
  #timers: { at: number; run: () => void }[] = [];
  #now = 0;
  leader = "n1";
  ended = 0;
  readonly #watchers = new Watchers(
    this.changes,
    (ms, run) => {
      this.#timers.push({ at: this.#now + ms, run });
      return () => undefined;
    },
    () => this.leader,
  );

  constructor(prefixes: readonly string[]) {
    this.machine.checksEach = false;
    this.machine.open("s", { ttlMs: 1_000_000 });
    for (const prefix of prefixes) this.#watch(prefix, this.machine.state.revision);
  }

  #watch(about: string, since: number): void {
    const watcher: Watcher = {
      realm: "",
      prefix: about,
      since,
      isEager: about.startsWith("eager"),
      end: () => this.ended++,
      scan: () => {
        this.scans++;
        const found = this.changes.list
          .slice(this.changes.indexAfter(watcher.since))
          .filter(({ requested: resources }) => resources[0]?.name.startsWith(about));
        watcher.since = this.machine.state.revision;
        if (found.length === 0) return { work: 1, next: "wait" };
        this.notified.set(about, [
          ...(this.notified.get(about) ?? []),
          ...found.map(({ revision }) => revision),
        ]);
        this.#timers.push({ at: this.#now + 1, run: () => this.#watch(about, watcher.since) });
        return { work: 100_000, next: "over" };
      },
    };
    this.#watchers.add(watcher);
  }

  acquire(lock: string): number {
    this.machine.acquire("s", `c${this.machine.state.revision}`, { lock });
    this.changes.note(this.machine.state.revision, 0, this.machine.changes);
    return this.machine.state.revision;
  }

  advance(ms: number): void {
    const until = this.#now + ms;
    for (;;) {
      const next = this.#timers.toSorted((a, b) => a.at - b.at)[0];
      if (next === undefined || next.at > until) break;
      this.#timers.splice(this.#timers.indexOf(next), 1);
      this.#now = next.at;
      next.run();
    }
    this.#now = until;
  }
}

describe("watchers", () => {
  it("are notified of every change once and in order, even in bursts", () => {
    const prefixes = Array.from({ length: 50 }, (_, i) => `${i}/`);
    const fixture = new WatcherFixture([...prefixes, ""]);
    const taken = new Map<string, number[]>([["", []]]);
    for (let i = 0; i < 2_000; i++) {
      const prefix = `${(i * 7) % 60}/`;
      const revision = fixture.acquire(`${prefix}${i}`);
      for (const one of [prefix, ""]) taken.set(one, [...(taken.get(one) ?? []), revision]);
      if (i % 3 === 0) fixture.advance(i % 11);
    }
    fixture.advance(10_000);

    for (const prefix of [...prefixes, ""]) expect(fixture.notified.get(prefix)).toEqual(taken.get(prefix));
  });

  it("are closed within a second of a leader change, and stay open otherwise", () => {
    const fixture = new WatcherFixture(["a", "b"]);
    fixture.advance(60_000);
    expect(fixture.ended).toBe(0);
    fixture.leader = "n2";
    fixture.advance(1_000);

    expect(fixture.ended).toBe(2);
  });

  it("are notified immediately if they are marked eager, later if not, and never twice", () => {
    const fixture = new WatcherFixture(["eager/", "e"]);
    fixture.advance(5);
    fixture.acquire("other");
    fixture.advance(1);
    const revision = fixture.acquire("eager/a");
    fixture.advance(1);
    const soon = [...fixture.notified.keys()];
    fixture.advance(100);

    expect(soon).toEqual(["eager/"]);
    expect(Object.fromEntries(fixture.notified)).toEqual({ "eager/": [revision], e: [revision] });
  });

  it("are not scanned for changes under other prefixes, even if they are marked eager", () => {
    const fixture = new WatcherFixture(Array.from({ length: 50 }, (_, i) => `eager/${i}/`));
    fixture.advance(100);
    const before = fixture.scans;

    for (let i = 0; i < 20; i++) {
      fixture.acquire(`other/${i}`);
      fixture.advance(5);
    }

    expect(fixture.scans).toBe(before);
  });

  it("are notified gradually when there are many of them", () => {
    const fixture = new WatcherFixture(Array.from({ length: 100 }, (_, i) => "a".slice(0, i % 2)));
    fixture.acquire("a");
    fixture.advance(25);
    const soon = [...fixture.notified.values()].flat().length;
    fixture.advance(3_000);

    expect(soon).toBeGreaterThan(0);
    expect(soon).toBeLessThan(50);
    expect([...fixture.notified.values()].flat()).toHaveLength(100);
  });
});
