/**
 * Plans a run's faults (order, duration, severity and victims) from one seed, before anything runs. Each
 * fault has its own random stream, so removing one fault does not change the others. Victims are only
 * preferences: the leader, or a member by position. Planning is pure and cannot know the leader at injection
 * time.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";

/** Listed in the order in which they appear in the report. */
export const faultKinds = [
  "kill",
  "restart",
  "terminate",
  "pause",
  "pause-beyond-ttl",
  "client-pause",
  "split",
  "one-way",
  "bridge",
  "flapping",
  "leader-from-peers",
  "clients-from-leader",
  "slow-link",
  "reset",
  "wiped",
  "swapped",
  "flipped",
  "disk-full",
  "power-cut",
  "hung-disk",
  "slow-disk",
  "one-way-dial",
  "short-terms",
] as const;

export type FaultKind = (typeof faultKinds)[number];

export interface PlannedFault {
  /** The fault's zero-based position in the run, which also selects its random stream. */
  readonly index: number;
  readonly kind: FaultKind;
  readonly wantsLeader: boolean;
  /** The positions of the members to take down together, in order of preference. */
  readonly victims: readonly number[];
  /**
   * False if the fault takes down more members than the cluster tolerates, or cuts clients off from the
   * leader.
   */
  readonly isQuorumSafe: boolean;
  readonly holdMs: number;
  /** Random numbers between 0 and 1, for any other random choices that this kind of fault requires. */
  readonly draws: readonly number[];
}

/** One or two faults that are active at the same time. */
export interface Strike {
  readonly faults: readonly PlannedFault[];
  /** The fault-free time before the strike. */
  readonly quietMs: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly faults: number;
  /**
   * Fault kinds that must occur if the schedule has enough faults. The remaining faults are drawn from
   * `kinds`.
   */
  readonly mustHave: readonly FaultKind[];
  readonly kinds: readonly FaultKind[];
  readonly ttlMs: number;
}

export function createSchedule(options: ScheduleOptions): readonly Strike[] {
  const { seed, nodes, faults, mustHave, kinds: allowed } = options;
  const order = createPrng(seed, `order of ${nodes}`);
  const required = shuffled(mustHave, order).slice(0, faults);
  const drawn = Array.from({ length: faults - required.length }, () => order.pick(allowed));
  // Shuffle both lists together, so that the required kinds do not always come first.
  const kinds = shuffled([...required, ...drawn], order);
  const planned = kinds.map((kind, index) => planFault(options, kind, index));
  return inStrikes(planned, options);
}

/** Returns the fault kinds required in run number `part`. Together, all `parts` runs cover `kinds`. */
export function shareOfKinds(
  kinds: readonly FaultKind[],
  { seed, part, parts }: { readonly seed: number; readonly part: number; readonly parts: number },
): readonly FaultKind[] {
  return shuffled(kinds, createPrng(seed, "kinds")).filter((_, i) => i % parts === part);
}

/** Returns true for faults that do not remove a member from the quorum. */
export function isLight(kind: FaultKind): boolean {
  return kind === "client-pause" || kind === "slow-link" || kind === "reset";
}

/** Returns how many members can fail without losing the quorum. */
export function toleratedFailures(nodes: number): number {
  return Math.floor((nodes - 1) / 2);
}

const canBreakQuorum: ReadonlySet<FaultKind> = new Set(["kill", "pause", "split", "power-cut"]);
/** Faults that can run, or are meaningful, only if the cluster is otherwise healthy. */
const exclusiveKinds: ReadonlySet<FaultKind> = new Set([
  "wiped",
  "swapped",
  "flipped",
  "disk-full",
  "power-cut",
  "bridge",
  "hung-disk",
  "slow-disk",
  "one-way-dial",
  "short-terms",
]);

export function planFault(
  { seed, nodes, ttlMs }: Pick<ScheduleOptions, "seed" | "nodes" | "ttlMs">,
  kind: FaultKind,
  index: number,
): PlannedFault {
  const random = createPrng(seed, `fault ${index} of ${nodes}`);
  const breaksQuorum = canBreakQuorum.has(kind) && random.chance(0.6);
  const spare = toleratedFailures(nodes);
  const taken = breaksQuorum ? random.between(spare + 1, nodes) : random.between(1, spare);
  return {
    index,
    kind,
    wantsLeader: random.chance(0.5),
    victims: shuffled(
      Array.from({ length: nodes }, (_, i) => i),
      random,
    ).slice(0, isLight(kind) ? 1 : taken),
    isQuorumSafe: !breaksQuorum && kind !== "clients-from-leader",
    holdMs: holdMsOf(kind, ttlMs, random),
    draws: Array.from({ length: 8 }, () => random.next()),
  };
}

function holdMsOf(kind: FaultKind, ttlMs: number, random: Prng): number {
  switch (kind) {
    case "restart":
      return 0;
    case "kill":
    case "terminate":
      return random.between(100, 1_500);
    case "pause":
      return random.between(200, 2_500);
    case "pause-beyond-ttl":
      return ttlMs + random.between(200, 900);
    case "power-cut":
      return random.between(0, 500);
    case "wiped":
    case "swapped":
    case "flipped":
    case "disk-full":
    case "hung-disk":
    case "slow-disk":
    case "short-terms":
    case "client-pause":
      // These faults have no fixed duration.
      return 0;
    default:
      return random.between(800, 2_800);
  }
}

/**
 * Groups the faults into strikes. About a third of the faults that can be combined are paired with another
 * fault.
 */
function inStrikes(planned: readonly PlannedFault[], { seed, nodes }: ScheduleOptions): readonly Strike[] {
  const strikes: Strike[] = [];
  const left = [...planned];
  for (let first = left.shift(); first !== undefined; first = left.shift()) {
    const random = createPrng(seed, `strike ${first.index} of ${nodes}`);
    const at = random.chance(0.45) ? left.findIndex((other) => canShare(first, other, nodes)) : -1;
    const companion = at < 0 ? [] : left.splice(at, 1);
    strikes.push({ faults: [first, ...companion], quietMs: random.between(200, 700) });
  }
  return strikes;
}

/** Returns true if the quorum survives both faults together, and neither fault masks the other's effect. */
function canShare(a: PlannedFault, b: PlannedFault, nodes: number): boolean {
  if (a.kind === b.kind || !a.isQuorumSafe || !b.isQuorumSafe) return false;
  if (exclusiveKinds.has(a.kind) || exclusiveKinds.has(b.kind)) {
    return a.kind === "client-pause" || b.kind === "client-pause";
  }
  const takenBy = ({ kind, victims }: PlannedFault) => (isLight(kind) ? 0 : victims.length);
  return takenBy(a) + takenBy(b) <= toleratedFailures(nodes);
}

export function shuffled<T>(items: readonly T[], random: Prng): readonly T[] {
  const keyed = items.map((item) => ({ item, key: random.next() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}
