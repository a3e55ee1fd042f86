/**
 * Generates a run's parameters from its seed, for swarm testing. Each seed enables a random subset of the
 * fault classes and picks its own sizes. This way, no combination of faults is always masked by another
 * combination. Has no side effects.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { CpuLoad } from "./cpu.ts";

/** What is true only on one member's host. Each limit replaces the plan's. */
export interface MemberTraits {
  readonly stateBytes?: number;
  readonly logBytes?: number;
  readonly jobsMax?: number;
  readonly noteBytesMax?: number;
  /** If true, the member reports `clock-offset`. */
  readonly hasWrongClock?: boolean;
  /** If set, the member trusts an issuer whose JWTs are `ey` and a token's name. */
  readonly hasIssuerKeys?: boolean;
  /** The listener's limit on pending requests. */
  readonly requests?: number;
}

/** Plain data, so that the command line can override fields and the shrinker can reduce them. */
export interface Plan {
  /** Runs only this component (`components.ts`), instead of a cluster. */
  readonly component?: "proxy-link" | "elections";
  /** The number of initial members. */
  readonly members: number;
  /** The number of extra nodes that wait to be added by a membership change. */
  readonly joiners: number;
  /** The mean interval between membership changes. Ignored if there are no joiners. */
  readonly wishEveryMs: number;
  readonly clients: number;
  /** How many of the clients use the real client library. */
  readonly programs: number;
  /** The probability that a claim requests two or three resources. */
  readonly several: number;
  /** The number of named holders, each shared by three steps. */
  readonly pipelines: number;
  /** Additional hosts that run jobs with the library's `once`. */
  readonly jobRunners: number;
  /**
   * The number of additional Redis clients. If nonzero, clock drift is limited to a tenth of `drift`, because
   * Redis clients cannot tolerate more.
   */
  readonly redis: number;
  /** The number of threads per client. */
  readonly threads: number;
  readonly locks: number;
  /** The number of semaphores. */
  readonly pools: number;
  readonly tickMs: number;
  /** The base election timeout B, in ticks. */
  readonly electionTicks: number;
  /** If true, followers suspect a silent leader before the election timeout. */
  readonly suspectsEarly: boolean;
  readonly ttlMs: number;
  readonly lockDelayMs: number;
  /** A thread's maximum think time between operations. Clients barely pause before the first fault. */
  readonly thinkMs: number;
  /** The probability that a client abandons an acquire within 300 ms. */
  readonly impatience: number;
  /** The probability that a waiting client breaks its polls, and reads its claim through other routes meanwhile. */
  readonly restlessness: number;
  /** How busy each member's CPU is. */
  readonly cpu: CpuLoad;
  /** The maximum hold time. Most holds last no longer than a tenth of this value. */
  readonly holdMs: number;
  /** The duration of the initial fault-free phase. */
  readonly calmMs: number;
  /** The duration of the fault phase that follows. */
  readonly faultyMs: number;
  /** The mean interval between faults. */
  readonly everyMs: number;
  readonly loss: number;
  readonly duplication: number;
  readonly delayMax: number;
  /** The bandwidth of each link between members. Unlimited by default. */
  readonly bytesPerMs?: number;
  readonly reorder: boolean;
  /** If true, peer messages pass through the real codec. */
  readonly encode: boolean;
  readonly diskMaxMs: number;
  readonly inflight: number;
  readonly appendBytesMax: number;
  /** The maximum relative difference between a clock's rate and true time. */
  readonly drift: number;
  /** The maximum downtime of a crashed process. */
  readonly downMaxMs: number;
  readonly cancelOnDisconnect: boolean;
  /** The probability that a duplicate of a request arrives much later. */
  readonly strays: number;
  /**
   * If true, clients also use free-form claim IDs. Requests with such an ID are idempotent only while the
   * server remembers the ID.
   */
  readonly ownIds: boolean;
  /** A member takes a snapshot after this many bytes of entries. An entry is 60 to 200 bytes. */
  readonly snapshotEveryBytes: number;
  readonly snapshotPartBytes: number;
  /**
   * If true, the initial members get a rolling upgrade to a newer lock machine version during the fault
   * phase.
   */
  readonly isUpgraded: boolean;
  /**
   * If true, clients use tokens. During the fault phase, the tokens lose and regain permissions and are
   * deleted.
   */
  readonly hasTokens: boolean;
  /**
   * Each member's log size limit. Above the limit, new work is rejected. Above half the limit, compaction
   * does not wait for snapshot transfers.
   */
  readonly logBytes: number;
  /** Applied entries beyond this many bytes are evicted from memory. */
  readonly logCacheBytes: number;
  /** Each member's memory budget. Unlimited by default. */
  readonly stateBytes?: number;
  /** How the members differ, by index. */
  readonly traits?: readonly MemberTraits[];
  /** The whole state is hashed and checked once per this many entries. */
  readonly wholeEvery: number;
  /**
   * If true, the protected resource checks fencing tokens. Otherwise the checker must detect stale writes.
   */
  readonly isFenced: boolean;
  /** If true, a minority of members stays down or partitioned after the fault phase. */
  readonly staysBroken: boolean;
  /** If true, members have tiny limits, and a flood exhausts them (`overload.ts`). */
  readonly isOverloaded: boolean;
  readonly faults: readonly FaultKind[];
  /** The numbers of the faults to omit, for shrinking. */
  readonly without: readonly number[];
}

