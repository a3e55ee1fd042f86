/**
 * Small scopes that every test run explores exhaustively. `npm run explore` covers larger scopes and the
 * seeded bugs.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";
import { applyMutant } from "../sim/mutants.ts";
import { Cluster, type Row } from "./cluster.ts";
import { scopeOf } from "./scope.ts";
import { defaultScopes, nightlyScopes, seededRaftBugs } from "./scopes.ts";
import { search } from "./search.ts";

it.each([
  "timeouts=1 proposals=1",
  "timeouts=2 slow=0",
  "led timeouts=1 reads=1 slow=0",
  "members=2 joiners=1 led changes=1 slow=0 wishes=n1+n2+n3",
])("no ordering of events violates a Raft invariant in the scope %s", (text) => {
  expect(search(scopeOf(text), { recoveries: 3 })).toMatchObject({ isWhole: true, fault: undefined });
});

/**
 * Returns all reachable rows by key. `canonical` maps a row to its representative, and `before` runs before
 * each row is expanded.
 */
function reached(
  cluster: Cluster,
  canonical: (row: Row) => Row = (row) => row,
  before: () => void = () => undefined,
): ReadonlyMap<string, Row> {
  const rows = new Map<string, Row>();
  const add = (row: Row): void => {
    const one = canonical(row).slice();
    if (!rows.has(one.join())) rows.set(one.join(), one);
  };
  add(cluster.first());
  // Map iteration also visits entries that are added during the iteration.
  for (const row of rows.values()) {
    before();
    cluster.successors(row, (next) => add(next));
  }
  return rows;
}

it("the explorer reaches the same states with and without its step cache", () => {
  const cluster = new Cluster(scopeOf("timeouts=1 proposals=1 crashes=1 slow=0"));
  const cached = reached(cluster);
  const { known } = cluster.members;
  const clearCache = (): void => {
    for (let number = 0; number < known.size; number++) known.at(number).steps.clear();
  };

  expect(new Set(reached(cluster, undefined, clearCache).keys())).toEqual(new Set(cached.keys()));
});

it("the explorer's state table never conflates two distinct states", () => {
  const scope = scopeOf("timeouts=1 proposals=1 symmetry=0");
  expect(search(scope, { recoveries: 0 }).states).toBe(reached(new Cluster(scope)).size);
});

it("symmetry reduction skips only states that equal a visited state up to a renaming of members", () => {
  const cluster = new Cluster(scopeOf("timeouts=1 proposals=1 slow=0"));
  const all = reached(cluster);
  const visited = reached(cluster, (row) => cluster.canonical(row));

  const named = new Set(Array.from(all.values(), (row) => cluster.canonical(row).join()));
  expect(named).toEqual(new Set(visited.keys()));
  expect(all.size).toBeGreaterThan(3 * visited.size);
});

it("a search that hits its state limit is reported as incomplete", () => {
  expect(search(scopeOf("timeouts=2"), { statesMax: 1_000, recoveries: 0 })).toMatchObject({
    isWhole: false,
  });
});

it("all explorer scopes parse, and all seeded bugs still apply to the Raft core", () => {
  for (const text of [...defaultScopes, ...nightlyScopes, ...seededRaftBugs.map(({ scope }) => scope)])
    expect(scopeOf(text).ids.length).toBeGreaterThan(1);
  for (const bug of seededRaftBugs)
    applyMutant(
      bug,
      (file) => readFileSync(join(root, file), "utf8"),
      (_, text) => expect(text).not.toBe(""),
    );
  expect(() => scopeOf("timeout=1")).toThrow("unknown scope parameter timeout");
});
