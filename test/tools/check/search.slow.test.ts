import { describe, expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { createRandom } from "./generate.ts";
import type { Mode } from "./history.ts";
import { type Step, search } from "./search.ts";

type Grant = Extract<Step, { kind: "grant" }>;

const capacity = 3;
const budget = { capacity, workMax: 100_000 };

// ---- brute-force reference implementation -----------------------------------------------------------------

interface State {
  readonly holders: readonly Grant[];
  readonly granted: ReadonlySet<string>;
  readonly lastFence: number;
}

/** Returns true if the steps have a valid order, with or without the uncertain ones. */
function isPossible(steps: readonly Step[]): boolean {
  const uncertain = steps.filter((step) => step.kind === "grant" && !step.isCertain);
  return subsets(uncertain).some((left) => {
    const happened = steps.filter((step) => !left.includes(step) && isApplicable(step, steps, left));
    const open = happened.filter(({ kind, to }) => kind === "end" && to === Infinity);
    return subsets(open).some((never) =>
      isOrdered(
        happened.filter((step) => !never.includes(step)),
        steps,
      ),
    );
  });
}

/** Returns false for the end step of a claim that was not granted. */
function isApplicable(step: Step, steps: readonly Step[], left: readonly Step[]): boolean {
  if (step.kind !== "end") return true;
  return steps.some((one) => one.kind === "grant" && one.claimId === step.claimId && !left.includes(one));
}

function subsets<T>(all: readonly T[]): readonly (readonly T[])[] {
  return all.reduce<readonly (readonly T[])[]>(
    (sets, one) => [...sets, ...sets.map((set) => [...set, one])],
    [[]],
  );
}

function isOrdered(steps: readonly Step[], all: readonly Step[], state?: State): boolean {
  if (steps.length === 0) return true;
  const before = state ?? { holders: [], granted: new Set(), lastFence: 0 };
  return steps.some((step) => {
    if (steps.some((other) => other !== step && other.to < step.from)) return false;
    const after = applied(before, step, all);
    return (
      after !== undefined &&
      isOrdered(
        steps.filter((other) => other !== step),
        all,
        after,
      )
    );
  });
}

function applied(state: State, step: Step, all: readonly Step[]): State | undefined {
  const { holders, granted, lastFence } = state;
  switch (step.kind) {
    case "grant": {
      if (!hasCapacity(holders, step.want.mode, step.want.least) || (step.fence ?? Infinity) <= lastFence)
        return undefined;
      const fence = step.fence ?? lastFence;
      return { holders: [...holders, step], granted: new Set([...granted, step.claimId]), lastFence: fence };
    }
    case "end": {
      const left = holders.filter(({ claimId }) => claimId !== step.claimId);
      return left.length === holders.length ? undefined : { ...state, holders: left };
    }
    case "look": {
      const shown = holders.map(({ claimId }) => claimId).sort();
      return shown.join() === [...step.holders].sort().join() ? state : undefined;
    }
    case "see": {
      if (step.isHeld) return holders.some(({ claimId }) => claimId === step.claimId) ? state : undefined;
      const isOver = all.some(
        (one) => one.kind === "end" && one.claimId === step.claimId && one.to < step.from,
      );
      return granted.has(step.claimId) || isOver ? undefined : state;
    }
    default: {
      const isNamed = step.holders.every((named) => holders.some(({ claimId }) => claimId === named));
      const isFree = hasCapacity(holders, step.want.mode, step.want.permits);
      return isNamed && !isFree ? state : undefined;
    }
  }
}

function hasCapacity(holders: readonly Grant[], mode: Mode, permits: number): boolean {
  if (mode === "permits") return holders.reduce((sum, { want }) => sum + want.permits, permits) <= capacity;
  return holders.every(({ want }) => mode === "shared" && want.mode === "shared");
}

// ---- random cases -----------------------------------------------------------------------------------------

/** Generates the steps of a valid run with random time ranges, and then may corrupt some of them. */
function createCase(seed: number): readonly Step[] {
  const random = createRandom(seed);
  const int = (below: number): number => Math.floor(random() * below);
  const modes: readonly Mode[] = int(2) === 0 ? ["exclusive", "shared", "shared"] : ["permits"];
  let state: State = { holders: [], granted: new Set(), lastFence: 0 };
  const steps: Step[] = [];
  const width = 1 + int(12);
  const size = 4 + int(4);
  const times = (at: number): { readonly from: number; readonly to: number } => ({
    from: at - int(width),
    to: at + int(width),
  });
  for (let at = 10; steps.length < size && at < 200; at += 2 + int(5)) {
    const step = createStep({ state, at, int, times, mode: modes[int(modes.length)] ?? "exclusive", steps });
    const after = step === undefined ? undefined : applied(state, step, steps);
    if (step === undefined || after === undefined) continue;
    state = after;
    steps.push(step);
  }
  return corrupted(corrupted(consistent(steps), int), int);
}

interface StepContext {
  readonly state: State;
  readonly at: number;
  readonly int: (below: number) => number;
  readonly times: (at: number) => { readonly from: number; readonly to: number };
  readonly mode: Mode;
  readonly steps: readonly Step[];
}

function createStep({ state, at, int, times, mode, steps }: StepContext): Step | undefined {
  const { holders, lastFence } = state;
  const permits = mode === "permits" ? 1 + int(capacity) : 1;
  const want = { mode, permits, least: permits };
  const claimId = `c${steps.length}`;
  const held = holders[int(holders.length)];
  // No client observed an uncertain grant, so no step can refer to it.
  const named = holders.filter(({ isCertain }) => isCertain).map((one) => one.claimId);
  switch (int(7)) {
    case 0:
    case 1: {
      const kind = int(5);
      const fence = kind < 3 ? lastFence + 1 + int(2) : undefined;
      const isCertain = kind < 4;
      return { kind: "grant", claimId, want, fence, isCertain, ...times(at) };
    }
    case 2:
    case 3:
      return held === undefined ? undefined : { kind: "end", claimId: held.claimId, ...times(at) };
    case 4:
      return named.length < holders.length ? undefined : { kind: "look", holders: named, ...times(at) };
    case 5:
      if (held?.isCertain === true) return { kind: "see", claimId: held.claimId, isHeld: true, ...times(at) };
      return undefined;
    default:
      return { kind: "refused", claimId, want, holders: int(2) === 0 ? named : [], ...times(at) };
  }
}

/** Makes each uncertain grant last until its end step, or forever if there is none. */
function consistent(steps: readonly Step[]): readonly Step[] {
  return steps.map((step) => {
    if (step.kind !== "grant" || step.isCertain) return step;
    const end = steps.find((one) => one.kind === "end" && one.claimId === step.claimId);
    return { ...step, to: end?.to ?? Infinity };
  });
}

/** Corrupts one random step, except in some cases, which are returned unchanged. */
function corrupted(steps: readonly Step[], int: (below: number) => number): readonly Step[] {
  const at = int(steps.length);
  const changed = steps.map((step, i): Step => {
    if (i !== at) return step;
    switch (int(8)) {
      case 0: {
        const by = int(30) - 15;
        return { ...step, from: step.from + by, to: step.to + by };
      }
      case 1:
        return step.kind === "look" ? { ...step, holders: step.holders.slice(1) } : step;
      case 2:
        return step.kind === "grant" && step.fence !== undefined ? { ...step, fence: 1 + int(4) } : step;
      case 3:
        return step.kind === "end" ? { ...step, to: Infinity } : step;
      case 4:
        return step.kind === "see" ? { ...step, isHeld: false } : step;
      default:
        return step;
    }
  });
  return consistent(changed);
}

// ---- a hard case ------------------------------------------------------------------------------------------

/**
 * Builds a case that resembles the aftermath of an outage. It starts with single-permit holders, unobserved
 * grants, and rejections that list no blockers. The holders' end steps are all pending. Large grants follow,
 * and each requires many holders to have ended. There is one more large grant than the capacity allows.
 */
function hardCase(holders: number, unobserved: number): readonly Step[] {
  const want = (permits: number): Grant["want"] => ({ mode: "permits", permits, least: permits });
  const steps: Step[] = [];
  let fence = 0;
  for (let i = 0; i < holders; i++) {
    const claimId = `held${i}`;
    steps.push({
      kind: "grant",
      claimId,
      from: i,
      to: i + 1,
      want: want(1),
      fence: ++fence,
      isCertain: true,
    });
    steps.push({ kind: "end", claimId, from: 100, to: 1_000 + i });
  }
  for (let i = 0; i < unobserved; i++) {
    const claimId = `unheard${i}`;
    const demand = want(1 + (i % 3));
    steps.push({
      kind: "grant",
      claimId,
      from: 100 + i,
      to: 2_000,
      want: demand,
      fence: undefined,
      isCertain: false,
    });
    steps.push({ kind: "end", claimId, from: 150 + i, to: 2_000 });
  }
  for (let i = 0; i < 6; i++) {
    steps.push({
      kind: "refused",
      claimId: `refused${i}`,
      from: 300 + i,
      to: 400 + i,
      want: want(4),
      holders: [],
    });
  }
  for (let i = 0; i < 6; i++) {
    const claimId = `late${i}`;
    const [from, to] = [350 + i, 420 + i * 3];
    steps.push({ kind: "grant", claimId, from, to, want: want(6), fence: ++fence, isCertain: true });
    steps.push({ kind: "end", claimId, from: 430, to: 3_000 });
  }
  return steps;
}

describe("the linearizability search", () => {
  it("agrees with brute force on small cases", () => {
    const counts = { yes: 0, no: 0 };
    for (const seed of testSeeds(scaled(30_000))) {
      const steps = createCase(seed);

      const isFound = search(steps, budget).kind === "linearizable";

      const expected = isPossible(steps);
      counts[expected ? "yes" : "no"]++;
      expect(isFound, `seed ${seed}\n${steps.map((step) => JSON.stringify(step)).join("\n")}`).toBe(expected);
    }
    expect(Math.min(counts.yes, counts.no)).toBeGreaterThan(scaled(1_500));
  });

  it("reports out-of-budget when it reaches its work limit", () => {
    const steps = createCase(5);

    const result = search(steps, { capacity, workMax: 0 });

    expect(result.kind).toBe("out-of-budget");
  });

  it("tries each set of ended holds once, not once per ordering", () => {
    expect(search(hardCase(12, 20), { capacity: 12, workMax: 1_000_000 }).kind).toBe("refuted");
  });

  it("counts all work against its budget and stops promptly on a hard case", () => {
    expect(search(hardCase(16, 10), { capacity: 16, workMax: 1_000_000 }).kind).toBe("out-of-budget");
  });
});