export const faultKinds = [
  // Process crashes: one member crashes immediately (`crash`), all members crash (`crash-all`), or one member
  // crashes at its n-th side effect from now (`fuse`). Unsynced data is lost, kept, torn or zeroed.
  "crash",
  "crash-all",
  "fuse",
  // A member freezes for up to 9 s and then processes its backlog in one burst.
  "pause",
  // Partitions: symmetric, asymmetric, two halves bridged by one member, a ring of overlapping quorums, and a
  // flapping link.
  "cut",
  "one-way",
  "bridge",
  "ring",
  "flap",
  // Faults that affect the leader's links or the clients' links.
  "isolate-leader",
  "leader-from-peers",
  "client-cut",
  "clients-from-leader",
  "slow-link",
  // The disk hangs, fills up, or fails an fsync. A failed fsync may lose the data.
  "disk-stall",
  "disk-full",
  "sync-error",
  // A stopped member has one bit flipped or loses all its data. Affects only a minority of the members.
  "bit-rot",
  "wipe",
  // Client faults: a crash, a pause past the lease, a suspension that stops the monotonic clock, and a wall
  // clock jump.
  "client-crash",
  "client-pause",
  "client-suspend",
  "client-clock",
  // Connections break and are restored immediately.
  "reset",
  // An unnecessary leadership transfer.
  "transfer",
  // One member keeps running but is degraded, for many election timeouts (`gray-failures.ts`).
  "hung-disk",
  "slow-disk",
  "bursty-disk",
  "mute",
  "one-way-dial",
  "short-terms",
] as const;

export type FaultKind = (typeof faultKinds)[number];

/** Faults that must not depose a healthy leader. */
const calmFaults: readonly FaultKind[] = [
  "reset",
  "client-crash",
  "client-pause",
  "client-suspend",
  "client-clock",
];

/** Faults that leave a healthy quorum, because only one of them is active at a time. */
export const grayFailureKinds = [
  "hung-disk",
  "slow-disk",
  "bursty-disk",
  "mute",
  "one-way-dial",
  "short-terms",
] as const satisfies FaultKind[];

/** Tick settings that give a base election timeout B of 750, 200 and 1,000 ms. */
const clocks = [
  { tickMs: 50, electionTicks: 15 },
  { tickMs: 50, electionTicks: 15 },
  { tickMs: 20, electionTicks: 10 },
  { tickMs: 100, electionTicks: 10 },
] as const;

/** The minimum TTL is four times the longest election timeout, or 8 B. */
function ttlOf(random: Prng, clock: { readonly tickMs: number; readonly electionTicks: number }): number {
  const smallest = 8 * clock.tickMs * clock.electionTicks;
  return Math.round(smallest * random.pick([1, 1, 1.5]));
}

