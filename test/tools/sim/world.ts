/**
 * One simulated run: a cluster, clients and a mix of faults, all derived from a seed. After a fault-free
 * phase, faults are injected and no invariant may be violated (safety). Then a quorum is healed and must
 * converge (liveness). The same seed produces a byte-identical run.
 */

import { type Identity, memberId, memberName } from "../../../src/base/identity.ts";
import { createPrng } from "../../../src/base/prng.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { floorVersion } from "../../../src/core/locks/old-rules.ts";
import { keysSessionId, type MachineState } from "../../../src/core/locks/records.ts";
import { defaultSettings, type Settings } from "../../../src/core/locks/settings.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import type { PeerStatus } from "../../../src/server/transport/contract.ts";
import { checkHistory } from "../check/all.ts";
import { latestExpiryMs } from "../check/expiry.ts";
import type { History } from "../check/history.ts";
import { Resource } from "../check/resource.ts";
import { latestCancelMs } from "../check/unattended.ts";
import { HistoryWriter } from "../check/writer.ts";
import { SimApplication } from "./application.ts";
import { AttemptLedger } from "./attempt-ledger.ts";
import { catchUpMsMax, progressOf, QuorumCatchUp } from "./catch-up.ts";
import { ChangeWatcher } from "./change-watcher.ts";
import { SimClient } from "./client.ts";
import { SimDisk } from "./disk.ts";
import { Faults, type FaultWorld } from "./faults.ts";
import { JobRunner, SharedHolder } from "./job-runner.ts";
import { Journals } from "./journals.ts";
import { LivenessCheck } from "./liveness.ts";
import { SimMember } from "./member.ts";
import { MembershipChanger } from "./membership-changes.ts";
import { NamedHolderCheck } from "./named-holder-check.ts";
import { createSimNetwork, type SimNetwork } from "./network.ts";
import { Overload } from "./overload.ts";
import { Pipeline } from "./pipeline.ts";
import { isCalm, lacksMemory, type Plan, planOf } from "./plan.ts";
import { isQuorumOf, Recorder, Violation } from "./recorder.ts";
import { RedisClient } from "./redis-client.ts";
import { Releases } from "./releases.ts";
import { createScheduler, type Scheduler } from "./scheduler.ts";
import { serviceClientName } from "./service-check.ts";
import { TokenModel } from "./token-model.ts";
import { access, TokenOperator } from "./token-operator.ts";

/** The operations completed in a phase, and its duration in true milliseconds. */
export interface Traffic {
  readonly operations: number;
  readonly ms: number;
}

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | undefined;
  /** True if the violation aborted the run, as opposed to being found in the history afterward. */
  readonly isBrokenOff: boolean;
  /** A hash of the trace, identical for identical runs. */
  readonly traceHash: number;
  readonly events: number;
  /** Simulated milliseconds. */
  readonly simulatedMs: number;
  readonly operations: number;
  /** The number of operations that got no response. */
  readonly unknown: number;
  /** Traffic before the first fault. */
  readonly calm: Traffic;
  /** Traffic while faults were active and a quorum was available. */
  readonly quorumSafe: Traffic;
  /** The number of faults that had an effect, and the highest fault number planned. */
  readonly faults: number;
  readonly planned: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly lines: readonly string[];
  readonly history: History;
}

/** The capacity of every simulated semaphore. */
const capacity = 2;

/** The longest `disconnectGraceMs` that the simulation sets. */
const graceMaxMs = 4_000;

const clusterId = "simulated";
/** A member's downtime during an upgrade. */
const upgradeMs = 300;
/**
 * The number of ended claims remembered per session if clients use free-form IDs. A duplicate request is
 * delayed by at most ten seconds. A client cannot create this many claims in that time.
 */
const ownIdsRemembered = 1_024;

/** The duplicate of a forgotten free-form claim is a new claim, so all must fit into the share that they always keep. */
function ownIdsMaxOf(plan: Plan): number {
  const budgetBytes = Math.min(
    ...[plan, ...(plan.traits ?? [])].map(({ stateBytes = Infinity }) => stateBytes),
  );
  return Math.floor(budgetBytes / 8 / 800 / plan.clients);
}

/**
 * Returns `count` member IDs. The IDs are used to seed the random streams, so changing them would change
 * every run.
 */
function membersOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => memberId(`n${i}`, `n${i}`));
}

function numbered(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, number) => `${prefix}-${number}`);
}

export interface RunOptions {
  readonly keepLines?: boolean;
  readonly plan?: Partial<Plan>;
  /** Stops the run after this many simulated milliseconds, and skips the history check. */
  readonly untilMs?: number | undefined;
}

