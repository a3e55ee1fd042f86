/**
 * Just-in-time linearization of the steps on one resource (Lowe, "Testing for linearizability", 2017). The
 * search sweeps through time and keeps every possible state. When a step ends, each state is extended only as
 * far as that step requires. A matching pending read is applied immediately. This is safe because a read
 * changes nothing. If no state remains, no valid order exists. The search is independent of sessions,
 * responses and revisions. Exceeding the work budget counts as a failure.
 */
import { unreachable } from "../../../src/base/assert.ts";
import type { Mode } from "./history.ts";
import { groupBy } from "./history-index.ts";

export interface StepDemand {
  readonly mode: Mode;
  /** Upper and lower bounds on the permits held. They differ if the claim may have been shrunk. */
  readonly permits: number;
  readonly least: number;
}

interface TimeRange {
  /** The earliest time at which the step can take effect. */
  readonly from: number;
  /**
   * The latest time at which the step can take effect. Infinity makes the step optional, unless the step is
   * marked as certain.
   */
  readonly to: number;
}

export type Step =
  /**
   * A certain or an unobserved grant. A certain grant definitely happened, and has its fencing token if
   * known. An unobserved grant may never have happened.
   */
  | (TimeRange & {
      readonly kind: "grant";
      readonly claimId: string;
      readonly want: StepDemand;
      readonly fence: number | undefined;
      readonly isCertain: boolean;
    })
  /** If the claim was granted, it has ended by `to`. The claim cannot be granted after `to`. */
  | (TimeRange & { readonly kind: "end"; readonly claimId: string })
  /** A read that returned exactly these holders. */
  | (TimeRange & { readonly kind: "look"; readonly holders: readonly string[] })
  | (TimeRange & { readonly kind: "see"; readonly claimId: string; readonly isHeld: boolean })
  /** A rejection caused by the current holders. `holders` may list only some of them. */
  | (TimeRange & {
      readonly kind: "refused";
      readonly claimId: string;
      readonly want: StepDemand;
      readonly holders: readonly string[];
    });

export type LinearizationResult =
  | { readonly kind: "linearizable"; readonly work: number }
  /**
   * `at` is the first step that cannot be linearized. `holders` comes from one of the states that precede
   * that step.
   */
  | { readonly kind: "refuted"; readonly at: Step; readonly holders: readonly string[] }
  | { readonly kind: "out-of-budget"; readonly at: Step };

type Grant = Extract<Step, { kind: "grant" }>;
type End = Extract<Step, { kind: "end" }>;
type Rejection = Extract<Step, { kind: "refused" }>;
type Read = Exclude<Step, Grant | End>;

/** One possible state of the resource. */
interface Configuration {
  readonly holders: readonly Grant[];
  /** The grants applied in this state, excluding settled ones. */
  readonly taken: ReadonlySet<Grant>;
  readonly lastFence: number;
  /** Pending reads that have not matched a state yet. */
  readonly unread: readonly Read[];
}

export interface Limits {
  /** The semaphore's capacity. */
  readonly capacity: number;
  /** The maximum number of holders, grants and reads to examine, summed over all states. */
  readonly workMax: number;
}

export function search(steps: readonly Step[], limits: Limits): LinearizationResult {
  return new Search(steps, limits).run();
}

class OutOfBudget extends Error {}

/** Tracks the pending steps and the possible states. Each instance runs once. */
class Search {
  readonly #limits: Limits;
  readonly #steps: readonly Step[];
  readonly #numbers: ReadonlyMap<Step, number>;
  readonly #grantOf = new Map<string, Grant>();
  readonly #endOf = new Map<string, End>();
  /** Grants that have started and are not yet settled. */
  readonly #grants = new Set<Grant>();
  readonly #begun = new Set<Step>();
  /** Grants that are applied in all states or have ended in all states. */
  readonly #settled = new Set<Grant>();
  /** IDs of ended claims. */
  readonly #closed = new Set<string>();
  #configurations: readonly Configuration[];
  #work = 0;

