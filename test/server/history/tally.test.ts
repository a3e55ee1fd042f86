/** Tests groups of names, totals in bounded space, and ranges of revisions. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { LiveRecord, RevisionRange } from "../../../src/server/history/contract.ts";
import { groupOf, mayWantSome, wantsEvery } from "../../../src/server/history/name-sets.ts";
import { findOverlap, rangeFrom, subtract, union } from "../../../src/server/history/ranges.ts";
import { Tally } from "../../../src/server/history/tally.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { named, under } from "../../support/memory-journal.ts";
import { check } from "../../support/prop.ts";
import { wordOf } from "./feeder.ts";
import { columnOf } from "./in-memory.ts";

const names = fc
  .array(fc.constantFrom("a", "x", "/", ":", "-", "*", "7", "123", "abcdef0"), { minLength: 1 })
  .map((parts) => parts.join(""));

describe("a group", () => {
  it.each([
    ["deploy/prod", "=deploy/prod"],
    ["k8s/eu-west-1/deploy", "=k8s/eu-west-1/deploy"],
    ["orders/7", "~orders/*"],
    ["user:17:cart", "~user:*:cart"],
    ["tenants/4711/import", "~tenants/*/import"],
    ["t/3F2504E0-4f89-41d3-9a0c-0305e82c3301/p/3", "~t/*/p/*"],
    ["build/9fe7a3b", "~build/*"],
    ["cart_01ARZ3NDEKTSV4RRFFQ69G5FAV", "~cart_*"],
  ])("of %s is %s", (name, group) => expect(groupOf(name)).toBe(group));

  it("is never ruled out for a query that matches one of its names, nor ruled in for one that does not", () => {
    check(
      fc.property(names, names, fc.nat(20), (name, other, length) => {
        const group = groupOf(name);
        expect(mayWantSome(under(name.slice(0, length)), group) && mayWantSome(named(name), group)).toBe(
          true,
        );
        expect(wantsEvery(under(other), group) && !name.startsWith(other)).toBe(false);
      }),
      4_000,
    );
  });

  it("is ruled out by its directory", () => expect(mayWantSome(under("deploy/"), "~*")).toBe(false));
});

describe("a tally", () => {
  const holdsIn = (tally: Tally) => columnOf({ rows: tally.encode() });

  it("combines a group at its 101st name", () => {
    const tally = new Tally({ bytes: 100_000, exactWaits: 0 });
    for (let i = 0; i < 100; i++) tally.rowOf(`=shop/${i}`).holds++;
    expect(tally.rows.size).toBe(100);

    for (const name of ["100", "0", "backup"]) tally.rowOf(`=shop/${name}`).holds++;

    expect(holdsIn(tally)).toEqual({ "~shop/*": 102, "=shop/backup": 1 });
  });

  it("combines the quiet names of the most crowded directory", () => {
    const tally = new Tally({ bytes: 10_000, exactWaits: 0 });
    for (let i = 0; i < 500; i++) {
      const row = tally.rowOf(
        i === 50 ? "=app/backup" : i === 60 ? "=app/users/hot" : `=app/users/${wordOf(i)}/cart`,
      );
      Object.assign(row, { holds: 1, waitedMs: i === 60 ? 5 : 0 });
    }

    expect(Object.keys(holdsIn(tally)).filter((name) => !name.endsWith("/cart"))).toEqual([
      "^app/users/",
      "=app/backup",
      "=app/users/hot",
    ]);
  });

  it("stays within its size, and loses no count", () => {
    check(
      fc.property(fc.array(names, { maxLength: 200, size: "max" }), fc.nat(4_000), (all, bytes) => {
        const tally = new Tally({ bytes, exactWaits: 0 });
        for (const name of all) tally.rowOf(`=${name}`).holds++;

        expect(tally.rows.size).toBeLessThanOrEqual(2 + bytes / 200);
        expect([...tally.rows.values()].reduce((sum, { holds }) => sum + holds, 0)).toBe(all.length);
      }),
      300,
    );
  });
});

describe("the median wait", () => {
  function totalsOf(waits: readonly number[]): Totals {
    const totals = new Totals(32);
    for (const waitedMs of waits) totals.addLive({ waitedMs } as LiveRecord);
    return totals;
  }

  it("is exact for few distinct waits", () => {
    expect(
      [[], [1_001, 5, 70_001], [9, 1_001, 1_003, 9_000]].map((waits) => totalsOf(waits).medianWaitMs),
    ).toEqual([0, 1_001, 1_002]);
  });

  it("is within 7% for many, in bounded space", () => {
    const totals = totalsOf(Array.from({ length: 17_400 }, (_, i) => i));

    expect(Math.abs(totals.medianWaitMs / 8_700 - 1)).toBeLessThan(0.07);
    expect(totals.encode("=a")[2].length).toBeLessThan(120);
  });
});

it("ranges of revisions behave as sets", () => {
  const ranges = fc.array(
    fc.tuple(fc.nat(30), fc.nat(6)).map(([first, more]) => rangeFrom(first, first + more)),
  );
  const all = Array.from({ length: 40 }, (_, i) => i);
  const has = (some: readonly RevisionRange[], i: number) =>
    some.some((one) => one.afterRevision < i && i <= one.throughRevision);
  check(
    fc.property(ranges, ranges, (a, b) => {
      const rest = subtract(union(a), b);
      const expected = all.filter((i) => has(a, i) && !has(b, i));

      expect(all.filter((i) => findOverlap(rest, rangeFrom(i)) !== undefined)).toEqual(expected);
      expect(rest).toHaveLength(expected.filter((i) => !expected.includes(i - 1)).length);
    }),
    1_000,
  );
});