/** Ends a run at its `untilMs`. */
class TimeLimitReached extends Error {}

export function run(seed: number, options: RunOptions = {}): Promise<RunResult> {
  const world = new World(seed, { ...planOf(seed), ...options.plan }, options.keepLines === true);
  return world.run(options.untilMs);
}

export class World implements FaultWorld {
  readonly seed: number;
  readonly plan: Plan;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
  readonly history: HistoryWriter;
  readonly members: SimMember[] = [];
  readonly clients: (SimClient | SimApplication)[] = [];
  readonly redisClients: RedisClient[] = [];
  readonly jobRunners: JobRunner[] = [];
  readonly #pipelines: Pipeline[] = [];
  readonly #names = new NamedHolderCheck();
  readonly #operators: TokenOperator[] = [];
  readonly #changeWatcher: ChangeWatcher;
  readonly #journals: Journals;
  readonly #resource: Resource;
  readonly #faults: Faults;
  #servingSince: number | undefined;
  #isHealed = false;
  /** When the healed cluster first had a serving leader. Liveness deadlines are measured from this time. */
  readonly #quorumCatchUp = new QuorumCatchUp();
  #healthySince: number | undefined;
  #changesBefore = 0;
  /** The members that are healed and must converge. The others stay down or partitioned. */
  #core: readonly SimMember[] = [];
  #calm: Traffic = { operations: 0, ms: 0 };
  #quorumSafe: Traffic = { operations: 0, ms: 0 };

