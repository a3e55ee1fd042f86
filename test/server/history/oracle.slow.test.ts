/**
 * Checks three members' journals with the simulator's oracle, under what a simulated cluster is too short-lived
 * for: days of claims, bursts, rotation, outages and restores.
 */
import fc from "fast-check";
import { expect, it } from "vitest";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { AppliedChanges } from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { MemoryFolder } from "../../support/memory-journal.ts";
import { check } from "../../support/prop.ts";
import { HistoryOracle } from "../../tools/sim/history-oracle.ts";
import { Feeder, locks, wordOf } from "./feeder.ts";

interface Member {
  readonly folder: MemoryFolder;
  journal: Journal;
  /** The last entry that it applied, while it is down. */
  downAfter?: number | undefined;
}

class Scenario {
  readonly #random: Prng;
  readonly #bytesMax: number;
  readonly #oracle = new HistoryOracle({ hasSkew: false });
  readonly #feeder: Feeder;
  #members: readonly Member[];
  /** The entries since every running member was last written. */
  #log: AppliedChanges[] = [];
  #live: string[] = [];
  #items = 0;

  constructor(seed: number) {
    this.#random = createPrng(seed, "history");
    this.#bytesMax = this.#random.pick([131_072, 1_000_000, 50_000_000]);
    this.#members = this.#createMembers();
    this.#feeder = new Feeder({
      recordApplied: (applied) => {
        this.#oracle.recordApplied(applied);
        this.#log.push({ ...applied, standbys: new Set(applied.standbys) });
        for (const { journal } of this.#running) journal.recordApplied(applied);
      },
      recordSnapshot: (state) => {
        for (const { journal } of this.#members) journal.recordSnapshot(state);
      },
    });
  }

  #createMembers(): readonly Member[] {
    return [1, 2, 3]
      .map(() => new MemoryFolder())
      .map((folder) => ({ folder, journal: folder.open(this.#bytesMax) }));
  }

  get #running(): readonly Member[] {
    return this.#members.filter(({ downAfter }) => downAfter === undefined);
  }

  step(): void {
    const [random, feeder] = [this.#random, this.#feeder];
    const names = () =>
      random.pick([["deploy"], ["shop/stock"], ["shop/orders/7"], ["deploy", "shop/stock"]]);
    if (random.chance(0.5)) {
      const options = { waitMs: random.pick([0, 2_000, 3_600_000]), isStandby: random.chance(0.1) };
      this.#live.push(feeder.acquire(locks(...names()), options));
    } else for (const id of this.#live.splice(0, 2)) feeder.release(id);
    if (random.chance(0.1)) feeder.cycle("shop/backup", { heldMs: 3_000, exitCode: random.pick([0, 1]) });
    if (random.chance(0.02)) this.#burst();
    if (random.chance(0.05)) feeder.stall(random.pick([3_000, 600_000]));
    if (random.chance(0.15)) this.#injectFault(random.pick(this.#members));
    if (random.chance(0.1)) this.#writeAll();
    if (random.chance(0.003)) this.#restore();
    feeder.pass(random.pick([0, 50, 1_500, 1_500, 20_000, 20_000, 900_000]));
  }

  #burst(): void {
    const nameOf = this.#random.pick([
      (i: number) => `shop/orders/${i}`,
      (i: number) => `users/${wordOf(i)}`,
      () => "hot",
    ]);
    const heldMs = this.#random.pick([0, 1, 1_000]);
    for (let i = 0; i < 750; i++) this.#feeder.cycle(nameOf(this.#items++), { heldMs });
  }

  #injectFault(member: Member): void {
    const { folder, journal, downAfter } = member;
    const { state } = this.#feeder;
    const fault = this.#random.pick(["down", "down", "crash", "crash", "write-error", "damage"]);
    if (downAfter !== undefined) {
      this.#oracle.recordSkipped(downAfter, state.revision);
      member.downAfter = undefined;
      journal.recordSnapshot(state);
      return this.#writeAll();
    }
    journal.maybeFlush();
    for (let steps = this.#random.between(0, 8); steps > 0; steps--) folder.step();
    if (fault === "down" && this.#running.length > 1) member.downAfter = state.revision;
    if (fault === "write-error") folder.failWrite();
    if (fault === "damage" && folder.segments.size > 0)
      folder.segments.set(this.#random.pick([...folder.segments.keys()]), Buffer.from("x"));
    if (fault !== "crash") return;
    member.journal = folder.open(this.#bytesMax);
    for (const applied of this.#log) member.journal.recordApplied(applied);
  }

  #writeAll(): void {
    for (const { journal, folder } of this.#running) {
      journal.flush(() => undefined);
      folder.settle();
    }
    this.#log = [];
  }

  /** The claim of this last cycle stands for those between the backup and the restore. */
  #restore(): void {
    const feeder = this.#feeder;
    const backupWallMs = feeder.state.wallMs;
    feeder.cycle("payroll", { heldMs: 60_000 });
    this.#oracle.recordRestore(feeder.state.revision, feeder.state.wallMs);
    this.#members = this.#createMembers();
    this.#live = [];
    feeder.restore(backupWallMs);
    this.#writeAll();
  }

  query(count: (event: string) => void): string | undefined {
    const { journal } = this.#random.pick(this.#running);
    const others = this.#members.map((member) => member.journal).filter((other) => other !== journal);
    return this.#oracle.check({ journal, others, state: this.#feeder.state }, this.#random, count);
  }
}

it("answers random queries with the truth, or says what it does not cover", () => {
  const events: string[] = [];
  let queries = 0;

  check(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const scenario = new Scenario(seed);
      for (let i = 1; i <= 150; i++) {
        scenario.step();
        if (i % 6 > 0) continue;
        queries++;
        expect(scenario.query((event) => events.push(event))).toBeUndefined();
      }
    }),
    20,
    3,
  );

  // Declaring everything as not covered must not pass.
  for (const event of ["complete history query", "exact history statistics"])
    expect(events.filter((one) => one === event).length).toBeGreaterThan(queries / 10);
});