export function planOf(seed: number): Plan {
  const random = createPrng(seed, "plan");
  const clock = random.pick(clocks);
  const basis = sizesOf(random);
  const snapshots = snapshotsOf(seed);
  // With many clients the state is large, and snapshotting it every few entries would take minutes.
  const logBytes = basis.clients > 7 ? 1 << 30 : snapshots.logBytes;
  const several = createPrng(seed, "several").pick([0, 0.1, 0.4]);
  const fixed = { impatience: 0.03, isFenced: true, without: [], redis: 0, several, ...snapshots, logBytes };
  const suspectsEarly = createPrng(seed, "suspicion").chance(0.7);
  const logCacheBytes = createPrng(seed, "log cache").pick([1, 1_000, 1 << 30, 1 << 30, 1 << 30]);
  const common = {
    isOverloaded: false,
    ...clock,
    suspectsEarly,
    logCacheBytes,
    ...basis,
    ttlMs: ttlOf(random, clock),
    ...fixed,
    restlessness: createPrng(seed, "restlessness").pick([0, 0.2, 0.5, 0.9]),
    cpu: cpuOf(seed),
  };
  if (random.chance(0.06)) return { ...common, ...calmPlan(random) };
  // Renaming this random stream would change the plans of recorded seeds.
  if (createPrng(seed, "sick").chance(0.08)) return { ...common, ...calmPlan(random), ...grayFailurePlan };
  if (createPrng(seed, "overload").chance(0.06)) return { ...common, ...calmPlan(random), ...overloadedPlan };
  const some = <T>(chance: number, value: T, otherwise: T): T => (random.chance(chance) ? value : otherwise);
  const isUpgraded = createPrng(seed, "upgrade").chance(0.15);
  const hasTokens = !isUpgraded && createPrng(seed, "tokens").chance(0.2);
  const programs = libraryClientsOf(seed, basis.clients);
  const jobRunners = hasTokens ? 0 : jobRunnersOf(seed, programs);
  const plan: Plan = {
    ...common,
    members: random.pick([3, 3, 3, 3, 5, 5, 1]),
    ...membershipChangesOf(seed),
    isUpgraded,
    hasTokens,
    // A seed never has both library clients and job runners. Both run the library, which is expensive to
    // simulate.
    programs: jobRunners > 0 ? 0 : programs,
    pipelines: hasTokens ? 0 : createPrng(seed, "pipelines").pick([0, 0, 2, 3]),
    jobRunners,
    redis: isUpgraded || hasTokens ? 0 : redisOf(seed),
    faultyMs: random.between(9, 19) * 1_000,
    loss: some(0.4, random.next() * 0.2, 0),
    duplication: some(0.5, random.next() * 0.3, 0),
    delayMax: some(0.2, random.between(5, 60), 1.5),
    reorder: random.chance(0.4),
    encode: random.chance(0.2),
    diskMaxMs: random.pick([0.5, 0.5, 0.5, 2, 10]),
    inflight: random.pick([1, 2, 64]),
    appendBytesMax: random.pick([1, 500, 1 << 20]),
    drift: some(0.5, 0.04, 0),
    downMaxMs: random.pick([60, 1_000, 4_000]),
    cancelOnDisconnect: random.chance(0.6),
    strays: some(0.5, 0.01, 0),
    ownIds: random.chance(0.3),
    staysBroken: random.chance(0.4),
    faults: faultKinds.filter((kind) => random.chance(isGrayFailure(kind) ? 0.1 : 0.3)),
  };
  return { ...plan, ...inequalityOf(seed, plan), ...bandwidthOf(seed) };
}

/** In a tenth of the seeds, the links between members carry 2 Mbit/s. */
function bandwidthOf(seed: number): Partial<Plan> {
  return createPrng(seed, "bandwidth").chance(0.1) ? { bytesPerMs: 250 } : {};
}

/** In two thirds of the seeds, other clients' requests come in bursts that outlast the queue's time slice. */
function cpuOf(seed: number): CpuLoad {
  const random = createPrng(seed, "cpu");
  return { requestMs: random.pick([0.02, 0.1, 0.5]), burstMs: random.pick([0, 100, 300]) };
}

