/** Checks which cells of the fault matrix run on real nodes, and how their outcomes are judged. */
import { describe, expect, it } from "vitest";
import { allCells, type Cell, dimensions, expectationOf, titleOf } from "../conformance/sick-nodes/cells.ts";
import { judge, regressions } from "../conformance/sick-nodes/report.ts";
import { gateCells, groupByCluster, pairwiseCells } from "../conformance/sick-nodes/selection.ts";
import { testSeeds } from "../support/seed.ts";

const names = Object.keys(dimensions) as readonly (keyof Cell)[];

function pairsIn(cells: readonly Cell[]): readonly string[] {
  return names.flatMap((first, i) =>
    names.slice(i + 1).flatMap((second) => {
      const values = new Set(cells.map((cell) => `${cell[first]}, ${cell[second]}`));
      return [...values].sort().map((pair) => `${first}, ${second}: ${pair}`);
    }),
  );
}

const isBounded = (cell: Cell): boolean => expectationOf(cell).kind !== "unbounded";

describe.each(testSeeds(2))("the pairwise set of seed %i", (seed) => {
  const cells = pairwiseCells(seed);

  it("covers every pair of values in the matrix", () => {
    expect(pairsIn(cells)).toEqual(pairsIn(allCells()));
  });

  it("covers a pair with a bounded cell, if the matrix has one", () => {
    expect(pairsIn(cells.filter(isBounded))).toEqual(pairsIn(allCells().filter(isBounded)));
  });

  it("runs each cell once, on 36 clusters with at most 30 cells each", () => {
    const groups = [...groupByCluster(cells).values()];

    expect(groups).toHaveLength(36);
    expect(groups.flat().map(titleOf).sort()).toEqual(cells.map(titleOf).sort());
    expect(Math.max(...groups.map(({ length }) => length))).toBeLessThanOrEqual(30);
  });

  it("depends only on the seed", () => {
    expect(pairwiseCells(seed)).toEqual(cells);
  });
});

it("the gate runs every client on one cluster, with no client that must age", () => {
  const cells = gateCells();

  expect(groupByCluster(cells).size).toBe(1);
  expect(new Set(cells.map(({ client }) => client))).toEqual(new Set(dimensions.client));
  expect(cells.filter(({ age }) => age === "a minute old")).toEqual([]);
});

describe("the report", () => {
  const cell: Cell = {
    client: "Go",
    age: "just granted",
    members: 3,
    tls: false,
    endpoints: "one address",
    sick: "its follower",
    fault: "hung",
    operation: "close",
  };

  it.each([
    ["ok", { cell, ms: 100 }],
    ["slow", { cell, ms: 50_000 }],
    ["FAILED", { cell, ms: 100, failure: "the lock is still held" }],
    ["excused", { cell: { ...cell, age: "new" }, failure: "unavailable" }],
  ] as const)("has the verdict %s", (verdict, outcome) => {
    expect(judge(outcome).verdict).toBe(verdict);
  });

  it.each([
    ["FAILED", { electionMs: 900, ms: 2_000, failure: "unavailable" }],
    ["excused", { electionMs: 1_400, ms: 2_000, failure: "unavailable" }],
    ["FAILED", { electionMs: 1_400, ms: 100, failure: "unavailable" }],
    ["excused", { electionMs: 2_500, ms: 2_000, failure: "unavailable" }],
    ["FAILED", { electionMs: 2_500, ms: 1_000, failure: "unavailable" }],
    ["FAILED", { electionMs: 3_100, ms: 3_200, failure: "unavailable" }],
    ["ok", { electionMs: 1_400, ms: 2_300 }],
    ["slow", { electionMs: 1_400, ms: 2_500 }],
  ] as const)("has the verdict %s with two sick nodes and %j", (verdict, outcome) => {
    expect(judge({ cell: { ...cell, members: 5, sick: "two of five" }, ...outcome }).verdict).toBe(verdict);
  });

  it.each([
    ["excused", "Go", 1_900],
    ["FAILED", "Go", 900],
    ["FAILED", "holdfast run", 1_900],
  ] as const)(
    "has the verdict %s for a new client in %s after an election of %i ms",
    (verdict, client, electionMs) => {
      const first = { client, age: "new", endpoints: "all addresses", operation: "try-lock" } as const;
      const outcome = { electionMs, ms: 2_000, failure: "unavailable" };

      expect(
        judge({ cell: { ...cell, ...first, sick: "the leader", fault: "cut off" }, ...outcome }).verdict,
      ).toBe(verdict);
    },
  );

  it("lists a failure as a regression only if its cell succeeded before", () => {
    const failed = judge({ cell, failure: "unavailable" });

    expect(regressions([failed], [judge({ cell, ms: 100 })])).toEqual([failed]);
    expect(regressions([failed], [failed])).toEqual([]);
  });
});