  constructor(steps: readonly Step[], limits: Limits) {
    this.#steps = steps;
    this.#limits = limits;
    this.#numbers = new Map(steps.map((step, i) => [step, i]));
    for (const step of steps) {
      if (step.kind === "grant") this.#grantOf.set(step.claimId, step);
      if (step.kind === "end") this.#endOf.set(step.claimId, step);
    }
    this.#configurations = [{ holders: [], taken: new Set(), lastFence: 0, unread: [] }];
  }

  run(): LinearizationResult {
    for (const { step, isEnd } of eventsOf(this.#steps)) {
      const before = this.#configurations;
      try {
        if (isEnd) this.#finish(step);
        else this.#begin(step);
      } catch (error) {
        if (error instanceof OutOfBudget) return { kind: "out-of-budget", at: step };
        throw error;
      }
      if (this.#configurations.length > 0) continue;
      const holders = before[0]?.holders.map(({ claimId }) => claimId) ?? [];
      return { kind: "refuted", at: step, holders };
    }
    return { kind: "linearizable", work: this.#work };
  }

  #begin(step: Step): void {
    this.#begun.add(step);
    if (step.kind === "grant" && !this.#closed.has(step.claimId)) this.#grants.add(step);
    if (step.kind === "grant" || step.kind === "end") return;
    this.#spend(this.#configurations.length);
    this.#configurations = this.#configurations.map((configuration) =>
      this.#fits(configuration, step)
        ? configuration
        : { ...configuration, unread: [...configuration.unread, step] },
    );
  }

  /** Computes every state in which the step has taken effect, applying as few other steps as possible. */
  #finish(step: Step): void {
    const reached = new Map<string, Configuration>();
    const visited = new Set<string>();
    for (const configuration of this.#configurations) {
      this.#reach(configuration, step, { reached, visited });
    }
    if (step.kind === "grant" && step.isCertain) this.#settle(step, reached);
    if (step.kind === "end") {
      this.#closed.add(step.claimId);
      const grant = this.#grantOf.get(step.claimId);
      if (grant !== undefined) this.#settle(grant, reached);
    }
    this.#configurations = this.#withoutDominated([...reached.values()]);
  }

  /** Removes a grant from the individual states once all states agree on it. */
  #settle(grant: Grant, reached: Map<string, Configuration>): void {
    this.#grants.delete(grant);
    this.#settled.add(grant);
    const configurations = [...reached.values()];
    reached.clear();
    for (const { taken, ...rest } of configurations) {
      const configuration = { ...rest, taken: new Set([...taken].filter((one) => one !== grant)) };
      reached.set(this.#keyOf(configuration), configuration);
    }
  }

  #reach(
    configuration: Configuration,
    target: Step,
    found: { readonly reached: Map<string, Configuration>; readonly visited: Set<string> },
  ): void {
    const key = this.#keyOf(configuration);
    if (found.visited.has(key)) return;
    found.visited.add(key);
    const isReached = this.#isDone(configuration, target);
    if (isReached) found.reached.set(key, configuration);
    if (isReached && !this.#isLastChance(configuration, target)) return;
    for (const next of this.#moves(configuration, target)) this.#reach(next, target, found);
  }

  /** Charges the budget per item examined, so that the budget also bounds the running time for any input. */
  #spend(work: number): void {
    this.#work += work;
    if (this.#work > this.#limits.workMax) throw new OutOfBudget();
  }

  #isTaken({ taken }: Configuration, grant: Grant): boolean {
    return taken.has(grant) || this.#settled.has(grant);
  }

  #isDone(configuration: Configuration, step: Step): boolean {
    const { holders, unread } = configuration;
    switch (step.kind) {
      case "grant":
        // An uncertain grant imposes no constraint by itself, but its end step does.
        return !step.isCertain || this.#isTaken(configuration, step);
      case "end": {
        const grant = this.#grantOf.get(step.claimId);
        if (grant === undefined) return true;
        if (holders.includes(grant)) return false;
        return !grant.isCertain || this.#isTaken(configuration, grant);
      }
      default:
        return !unread.includes(step);
    }
  }