/** In 40% of eligible seeds, the members differ in their limits and clocks. In a fifth of those, also in memory. */
function inequalityOf(seed: number, { members, joiners, logBytes, faults }: Plan): Partial<Plan> {
  const random = createPrng(seed, "inequality");
  if (!random.chance(0.4)) return {};
  const differsInMemory = random.chance(0.2) && members > 1;
  const { stateBytes = Infinity, ...workload } = memoryPressurePlan;
  const traits = Array.from({ length: members + joiners }, (_, i) => ({
    logBytes: logBytes * random.pick([1, 1, 4]),
    jobsMax: random.pick([1, 1_000]),
    hasWrongClock: random.chance(0.25),
    ...(differsInMemory && { stateBytes: i === 0 ? 15_000 : random.pick([stateBytes, 1 << 30]) }),
  }));
  if (!differsInMemory) return { traits };
  // The first member is too small for the workload, so all others must recover for the cluster to have a leader with room.
  const transient = faults.filter((kind) => !["wipe", "bit-rot", "sync-error"].includes(kind));
  return { ...workload, traits, joiners: 0, staysBroken: false, faults: transient };
}

export function lacksMemory(plan: Plan): boolean {
  return [plan, ...(plan.traits ?? [])].some(({ stateBytes }) => stateBytes !== undefined);
}

/** 20% of seeds change the membership. */
function membershipChangesOf(seed: number): Pick<Plan, "joiners" | "wishEveryMs"> {
  const random = createPrng(seed, "wishes");
  const joiners = random.chance(0.2) ? random.between(1, 3) : 0;
  return { joiners, wishEveryMs: random.pick([1_000, 2_500, 5_000]) };
}

/** In 30% of eligible seeds, some or all clients use the library. Such seeds take three times as long. */
function libraryClientsOf(seed: number, clients: number): number {
  const random = createPrng(seed, "programs");
  return random.chance(0.3) ? random.pick([random.between(1, clients), clients]) : 0;
}

/** Over half of the eligible seeds have job runners. They displace library clients in only 20%. */
function jobRunnersOf(seed: number, programs: number): number {
  const random = createPrng(seed, "job runners");
  if (random.chance(0.2)) return random.between(3, 5);
  return programs === 0 && random.chance(0.7) ? 2 : 0;
}

/** Half of the eligible seeds (a third of all seeds) have Redis clients. */
function redisOf(seed: number): number {
  const random = createPrng(seed, "redis");
  return random.chance(0.5) ? random.between(1, 4) : 0;
}

/** Returns overrides that force frequent membership changes and a snapshot every 5 to 100 entries. */
export function changingPlanOf(seed: number): Partial<Plan> {
  const random = createPrng(seed, "changing");
  return {
    traits: [],
    members: random.pick([1, 3, 3, 3, 5]),
    joiners: random.between(1, 3),
    wishEveryMs: random.pick([1_000, 2_500]),
    snapshotEveryBytes: random.between(random.chance(0.15) ? 600 : 2_500, 12_000),
  };
}

/**
 * A third of the seeds take a snapshot every 5 to 100 entries. The shortest intervals are rare because they
 * make a run slow.
 */
function snapshotsOf(seed: number): Pick<Plan, "snapshotEveryBytes" | "snapshotPartBytes" | "logBytes"> {
  const random = createPrng(seed, "snapshots");
  const takesSnapshots = random.chance(0.35);
  const snapshotEveryBytes = takesSnapshots
    ? random.between(random.chance(0.15) ? 600 : 2_500, 12_000)
    : 1 << 28;
  const snapshotPartBytes = random.pick([100, 1_000, 1_000, 1 << 16]);
  // A log limit below four snapshot intervals causes more frequent snapshots, and a small log occasionally
  // fills up.
  const isSmall = takesSnapshots && random.chance(0.3);
  const logBytes = isSmall ? Math.round(snapshotEveryBytes * random.pick([0.8, 1.5, 3, 6])) : 1 << 30;
  return { snapshotEveryBytes, snapshotPartBytes, logBytes };
}

/** Picks the workload size and how often the state is checked. */
function sizesOf(
  random: Prng,
): Pick<
  Plan,
  | "clients"
  | "threads"
  | "locks"
  | "pools"
  | "lockDelayMs"
  | "thinkMs"
  | "holdMs"
  | "calmMs"
  | "everyMs"
  | "wholeEvery"
> {
  const isCrowd = random.chance(0.03);
  const clients = isCrowd ? random.pick([20, 20, 40, 40, 40, 200]) : random.between(2, 7);
  return {
    clients,
    threads: isCrowd ? 1 : random.between(1, 4),
    locks: isCrowd ? random.between(1, 20) : random.between(1, 8),
    pools: random.pick([0, 1, 1, 2]),
    lockDelayMs: random.pick([0, 200, 200, 1_000]),
    thinkMs: isCrowd ? Math.max(2_000, 40 * clients) : random.pick([1, 50, 200, 800]),
    holdMs: isCrowd ? 100 : random.pick([5, 10, 10, 20, 300, 3_000]),
    calmMs: 2_000,
    everyMs: random.pick([600, 1_300, 2_600]),
    wholeEvery: isCrowd ? 601 : random.pick([31, 101, 307, 307]),
  };
}