  constructor(seed: number, plan: Plan, keepLines: boolean) {
    this.seed = seed;
    this.plan = plan;
    this.scheduler = createScheduler(() => undefined);
    const { loss, duplication, delayMax, reorder, encode } = plan;
    const delays = { delayMin: 0.1, delayMax, bytesPerMs: plan.bytesPerMs };
    this.network = createSimNetwork(seed, this.scheduler, { loss, duplication, reorder, encode, ...delays });
    this.recorder = new Recorder({
      now: () => this.scheduler.now,
      members: () => this.members,
      initialMembers: membersOf(plan.members),
      leaseHolders: () => this.#leaseHolders,
      keepLines,
      capacity,
      wholeEvery: plan.wholeEvery,
      onFirstApply: (state, _entry, outcome) => this.#names.applied(state, outcome),
    });
    this.history = new HistoryWriter(() => this.scheduler.now);
    this.#resource = new Resource({
      isFenced: () => plan.isFenced,
      now: () => this.scheduler.now,
      used: (use) => this.history.used(use),
    });
    const { scheduler, recorder, members } = this;
    this.#changeWatcher = new ChangeWatcher({ seed, scheduler, recorder, members });
    this.#journals = new Journals(seed);
    this.#createMembers();
    this.#createClients();
    this.#createRedisClients();
    this.#createPipelines();
    this.#createJobRunners();
    this.#faults = new Faults(this, plan);
  }

  // ---- participants ---------------------------------------------------------------------------------------

  get #everyClient(): readonly (SimClient | SimApplication | RedisClient | Pipeline | JobRunner)[] {
    return [...this.#leaseHolders, ...this.jobRunners];
  }

  get clientNames(): readonly string[] {
    return [serviceClientName, ...this.#everyClient.map(({ name }) => name)];
  }

  get #leaseHolders(): readonly (SimClient | SimApplication | RedisClient | Pipeline)[] {
    return [...this.clients, ...this.redisClients, ...this.#pipelines];
  }

  /** The maximum relative difference between a clock's rate and true time. */
  get #drift(): number {
    const { drift, redis } = this.plan;
    return redis > 0 ? drift / 10 : drift;
  }

  #createMembers(): void {
    const { members, joiners } = this.plan;
    const allMembers = membersOf(members + joiners);
    const initialMembers = membersOf(members);
    // An upgrade may start from any supported release.
    const olderVersion = createPrng(this.seed, "older version").between(floorVersion, newestVersion - 1);
    const roster = Object.fromEntries(initialMembers.map(memberName).map((name) => [name, name]));
    for (const id of allMembers) {
      const name = memberName(id);
      const random = createPrng(this.seed, `member ${name}`);
      const identity: Identity = {
        format: 1,
        clusterName: "sim",
        name,
        incarnation: name,
        state: "founded",
        clusterId,
        founders: roster,
        since: 0,
      };
      const { tickMs, electionTicks, diskMaxMs, inflight, appendBytesMax, isUpgraded, hasTokens } = this.plan;
      this.members.push(
        new SimMember({
          seed: this.seed,
          id,
          name,
          initialMembers: initialMembers.includes(id) ? initialMembers : [],
          allMembers,
          scheduler: this.scheduler,
          disk: new SimDisk({
            scheduler: this.scheduler,
            random: createPrng(this.seed, `disk ${name}`),
            snapshotRandom: createPrng(this.seed, `snapshots ${name}`),
            latencyMaxMs: diskMaxMs,
            identity,
            memberId: id,
          }),
          recorder: this.recorder,
          settings: this.#settingsOf(random.between),
          tickMs,
          electionTicks,
          suspectsEarly: this.plan.suspectsEarly,
          inflightMessagesMax: random.chance(0.8) ? inflight : 3,
          appendBytesMax: random.chance(0.8) ? appendBytesMax : 300,
          clockRate: 1 + (random.next() * 2 - 1) * this.#drift,
          wallOffsetMs: random.between(-86_400_000, 86_400_000),
          isOverloaded: this.plan.isOverloaded,
          cpu: this.plan.cpu,
          traits: this.plan.traits?.[allMembers.indexOf(id)] ?? {},
          logBytes: this.plan.logBytes,
          stateBytes: this.plan.stateBytes ?? Infinity,
          logCacheBytes: this.plan.logCacheBytes,
          snapshotEveryBytes: this.plan.snapshotEveryBytes,
          snapshotPartBytes: this.plan.snapshotPartBytes,
          // Nodes that join later run the new build.
          knownVersion: () =>
            isUpgraded && initialMembers.includes(id) && !this.#upgraded.has(id)
              ? olderVersion
              : newestVersion,
          access: hasTokens ? access : undefined,
          peers: (from) => this.#peersOf(from),
          send: (from, to, message) => {
            const target = this.#member(to);
            this.network.send(from.name, target.name, message, (arrived) =>
              target.receive((driver) => driver.message(from.id, arrived)),
            );
          },
          probe: (from, member) => this.#showDeath(from, this.#member(member)),
          journal: this.#journals.of(id),
          changed: (revision, changes) => this.#changeWatcher.applied(revision, changes),
          ended: (member, isPermanent) => this.#handleEnd(member, isPermanent),
        }),
      );
    }
  }

  /** The IDs of the initial members that run the new build. */
  readonly #upgraded = new Set<string>();

  /** Schedules a rolling upgrade, regardless of other faults. */
  #scheduleUpgrade(): void {
    const { members, calmMs, faultyMs } = this.plan;
    for (const [i, member] of this.members.slice(0, members).entries()) {
      this.scheduler.at(calmMs + ((i + 1) * faultyMs) / (members + 2), () => {
        this.#upgraded.add(member.id);
        this.crash(member, upgradeMs);
      });
    }
  }

  /**
   * Two members are connected while both are running and reachable. Each then knows the other's supported
   * version.
   */
  #peersOf(from: SimMember): readonly PeerStatus[] {
    return this.members.flatMap((member): readonly PeerStatus[] => {
      if (member === from) return [];
      const connected =
        member.isUp &&
        !this.network.isCut(from.name, member.name) &&
        !this.network.isCut(member.name, from.name);
      const knownVersion = connected ? member.knownVersion : undefined;
      const isOutboundOnly = connected && !this.network.canDial(member.name, from.name);
      const status = { connected, isOutboundOnly, lastContactMs: undefined, knownVersion, revision: 0 };
      return [{ name: member.name, member: member.id, ...status }];
    });
  }

  /**
   * Only the bootstrap leader's settings take effect. The other members' settings must have no effect
   * (Guarantees rule 8).
   */
  #settingsOf(between: (low: number, high: number) => number): Settings {
    const { tickMs, electionTicks } = this.plan;
    return {
      ...defaultSettings,
      electionTimeoutMaxMs: 2 * tickMs * electionTicks,
      tombstoneMs: 120_000,
      rememberedClaimsPerSession: this.plan.ownIds ? ownIdsRemembered : between(2, 40),
      sweepBudget: between(1, 50),
      disconnectGraceMs: between(1, graceMaxMs / 1_000) * 1_000,
      lockDelayMs: between(0, 5_000),
    };
  }

  #createClients(): void {
    const tokenModel = this.plan.hasTokens ? new TokenModel(this.recorder) : undefined;
    const releases = new Releases(this.members);
    for (let i = 1; i <= this.plan.clients; i++) {
      const name = `c${i}`;
      if (tokenModel !== undefined) this.#operators.push(new TokenOperator(name, tokenModel, this));
      const random = createPrng(this.seed, `client ${i}`);
      const { locks, pools, ttlMs, lockDelayMs, cancelOnDisconnect, threads } = this.plan;
      const Client = i <= this.plan.programs ? SimApplication : SimClient;
      this.clients.push(
        new Client({
          name,
          random,
          scheduler: this.scheduler,
          network: this.network,
          recorder: this.recorder,
          history: this.history,
          resource: this.#resource,
          members: this.members,
          names: [...numbered("lock", locks), ...numbered("pool", pools)],
          capacity,
          refs: () =>
            this.clients.flatMap(({ sessionRef }) => (sessionRef === undefined ? [] : [sessionRef])),
          others: () => this.clients.flatMap(({ heldClaims }) => heldClaims),
          ttlMs,
          lockDelayMs,
          rates: {
            clock: 1 + (random.next() * 2 - 1) * this.#drift,
            wall: 1 + (random.next() * 2 - 1) * this.#drift,
          },
          graceMaxMs,
          // Plan overrides may make disks so slow that even a healthy cluster responds slowly.
          isPrompt: this.plan.diskMaxMs <= 20,
          isHealthy: (member) =>
            this.#healthySince !== undefined &&
            this.#core.includes(member) &&
            this.recorder.isVoter(member) &&
            mayStart(member) &&
            !this.#isQuorumCatchingUp(this.#healthySince),
          cancelOnDisconnect,
          threads,
          rushUntil: this.plan.calmMs,
          thinkMs: this.plan.thinkMs,
          holdMs: this.plan.holdMs,
          impatience: this.plan.impatience,
          restlessness: this.plan.restlessness,
          releases,
          strays: this.plan.strays,
          several: this.plan.several,
          ownIds: this.plan.ownIds,
          ownIdsMax: ownIdsMaxOf(this.plan),
          token: () => tokenModel?.of(name),
          tokenModel,
        }),
      );
    }
  }

  #createRedisClients(): void {
    const { redis, locks, thinkMs } = this.plan;
    if (redis === 0) return;
    // Redis locks belong to an implicit session that never expires.
    const endless = 2 ** 40;
    const sessionId = keysSessionId;
    this.history
      .call({ kind: "open", client: "redis", sessionId, ttlMs: endless })
      .complete({ kind: "live", sessionRef: sessionId, ttlMs: endless, leaseMs: endless }, undefined);
    for (let i = 1; i <= redis; i++) {
      const random = createPrng(this.seed, `redis client ${i}`);
      this.redisClients.push(
        new RedisClient({
          name: `r${i}`,
          random,
          scheduler: this.scheduler,
          network: this.network,
          recorder: this.recorder,
          history: this.history,
          resource: this.#resource,
          members: this.members,
          names: numbered("lock", locks),
          clockRate: 1 + (random.next() * 2 - 1) * this.#drift,
          thinkMs,
        }),
      );
    }
  }

  #createPipelines(): void {
    const { pipelines, ttlMs, strays } = this.plan;
    for (let i = 1; i <= pipelines; i++) {
      const random = createPrng(this.seed, `pipeline ${i}`);
      const rate = (): number => 1 + (random.next() * 2 - 1) * this.#drift;
      this.#pipelines.push(
        new Pipeline({
          name: `p${i}`,
          random,
          scheduler: this.scheduler,
          network: this.network,
          recorder: this.recorder,
          members: this.members,
          lines: numbered("line", 3),
          pools: numbered("desk", 2),
          capacity,
          ttlMs,
          strays,
          clockRates: [rate(), rate(), rate()],
        }),
      );
    }
  }

  #createJobRunners(): void {
    const { scheduler, network, recorder, history, members } = this;
    const { jobRunners, ttlMs, lockDelayMs, strays } = this.plan;
    const [holder, ledger] = [new SharedHolder(), new AttemptLedger()];
    const shared = { scheduler, network, recorder, history, members, ttlMs, lockDelayMs, strays, holder };
    for (let i = 1; i <= jobRunners; i++) {
      const random = createPrng(this.seed, `job runner ${i}`);
      const rate = (): number => 1 + (random.next() * 2 - 1) * this.#drift;
      const rates = { clock: rate(), wall: rate() };
      this.jobRunners.push(new JobRunner({ ...shared, ledger, name: `j${i}`, random, rates }));
    }
  }

  #member(id: string): SimMember {
    const found = this.members.find((member) => member.id === id);
    if (found === undefined) throw new Error(`no member ${id}`);
    return found;
  }

  leader(): SimMember | undefined {
    return this.members.find((member) => member.driver?.status().isServing === true);
  }

  // ---- crashes and connections ----------------------------------------------------------------------------

  /** Simulates a refused connection, which requires a reachable host whose process has exited. */
  #showDeath(observer: SimMember, dead: SimMember): void {
    this.scheduler.after(0.5, () => {
      const isReachable =
        !this.network.isCut(observer.name, dead.name) && !this.network.isCut(dead.name, observer.name);
      if (!dead.isUp && isReachable && this.network.canDial(observer.name, dead.name))
        observer.receive((driver) => driver.leaderLost(dead.id));
    });
  }

  crash(member: SimMember, downMs: number): boolean {
    if (!member.isUp) return false;
    member.crash("crashes by order");
    this.#noteDeath(member, downMs);
    return true;
  }

  #handleEnd(member: SimMember, isPermanent: boolean): void {
    const random = createPrng(this.seed, `end ${member.name} ${member.boot}`);
    // The supervisor waits before restarting a process that exited on its own.
    this.#noteDeath(member, isPermanent ? undefined : random.between(200, 200 + this.plan.downMaxMs));
  }

  /** Handles any process exit: peers detect it, client connections break, and a restart is scheduled. */
  #noteDeath(dead: SimMember, downMs: number | undefined): void {
    for (const other of this.members) if (other !== dead) this.#showDeath(other, dead);
    for (const client of this.#everyClient) client.handleDeath(dead);
    if (downMs === undefined) return;
    this.scheduler.after(downMs, () => this.#restart(dead));
  }

  #restart(dead: SimMember): void {
    if (dead.isUp || !mayStart(dead) || this.#isLeftBroken(dead)) return;
    dead.start();
    // The new boot ID in the new process's handshake proves that the old process has exited.
    for (const other of this.members) {
      if (other === dead || this.network.isCut(dead.name, other.name)) continue;
      this.scheduler.after(1, () => other.receive((driver) => driver.leaderLost(dead.id)));
    }
  }

  #isLeftBroken(member: SimMember): boolean {
    return this.#isHealed && !this.#core.includes(member);
  }

  /**
   * Resets the connections between two members. The members must not treat a reset as evidence of a crash.
   */
  reset(a: SimMember, b: SimMember): void {
    this.recorder.note("net", `reset ${a.name} ${b.name}`);
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const heal = this.network.cut(from.name, to.name);
      this.scheduler.after(2, () => this.onReset(from, to));
      this.scheduler.after(5, heal);
    }
  }

  /** A member infers nothing from a broken connection unless its attempt to reconnect is refused. */
  onReset(observer: SimMember, other: SimMember): void {
    this.#showDeath(observer, other);
  }

  mayLose(member: SimMember): boolean {
    // With membership changes, no fixed set of members is guaranteed to remain a minority.
    if (this.plan.joiners > 0) return false;
    const lost = this.members.filter(({ disk }) => disk.isRejected || this.#marked.has(disk));
    if (!lost.includes(member) && (lost.length + 1) * 2 >= this.members.length) return false;
    this.#marked.add(member.disk);
    return true;
  }

  /** Disks that have been damaged. They always belong to a minority of the members. */
  readonly #marked = new Set<SimDisk>();

  // ---- the run --------------------------------------------------------------------------------------------

  async run(untilMs?: number): Promise<RunResult> {
    let violation: Violation | undefined;
    let isTimeUp = false;
    try {
      if (untilMs !== undefined)
        this.scheduler.at(untilMs, () => {
          throw new TimeLimitReached();
        });
      for (const member of this.members) member.start();
      for (const operator of this.#operators) operator.start(this.plan.calmMs);
      for (const client of this.#everyClient) client.start();
      this.#changeWatcher.poll();
      this.#faults.schedule(this.seed);
      if (this.plan.isUpgraded) this.#scheduleUpgrade();
      if (this.plan.joiners > 0) new MembershipChanger(this, this.plan).schedule(this.seed);
      if (this.plan.isOverloaded) new Overload(this, this.plan, this.seed).start();
      this.#watch();
      new LivenessCheck(this, this.plan, this.#faults.grayFailures).start();
      this.scheduler.at(this.plan.calmMs, () => this.network.storm());
      await this.scheduler.passUntil(this.plan.calmMs + this.plan.faultyMs);
      this.#heal();
      await this.#untilHealthy();
      await this.#observeHealthyCluster();
      for (const client of this.#everyClient) client.stopSoon();
      await this.#untilConverged();
      if (!this.#resource.isBalanced)
        throw new Violation("I11-money", "the counters do not sum to the number of writes");
      if (isCalm(this.plan) && (this.recorder.counts["leader elected"] ?? 0) > 1) {
        throw new Violation("leader-stays", "a leader that always reached a quorum was replaced");
      }
    } catch (error) {
      isTimeUp = error instanceof TimeLimitReached;
      if (!isTimeUp) violation = asViolation(error);
    }
    const isBrokenOff = violation !== undefined;
    const history = this.#finishHistory();
    const [finding] = isBrokenOff || isTimeUp ? [] : checkHistory(history);
    if (finding !== undefined) violation = new Violation(finding.rule, finding.detail);
    if (!isTimeUp) violation ??= this.#journals.check(history, (event) => this.recorder.count(event));
    if (violation !== undefined) this.recorder.note("run", `VIOLATION ${violation.message}`);
    const { operations } = this.history;
    return {
      seed: this.seed,
      violation,
      isBrokenOff,
      traceHash: this.recorder.traceHash,
      events: this.scheduler.eventCount,
      simulatedMs: this.scheduler.now,
      operations: operations.length,
      unknown: operations.filter(({ response }) => response === undefined).length,
      calm: this.#calm,
      quorumSafe: this.#quorumSafe,
      faults: this.#faults.count,
      planned: this.#faults.scheduled,
      counts: this.recorder.counts,
      lines: this.recorder.lines,
      history,
    };
  }

  #finishHistory(): History {
    const { calmMs, pools, lockDelayMs } = this.plan;
    if (this.#servingSince !== undefined) this.history.healthy(this.#servingSince, calmMs);
    if (this.#healthySince !== undefined) this.history.healthy(this.#healthySince, this.scheduler.now);
    return this.history.finish({
      capacities: new Map(numbered("pool", pools).map((name) => [name, capacity])),
      drift: this.#driftBound,
      lockDelayMs,
      remembered: lacksMemory(this.plan) ? 0 : this.plan.ownIds ? ownIdsRemembered : 2,
      keys: this.recorder.keys,
    });
  }

  /**
   * An upper bound on the relative drift between a slow client clock and a fast server clock. Each clock is
   * off by `drift`.
   */
  get #driftBound(): number {
    return 2.5 * this.#drift;
  }

  /** Ten times the longest election timeout, which is enough to elect a leader from any state. */
  get #electionMs(): number {
    return 10 * 2 * this.plan.tickMs * this.plan.electionTicks;
  }

  /** Periodically samples throughput and whether a quorum is available. */
  #watch(): void {
    const everyMs = 250;
    let completed = 0;
    let wasSafe = false;
    const sample = (): void => {
      const now = this.history.completedCount;
      const isSafe = this.#isQuorumSafe();
      const part = { operations: now - completed, ms: everyMs };
      if (this.#servingSince === undefined && this.leader() !== undefined)
        this.#servingSince = this.scheduler.now;
      else if (this.scheduler.now <= this.plan.calmMs) {
        // Runs with joiners have no calm phase: membership changes start early, and clients also contact
        // non-members.
        if (this.plan.joiners === 0) this.#calm = plus(this.#calm, part);
      } else if (!this.#isHealed && isSafe && wasSafe) this.#quorumSafe = plus(this.#quorumSafe, part);
      this.#checkQuorum(everyMs);
      completed = now;
      wasSafe = isSafe;
      this.scheduler.after(everyMs, sample);
    };
    sample();
  }

  /** Returns true if some quorum is running, not paused, has working disks and is fully connected. */
  #isQuorumSafe(): boolean {
    const { members, network } = this;
    const good = members.filter(
      (member) => member.driver !== undefined && !member.isPaused && !member.disk.isBroken,
    );
    for (let set = 0; set < 1 << good.length; set++) {
      const chosen = good.filter((_, i) => (set >> i) & 1);
      if (!this.recorder.isQuorum(chosen)) continue;
      const isWhole = chosen.every((a) => chosen.every((b) => a === b || !network.isCut(a.name, b.name)));
      if (isWhole) return true;
    }
    return false;
  }

  /** How long each leader has been unable to hear from a quorum. */
  readonly #withoutQuorumMs = new Map<SimMember, number>();

  /**
   * Checks that a leader without a quorum steps down within two election timeouts (check-quorum) plus a
   * margin.
   */
  #checkQuorum(passedMs: number): void {
    const limit = 2.5 * this.plan.tickMs * this.plan.electionTicks + 2 * passedMs;
    for (const member of this.members) {
      const isLeading = member.driver?.notLeading() === undefined && member.driver !== undefined;
      if (!isLeading || member.isPaused || this.#hearsQuorum(member, passedMs)) {
        this.#withoutQuorumMs.delete(member);
        continue;
      }
      const ms = (this.#withoutQuorumMs.get(member) ?? 0) + passedMs;
      this.#withoutQuorumMs.set(member, ms);
      if (ms > limit) this.recorder.leadsWithoutQuorum(member, ms);
    }
  }

  /** Returns true if the member may have heard from a quorum of its configuration since the last check. */
  #hearsQuorum(member: SimMember, passedMs: number): boolean {
    const since = this.scheduler.now - passedMs;
    const heard = this.members.filter(
      (other) =>
        other === member ||
        (other.wasAliveSince(since) &&
          !other.isPaused &&
          !this.network.isCutSince(other.name, member.name, since)),
    );
    const counted = member.driver?.members().configuration;
    return counted === undefined || isQuorumOf(counted, heard);
  }

  // ---- liveness -------------------------------------------------------------------------------------------

  /** Heals at least a quorum. In some runs, the remaining members stay down or partitioned. */
  #heal(): void {
    const { members } = this;
    const random = createPrng(this.seed, "heal");
    const eligible = members.filter((member) => mayStart(member) && !this.#marked.has(member.disk));
    const majority = Math.floor(members.length / 2) + 1;
    const isLeft = this.plan.staysBroken && this.plan.joiners === 0;
    const left = isLeft ? shuffled(eligible, random.next).slice(majority) : [];
    this.#core = members.filter((member) => !left.includes(member));
    this.#isHealed = true;
    this.#faults.stop();
    this.recorder.note("run", `heal core=${this.#core.map(({ name }) => name).join(",")}`);
    this.network.heal();
    this.network.calm();
    for (const operator of this.#operators) operator.settle();
    for (const member of left) this.#breakPermanently(member, random.chance(0.5));
    for (const member of this.#core) {
      member.resume();
      // A pending injected crash would kill a member that is supposed to be healthy.
      member.disarm();
      member.disk.heal();
      if (!member.isUp && mayStart(member)) member.start();
    }
    // Crash a client now, so that the healthy cluster must expire its session in time.
    if (random.chance(0.5) && this.clients.length > 0) random.pick(this.clients).crash();
  }

  #breakPermanently(member: SimMember, isCutOff: boolean): void {
    if (!isCutOff) return member.crash("stays away");
    this.recorder.note("net", `${member.name} stays cut off`);
    for (const other of [...this.members, ...this.#everyClient]) {
      if (other.name === member.name) continue;
      this.network.cut(member.name, other.name);
      this.network.cut(other.name, member.name);
    }
  }

  /**
   * Waits up to ten election timeouts for a serving leader. The deadline is extended while a member catches up,
   * because the quorum may need it.
   */
  async #untilHealthy(): Promise<void> {
    const { scheduler } = this;
    const stalledUntil = Math.max(...this.#core.map(({ disk }) => disk.stalledUntil));
    let by = Math.max(scheduler.now, stalledUntil) + this.#electionMs;
    const caughtUpBy = by + catchUpMsMax;
    for (;;) {
      const isCatchingUp = this.#watchCatchUp();
      await this.#pass(250);
      const areDisksHealthy = this.#core.every(({ disk }) => disk.isRejected || !disk.isBroken);
      if (areDisksHealthy && this.#coreLeader() !== undefined) break;
      if (isCatchingUp() && scheduler.now < caughtUpBy) by = Math.max(by, scheduler.now + this.#electionMs);
      if (scheduler.now >= by)
        throw new Violation(
          "liveness-leader",
          `no leader is serving ${this.#electionMs} ms after the faults were healed`,
        );
    }
    const settledBy = scheduler.now + this.#electionMs + 5_000;
    while (this.#operators.some(({ isSettled }) => !isSettled)) {
      if (scheduler.now >= settledBy)
        throw new Violation(
          "liveness-tokens",
          "a token update did not complete although a leader is serving",
        );
      await this.#pass(250);
    }
    this.#healthySince = scheduler.now;
    this.#changesBefore = this.#leaderChanges;
    this.recorder.note("run", "well");
  }

  #isQuorumCatchingUp(healthySince: number): boolean {
    const voters = this.members.filter((member) => this.recorder.isVoter(member));
    const reachable = voters.filter((member) => this.#core.includes(member));
    return this.#quorumCatchUp.isPending(reachable, voters.length, this.scheduler.now - healthySince);
  }

  /**
   * Returns a function that reports whether a member is fetching a snapshot, or has received entries since this
   * call and still lacks committed ones.
   */
  #watchCatchUp(): () => boolean {
    const before = this.#core.map(({ driver }) => driver?.status().lastIndex ?? Infinity);
    return () => {
      const statuses = this.#core.map(({ driver }) => driver?.status());
      const committed = Math.max(...statuses.map((status) => status?.commitIndex ?? 0));
      return statuses.some((status, i) => {
        if (status === undefined) return false;
        const { fetching, lastIndex } = status;
        return fetching !== undefined || (lastIndex > (before[i] ?? Infinity) && lastIndex < committed);
      });
    };
  }

  /**
   * Runs a read-heavy workload on the healthy cluster for long enough to detect late expiry
   * (`L10-never-late`, `L11-never-unattended`).
   */
  async #observeHealthyCluster(): Promise<void> {
    const { ttlMs } = this.plan;
    for (const client of this.clients) client.becomeReadHeavy();
    // Jobs are expensive, and a few jobs after the last fault are enough to reveal a lost record.
    for (const runner of this.jobRunners) this.scheduler.after(3_000, () => runner.stopSoon());
    await this.#pass(
      Math.max(latestExpiryMs(ttlMs, this.#driftBound), latestCancelMs(graceMaxMs, this.#driftBound)) + 1_500,
    );
  }

  /**
   * Waits until all members have converged and all operations have completed. Times out after the longest
   * session lifetime, which is extended while a lagging member makes progress.
   */
  async #untilConverged(): Promise<void> {
    const { scheduler } = this;
    let limit = scheduler.now + 4 * this.plan.ttlMs + 30_000;
    const caughtUpBy = limit + catchUpMsMax;
    while (scheduler.now < Math.min(limit, caughtUpBy)) {
      const lagging = this.#core.filter(({ driver }) => (driver?.status().missing ?? 0) > 0);
      const before = lagging.map(progressOf).join();
      await this.#pass(250);
      if (lagging.map(progressOf).join() !== before) limit = Math.max(limit, scheduler.now + 2_000);
      if (this.#whyNotConverged() !== undefined) continue;
      const changes = this.#leaderChanges - this.#changesBefore;
      // Membership changes may remove the leader and then its successor.
      if (changes > (this.plan.joiners > 0 ? 4 : 2))
        throw new Violation("leader-stays", `${changes} leader changes in a healthy cluster`);
      return;
    }
    throw new Violation("liveness", this.#whyNotConverged() ?? "converged only at the deadline");
  }

  /** The number of elections that cannot be attributed to a crash. */
  get #leaderChanges(): number {
    const { counts } = this.recorder;
    return (counts["leader elected"] ?? 0) - (counts["crash"] ?? 0);
  }

  /** Advances time, restarting members that exit on their own. */
  async #pass(ms: number): Promise<void> {
    const until = this.scheduler.now + ms;
    while (this.scheduler.now < until) {
      await this.scheduler.passUntil(Math.min(until, this.scheduler.now + 250));
      for (const member of this.#core) if (!member.isUp && mayStart(member)) member.start();
    }
  }

  #coreLeader(): SimMember | undefined {
    return this.#core.find((member) => member.driver?.status().isServing === true);
  }

  #whyNotConverged(): string | undefined {
    const leader = this.#coreLeader();
    if (leader?.driver === undefined) return "no leader is serving";
    const { state, revision } = leader.driver.staleView();
    for (const client of this.#everyClient) {
      if (!client.isIdle) return `${client.name} waits for ${client.pendingOperations.join(", ")}`;
    }
    const abandoned = [...state.sessions.keys()].filter((id) => id !== keysSessionId);
    if (abandoned.length > 0) return `${abandoned.length} abandoned sessions have not expired`;
    if (state.heldCount + state.waitingCount > 0) return "claims without a session";
    const hash = stateHash(state as MachineState);
    const { voters, outgoing, wished: target } = leader.driver.members().configuration;
    if (outgoing.length + target.length > 0) return "a membership change has not finished";
    for (const member of this.#core) {
      if (member.disk.isRejected || !voters.includes(member.id)) continue;
      const view = member.driver?.staleView();
      if (view === undefined) return `${member.name} is down`;
      if (view.revision !== revision || stateHash(view.state as MachineState) !== hash) {
        return `${member.name} is at ${view.revision}, the leader at ${revision}`;
      }
    }
    return undefined;
  }
}

/** Returns true if the member can be started: its disk is usable and it has not been removed. */
function mayStart({ disk, isGone }: SimMember): boolean {
  return !disk.isRejected && !isGone;
}

function plus(a: Traffic, b: Traffic): Traffic {
  return { operations: a.operations + b.operations, ms: a.ms + b.ms };
}

export function asViolation(error: unknown): Violation {
  if (error instanceof Violation) return error;
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new Violation("no-crash", text);
}

function shuffled<T>(items: readonly T[], random: () => number): readonly T[] {
  return items
    .map((item) => ({ item, at: random() }))
    .sort((a, b) => a.at - b.at)
    .map(({ item }) => item);
}
