/** Packed rows exist to keep records out of the JavaScript object heap. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { emptyRowList, RowList, type RowListEnds, Rows } from "../../../../src/core/locks/packed/rows.ts";
import { tableOf } from "../../../../src/core/locks/packed/state.ts";
import { imageOf } from "../../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../../src/core/locks/snapshot/image-reader.ts";
import { heapUsed } from "../../../support/garbage.ts";
import { check } from "../../../support/prop.ts";
import { TestMachine } from "../test-machine.ts";

describe("heap usage per packed row", () => {
  /**
   * Enough bytes for two short strings and their keys in two maps. An unpacked hold takes about 1,000 bytes.
   */
  const bytesMax = 250;

  /** Returns the heap bytes retained per call of `create`, over `count` calls. */
  function bytesEach(count: number, create: (i: number) => void): number {
    const before = heapUsed();
    for (let i = 0; i < count; i++) create(i);
    return (heapUsed() - before) / count;
  }

  /** Creates a lock machine with sessions `s0` to `s9`. */
  function machineOfTen(): TestMachine {
    const b = new TestMachine({ claimsPerSession: 100_000 }, true, { idleEntries: 0 });
    b.checksEach = false;
    for (let i = 0; i < 10; i++) b.open(`s${i}`, { ttlMs: 60_000 });
    return b;
  }

  it("stays under 250 bytes for a hold, even when sessions acquire in interleaved order", () => {
    const b = machineOfTen();
    const each = bytesEach(50_000, (i) => {
      b.acquire(`s${i % 10}`, `claim-${i}`, { lock: `lock-${i}` });
      b.log.length = 0;
    });

    expect(tableOf(b.state).held.size).toBeGreaterThan(49_990);
    expect(each).toBeLessThan(bytesMax);
  });

  it("stays under 250 bytes for an ended claim", () => {
    const b = machineOfTen();
    const each = bytesEach(10_000, (i) => {
      b.acquire(`s${i % 10}`, `claim-${i}`, { lock: `lock-${i}` });
      b.release(`s${i % 10}`, `claim-${i}`);
      b.log.length = 0;
    });

    expect(b.state.remembered.size).toBe(10_000);
    expect(each).toBeLessThan(bytesMax);
  });

  it("stays under 250 bytes for a rejection that lists eight holders", () => {
    const b = machineOfTen();
    for (let i = 0; i < 8; i++) b.acquire(`s${i}`, `h${i}`, { mode: "shared" });
    const each = bytesEach(10_000, (i) => {
      b.acquire(`s${i % 10}`, `claim-${i}`, {});
      b.log.length = 0;
    });

    expect(b.claim("claim-9999").end?.rejection?.blockedBy).toHaveLength(8);
    expect(each).toBeLessThan(bytesMax);
  });

  it("stays under 250 bytes for an already-held rejection", () => {
    const b = machineOfTen();
    for (let i = 0; i < 10; i++) b.acquire(`s${i}`, `h${i}`, { lock: `l${i}`, owner: "o" });
    const each = bytesEach(10_000, (i) => {
      b.acquire(`s${i % 10}`, `claim-${i}`, { lock: `l${i % 10}`, owner: "o" });
      b.log.length = 0;
    });

    expect(b.claim("claim-9999").end?.denial).toEqual({ kind: "already-held", claimId: "h9" });
    expect(each).toBeLessThan(bytesMax);
  });
});

it("rejected claims share one record per blocking holder, even after a restore from a state image", () => {
  const b = new TestMachine();
  b.checksEach = false;
  for (const id of ["s", "t"]) b.open(id, { ttlMs: 60_000 });
  for (let i = 0; i < 8; i++) b.acquire("s", `h${i}`, { mode: "shared" });
  for (let i = 0; i < 100; i++) {
    b.acquire("t", `t${i}`, {});
    b.release("s", `h${i}`);
    b.acquire("s", `h${i + 8}`, { mode: "shared" });
  }
  const reader = new ImageReader();
  for (const record of imageOf(b.state)) reader.add(structuredClone(record));

  for (const state of [b.state, reader.end()]) {
    const all = Array.from({ length: 100 }, (_, i) => state.claims.get(`t${i}`)?.end?.rejection?.blockedBy);
    expect(all.flat()).toHaveLength(800);
    expect(new Set(all.flat()).size).toBe(107);
  }
});

it("adding and removing a row at a page boundary reuses the page", () => {
  const rows = new Rows<number>(1);
  for (let i = 1; i <= 256; i++) rows.push("", "", i);
  const page = rows.push("", "", 257);
  rows.remove(257);

  expect(rows.push("", "", 258)).toBe(page);
  expect(rows.record(257)).toBe(258);
});

it("a row chain stays in oldest-first order when rows are removed or moved", () => {
  const push = { weight: 3, arbitrary: fc.constant(undefined) };
  const steps = fc.array(fc.oneof(push, { weight: 1, arbitrary: fc.nat() }), {
    minLength: 300,
    maxLength: 900,
  });
  check(
    fc.property(steps, (steps) => {
      const rows = new Rows<{ readonly item: number; readonly ends: RowListEnds }>(2);
      const chain = new RowList(rows, 0);
      const all = [emptyRowList(), emptyRowList()] as const;
      const model: number[][] = [[], []];
      const indexOf = (item: number): number => {
        for (let index = 1; ; index++) if (rows.record(index).item === item) return index;
      };
      let size = 0;
      steps.forEach((step, item) => {
        const ends = all[item % 2] as RowListEnds;
        const items = model[item % 2] as number[];
        if (step === undefined || items.length === 0) {
          rows.push("", "", { item, ends });
          chain.add(ends, ++size);
          items.push(item);
          return;
        }
        const [removed] = items.splice(step % items.length, 1);
        const index = indexOf(removed as number);
        chain.remove(ends, index);
        rows.remove(index);
        if (index !== size--) chain.moved(rows.record(index).ends, index);
      });
      for (const [i, ends] of all.entries()) {
        const items: number[] = [];
        for (let index = ends.oldest; index !== 0; index = chain.newerThan(index))
          items.push(rows.record(index).item);
        expect(items).toEqual(model[i]);
        expect(ends.size).toBe(items.length);
      }
    }),
  );
});