  /**
   * Reads that depend on an unobserved grant must be resolved before the grant's end step. The grant cannot
   * take effect after that step.
   */
  #isLastChance(configuration: Configuration, step: Step): boolean {
    if (step.kind !== "end" || configuration.unread.length === 0) return false;
    const grant = this.#grantOf.get(step.claimId);
    return grant !== undefined && !this.#isTaken(configuration, grant);
  }

  /**
   * Returns the successor states. End steps are deferred until a grant, a read or their own deadline requires
   * them. A pending read may need a state that is not on the direct path to the target.
   */
  #moves(configuration: Configuration, target: Step): readonly Configuration[] {
    const goals: Step[] = [target];
    for (const read of configuration.unread) if (read !== target) goals.push(read);
    const moves: Configuration[] = [];
    for (const goal of goals) moves.push(...this.#toward(configuration, goal));
    return [...moves, ...this.#explaining(configuration)];
  }

  #toward(configuration: Configuration, goal: Step): readonly Configuration[] {
    const { holders } = configuration;
    switch (goal.kind) {
      case "grant":
        return this.#nextGrants(configuration, goal);
      case "end": {
        const grant = this.#grantOf.get(goal.claimId);
        if (grant === undefined) return [];
        if (!this.#isTaken(configuration, grant)) return this.#nextGrants(configuration, grant);
        return this.#ended(configuration, grant);
      }
      case "see": {
        const grant = this.#grantOf.get(goal.claimId);
        return goal.isHeld && grant !== undefined && !this.#isTaken(configuration, grant)
          ? this.#nextGrants(configuration, grant)
          : [];
      }
      case "refused":
        return this.#nextGrants(configuration, undefined);
      case "look": {
        const surplus = holders.find(({ claimId }) => !goal.holders.includes(claimId));
        const missing = goal.holders.find((claimId) => !holders.some((holder) => holder.claimId === claimId));
        const wanted = missing === undefined ? undefined : this.#grantOf.get(missing);
        // Try both orders. A read may have to observe the surplus holder and a new grant together, before
        // that holder ends.
        const ended = surplus === undefined ? [] : this.#ended(configuration, surplus);
        return wanted === undefined ? ended : [...ended, ...this.#nextGrants(configuration, wanted)];
      }
      default:
        return unreachable(goal);
    }
  }

  /**
   * Returns the state after each possible next grant, including the end steps that the grant requires.
   * Fencing tokens increase, so the next certain grant has either the lowest remaining token or an unknown
   * token.
   */
  #nextGrants(configuration: Configuration, wanted: Grant | undefined): readonly Configuration[] {
    const { taken, lastFence } = configuration;
    this.#spend(this.#grants.size);
    let smallest: Grant | undefined;
    const moves: Configuration[] = [];
    for (const grant of this.#grants) {
      if (taken.has(grant) || !grant.isCertain) continue;
      if (grant.fence === undefined) moves.push(...this.#granted(configuration, grant));
      else if (grant.fence > lastFence && grant.fence < (smallest?.fence ?? Infinity)) smallest = grant;
    }
    const isBehind = wanted?.fence !== undefined && wanted.fence <= lastFence;
    if (smallest !== undefined && !isBehind) moves.push(...this.#granted(configuration, smallest));
    return moves;
  }

  /**
   * Applies unobserved grants only to explain rejections that the listed blockers do not explain. A semaphore
   * may need several such grants, in any order.
   */
  #explaining(configuration: Configuration): readonly Configuration[] {
    const explained: Configuration[] = [];
    const visited = new Set<string>();
    const explain = (before: Configuration): void => {
      const { unread, taken } = before;
      if (!unread.some((read) => read.kind === "refused" && !this.#isExplained(read))) return;
      for (const grant of this.#unobservedGrants(taken)) {
        for (const next of this.#granted(before, grant)) {
          const key = this.#keyOf(next);
          if (visited.has(key)) continue;
          visited.add(key);
          if (next.unread.length < unread.length) explained.push(next);
          else if (grant.want.mode === "permits") explain(next);
        }
      }
    };
    explain(configuration);
    return explained;
  }

  /** Returns true if the blockers listed in the rejection are enough to explain it. */
  #isExplained({ want, holders }: Rejection): boolean {
    if (want.mode !== "permits") return holders.length > 0;
    const named = holders.reduce((sum, claimId) => sum + (this.#grantOf.get(claimId)?.want.permits ?? 0), 0);
    return named + want.permits > this.#limits.capacity;
  }

  /**
   * Returns one unobserved grant per equivalence class: the grant that must end first. Trying that grant is
   * enough, because another grant can replace it afterward. Grants with pending end steps differ only in how
   * long they can last.
   */
  #unobservedGrants(taken: ReadonlySet<Grant>): readonly Grant[] {
    this.#spend(this.#grants.size);
    const kinds = new Map<string, Grant>();
    for (const grant of this.#grants) {
      if (grant.isCertain || taken.has(grant)) continue;
      const end = this.#endOf.get(grant.claimId);
      const isEndable = end !== undefined && this.#begun.has(end);
      const { mode, permits, least } = grant.want;
      const kind = `${mode} ${permits} ${least} ${isEndable ? "" : `${end?.from} ${end?.to}`}`;
      const known = kinds.get(kind);
      if (known === undefined || grant.to < known.to) kinds.set(kind, grant);
    }
    return [...kinds.values()];
  }

  #granted(configuration: Configuration, grant: Grant): readonly Configuration[] {
    return this.#freeCapacity(configuration, grant).map((freed) => {
      const fence = grant.fence ?? freed.lastFence;
      const holders = [...freed.holders, grant];
      return this.#read({ ...freed, holders, taken: new Set([...freed.taken, grant]), lastFence: fence });
    });
  }

  /** Returns one state for each minimal set of end steps that frees enough capacity for the grant. */
  #freeCapacity(configuration: Configuration, grant: Grant): readonly Configuration[] {
    if (this.#hasCapacity(configuration.holders, grant.want)) return [configuration];
    const blockers =
      grant.want.mode === "shared"
        ? configuration.holders.filter(({ want }) => want.mode === "exclusive")
        : configuration.holders;
    if (grant.want.mode !== "permits") {
      let freed: Configuration | undefined = configuration;
      for (const holder of blockers) freed = freed === undefined ? undefined : this.#ended(freed, holder)[0];
      return freed === undefined ? [] : [freed];
    }
    return this.#freePermits(configuration, grant);
  }

  /**
   * Many different sets of holders can free enough permits. Each set is explored once, regardless of the
   * order in which its holders ended. Orders that matched different reads along the way are explored
   * separately.
   */
  #freePermits(configuration: Configuration, grant: Grant): readonly Configuration[] {
    const freedStates: Configuration[] = [];
    const seen = new Set<string>();
    const tight = [configuration];
    // `tight` grows during the iteration.
    for (const one of tight) {
      for (const ended of one.holders.flatMap((holder) => this.#ended(one, holder))) {
        const key = this.#keyOf(ended);
        if (seen.has(key)) continue;
        seen.add(key);
        (this.#hasCapacity(ended.holders, grant.want) ? freedStates : tight).push(ended);
      }
    }
    return freedStates;
  }

  #hasCapacity(holders: readonly Grant[], want: StepDemand): boolean {
    if (want.mode === "exclusive") return holders.length === 0;
    if (want.mode === "shared") return holders.every((holder) => holder.want.mode !== "exclusive");
    const held = holders.reduce((sum, holder) => sum + holder.want.least, 0);
    return held + want.least <= this.#limits.capacity;
  }

  /** If the holder's end step is pending, returns the state without that holder. */
  #ended(configuration: Configuration, holder: Grant): readonly Configuration[] {
    const end = this.#endOf.get(holder.claimId);
    if (end === undefined || !this.#begun.has(end)) return [];
    const holders = configuration.holders.filter((other) => other !== holder);
    return [this.#read({ ...configuration, holders })];
  }

  /** Applies every pending read that matches the state. */
  #read(configuration: Configuration): Configuration {
    const unread = configuration.unread.filter((read) => !this.#fits(configuration, read));
    return unread.length === configuration.unread.length ? configuration : { ...configuration, unread };
  }

  #fits(configuration: Configuration, read: Read): boolean {
    const { holders } = configuration;
    switch (read.kind) {
      case "look":
        return (
          holders.length === read.holders.length &&
          holders.every(({ claimId }) => read.holders.includes(claimId))
        );
      case "see": {
        const grant = this.#grantOf.get(read.claimId);
        if (grant === undefined) return !read.isHeld;
        return read.isHeld
          ? holders.includes(grant)
          : !this.#isTaken(configuration, grant) && !this.#closed.has(read.claimId);
      }
      case "refused":
        if (this.#isFree(holders, read.want)) return false;
        return read.holders.every((named) => holders.some(({ claimId }) => claimId === named));
      default:
        return unreachable(read);
    }
  }

  /**
   * Uses the upper bound on each holder's permits. As a result, only a definitely unjustified rejection fails
   * the check.
   */
  #isFree(holders: readonly Grant[], want: StepDemand): boolean {
    if (want.mode !== "permits") return this.#hasCapacity(holders, want);
    const held = holders.reduce((sum, holder) => sum + holder.want.permits, 0);
    return held + want.permits <= this.#limits.capacity;
  }

  #keyOf(configuration: Configuration): string {
    const { holders, taken, unread } = configuration;
    this.#spend(1 + holders.length + taken.size + unread.length);
    return `${this.#stateKey(configuration)}|${this.#list(configuration.unread)}`;
  }

  #stateKey({ holders, taken, lastFence }: Configuration): string {
    return `${lastFence}|${this.#list(holders)}|${this.#list([...taken])}`;
  }

  #list(steps: readonly Step[]): string {
    const numbers = steps.map((step) => this.#numbers.get(step) ?? -1);
    return numbers.sort((a, b) => a - b).join();
  }

  /**
   * Among otherwise equal states, a state dominates the others if it has matched a superset of their reads.
   */
  #withoutDominated(configurations: readonly Configuration[]): readonly Configuration[] {
    if (configurations.length < 2) return configurations;
    const kept: Configuration[] = [];
    for (const group of groupBy(configurations, (configuration) => this.#stateKey(configuration)).values()) {
      const best: Configuration[] = [];
      for (const configuration of group.toSorted((a, b) => a.unread.length - b.unread.length)) {
        const unread = new Set(configuration.unread);
        this.#spend(best.length);
        if (!best.some((other) => other.unread.every((read) => unread.has(read)))) best.push(configuration);
      }
      kept.push(...best);
    }
    return kept;
  }
}

interface Event {
  readonly at: number;
  readonly step: Step;
  readonly isEnd: boolean;
}

/**
 * At equal times, start events sort before end events, so steps whose time ranges touch count as concurrent.
 */
function eventsOf(steps: readonly Step[]): readonly Event[] {
  const events: Event[] = [];
  for (const step of steps) {
    // A step that starts after its deadline can never take effect. The search then rejects the history at
    // that step's end event.
    if (step.from < Infinity) events.push({ at: step.from, step, isEnd: false });
    if (step.to < Infinity) events.push({ at: step.to, step, isEnd: true });
  }
  return events.sort((a, b) => a.at - b.at || Number(a.isEnd) - Number(b.isEnd));
}
