/**
 * Chooses the cells that run on real nodes. A cluster is costly and a client is cheap, so it picks few faults, and
 * many cells for each. The same seed always selects the same cells.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { allCells, type Cell, dimensions, expectationOf } from "./cells.ts";

/** What the cells that share a cluster have in common. */
export type Fault = Pick<Cell, "members" | "tls" | "sick" | "fault">;

export const cli = "holdfast run";

/** Returns cells that contain every pair of values in the matrix. */
export function pairwiseCells(seed: number): readonly Cell[] {
  const random = createPrng(seed);
  const faults = pickFaults(random);
  const candidates = shuffled(allCells(), random).filter((cell) =>
    faults.some((fault) => isUnder(fault, cell)),
  );
  const bounded = candidates.filter(isBounded);
  const chosen = faults.flatMap((fault) =>
    spread(
      bounded.filter((cell) => isUnder(fault, cell)),
      random,
    ),
  );
  const covered = new Set(chosen.flatMap(pairsOf));
  // Of the unbounded cells, a try-lock gives up soonest.
  const tryLocks = candidates.filter(({ operation }) => operation === "try-lock");
  for (const cell of [...bounded, ...tryLocks, ...candidates]) {
    if (pairsOf(cell).every((pair) => covered.has(pair))) continue;
    chosen.push(cell);
    for (const pair of pairsOf(cell)) covered.add(pair);
  }
  return chosen;
}

/** Every client, just after a grant by a follower that then hangs. These cells need no privilege. */
export function gateCells(): readonly Cell[] {
  const fault: Fault = { members: 3, tls: false, sick: "its follower", fault: "hung" };
  return allCells().filter(
    (cell) => isUnder(fault, cell) && cell.age === "just granted" && cell.endpoints === "one address",
  );
}

/**
 * Returns the cells of each cluster: one fault and one age, the youngest first. The 60 clients of all ages would
 * saturate two CPUs during the failover, and the bounds do not hold for an overloaded cluster.
 */
export function groupByCluster(cells: readonly Cell[]): ReadonlyMap<Fault, readonly Cell[]> {
  const faults = cells.filter((cell, i) => cells.findIndex((other) => isUnder(cell, other)) === i);
  const groups = faults.flatMap((fault) =>
    dimensions.age.map((age) => cells.filter((cell) => isUnder(fault, cell) && cell.age === age)),
  );
  return new Map(groups.flatMap((group) => (group[0] === undefined ? [] : [[group[0], group]])));
}

/** Makes each node sick in each way, in clusters that cover the pairs of the four dimensions. */
function pickFaults(random: Prng): readonly Fault[] {
  const all = allCells().map(({ members, tls, sick, fault }): Fault => ({ members, tls, sick, fault }));
  const pairs = new Set(all.flatMap(pairsOf)).size;
  const groups = dimensions.fault.flatMap((fault) =>
    dimensions.sick.map((sick) => all.filter((each) => each.fault === fault && each.sick === sick)),
  );
  for (;;) {
    const faults = groups.map((group) => random.pick(group));
    if (new Set(faults.flatMap(pairsOf)).size === pairs) return faults;
  }
}

/**
 * Deals the kinds of endpoints to the libraries, for each age and operation. So a bug that all libraries share
 * shows with any seed. The CLI gets one cell per operation, because each of its cells starts a process.
 */
function spread(cells: readonly Cell[], random: Prng): readonly Cell[] {
  const libraries = dimensions.client.filter((client) => client !== cli);
  return dimensions.operation.flatMap((operation) => {
    const own = cells.filter((cell) => cell.operation === operation);
    const dealt = dimensions.age.flatMap((age) => {
      const kinds = shuffled(dimensions.endpoints, random);
      return libraries.flatMap((client, i) =>
        own.filter((cell) => cell.client === client && cell.age === age && cell.endpoints === kinds[i]),
      );
    });
    return [...dealt, ...own.filter(({ client }) => client === cli).slice(0, 1)];
  });
}

function isUnder({ members, tls, sick, fault }: Fault, cell: Cell): boolean {
  return cell.members === members && cell.tls === tls && cell.sick === sick && cell.fault === fault;
}

function isBounded(cell: Cell): boolean {
  return expectationOf(cell).kind !== "unbounded";
}

function pairsOf(cell: Fault): readonly string[] {
  const values = Object.entries(cell).map(([name, value]) => `${name}=${value}`);
  return values.flatMap((first, i) => values.slice(i + 1).map((second) => `${first} ${second}`));
}

function shuffled<T>(items: readonly T[], random: Prng): readonly T[] {
  return items
    .map((item) => ({ item, position: random.next() }))
    .sort((a, b) => a.position - b.position)
    .map(({ item }) => item);
}