/**
 * Returns a plan without any faults that could depose a healthy leader. Under this plan, the leader must not
 * change.
 */
function calmPlan(
  random: Prng,
): Omit<
  Plan,
  | keyof ReturnType<typeof sizesOf>
  | "tickMs"
  | "electionTicks"
  | "suspectsEarly"
  | "ttlMs"
  | "isFenced"
  | "snapshotEveryBytes"
  | "snapshotPartBytes"
  | "logBytes"
  | "logCacheBytes"
  | "without"
  | "impatience"
  | "restlessness"
  | "cpu"
  | "redis"
  | "several"
  | "isOverloaded"
> {
  return {
    members: random.pick([3, 5]),
    joiners: 0,
    wishEveryMs: 1_000,
    isUpgraded: false,
    hasTokens: false,
    programs: 0,
    pipelines: 0,
    jobRunners: 0,
    faultyMs: 12_000,
    loss: 0,
    duplication: random.next() * 0.3,
    delayMax: 5,
    reorder: random.chance(0.5),
    encode: true,
    diskMaxMs: 2,
    inflight: 64,
    appendBytesMax: 1 << 20,
    drift: 0,
    downMaxMs: 1_000,
    cancelOnDisconnect: true,
    strays: 0.01,
    ownIds: false,
    staysBroken: false,
    faults: calmFaults,
  };
}

/** Overrides for a plan in which members are degraded one at a time, so that liveness bounds apply throughout. */
export const grayFailurePlan: Partial<Plan> = {
  faults: grayFailureKinds,
  faultyMs: 30_000,
  everyMs: 300,
  thinkMs: 800,
};

/** Overrides for a plan in which only load threatens a holder. A full log would reject renewals too. */
const overloadedPlan: Partial<Plan> = {
  isOverloaded: true,
  cpu: { requestMs: 1, burstMs: 0 },
  clients: 2,
  threads: 2,
  logBytes: 1 << 30,
  snapshotEveryBytes: 1 << 28,
};

/** Overrides for a plan in which ended claims exceed the memory budget while their duplicates are in flight. */
export const memoryPressurePlan: Partial<Plan> = {
  stateBytes: 60_000,
  traits: [],
  strays: 0.3,
  // Raises the limit per session, so that it is pressure that forgets claims.
  ownIds: true,
  clients: 3,
  threads: 2,
  thinkMs: 200,
  holdMs: 10,
  faultyMs: 9_000,
  programs: 0,
  pipelines: 0,
  jobRunners: 0,
  isOverloaded: false,
};

/** `overloadedPlan`, for any seed. */
export const overloadedMutantPlan: Partial<Plan> = {
  ...calmPlan(createPrng(1, "plan")),
  ...overloadedPlan,
  traits: [],
  redis: 0,
};

function isGrayFailure(kind: FaultKind): kind is (typeof grayFailureKinds)[number] {
  return (grayFailureKinds as readonly FaultKind[]).includes(kind);
}

export function isCalm(plan: Plan): boolean {
  return isOtherwiseCalm(plan) && !plan.faults.some(isGrayFailure);
}

/** Returns true if nothing but a gray failure can depose a healthy leader. */
export function isOtherwiseCalm(plan: Plan): boolean {
  const { joiners, isUpgraded, loss, delayMax, diskMaxMs, staysBroken, faults } = plan;
  // An upgrade restarts members, and a leader that is short of memory or has a wrong clock steps aside.
  if (plan.traits?.some(({ hasWrongClock }) => hasWrongClock)) return false;
  const isUndisturbed = joiners === 0 && !isUpgraded && !staysBroken && !lacksMemory(plan);
  return (
    isUndisturbed &&
    loss === 0 &&
    delayMax <= 5 &&
    diskMaxMs <= 2 &&
    faults.every((kind) => calmFaults.includes(kind) || isGrayFailure(kind))
  );
}
