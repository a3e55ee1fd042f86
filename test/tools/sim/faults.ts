/**
 * Fault injection. The times and kinds of all faults are drawn before the run, and each fault has its own
 * random stream. Omitting a fault (`without`) leaves the others unchanged, so a failing run can be shrunk.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { SimApplication } from "./application.ts";
import type { SimClient } from "./client.ts";
import { GrayFailures } from "./gray-failures.ts";
import type { JobRunner } from "./job-runner.ts";
import type { SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import type { FaultKind, Plan } from "./plan.ts";
import type { Recorder } from "./recorder.ts";
import type { RedisClient } from "./redis-client.ts";
import type { Scheduler } from "./scheduler.ts";

export interface FaultWorld {
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
  readonly members: readonly SimMember[];
  readonly clients: readonly (SimClient | SimApplication)[];
  readonly jobRunners: readonly JobRunner[];
  readonly redisClients: readonly RedisClient[];
  /** The names of all clients on the network. */
  readonly clientNames: readonly string[];
  leader(): SimMember | undefined;
  /** Kills the member's process and restarts it after `downMs`. Returns false if it is not running. */
  crash(member: SimMember, downMs: number): boolean;
  /** Breaks all connections between two members and restores them immediately. */
  reset(a: SimMember, b: SimMember): void;
  /**
   * Returns true if this member's data may be destroyed. That requires a quorum of undamaged members to
   * remain.
   */
  mayLose(member: SimMember): boolean;
}

type Link = readonly [from: string, to: string];

export class Faults {
  readonly #world: FaultWorld;
  readonly #plan: Plan;
  #isStopped = false;
  /** The sequence numbers of the active faults. */
  readonly #active = new Set<number>();
  readonly grayFailures: GrayFailures;

  constructor(world: FaultWorld, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
    this.grayFailures = new GrayFailures(world, plan);
  }

  /** The number of faults that have had an effect so far. */
  count = 0;
  /** The highest fault number scheduled. */
  scheduled = 0;

  /** Schedules all faults. */
  schedule(seed: number): void {
    const random = createPrng(seed, "faults");
    const { calmMs, faultyMs, everyMs, faults, without } = this.#plan;
    if (faults.length === 0) return;
    let number = 0;
    for (let at = calmMs; at < calmMs + faultyMs; at += 0.1 * everyMs + random.next() * 1.8 * everyMs) {
      const kind = random.pick(faults);
      const own = ++number;
      this.scheduled = number;
      if (without.includes(own)) continue;
      this.#world.scheduler.at(at, () => {
        if (this.#isStopped) return;
        const hadEffect = this.#inject(kind, own, createPrng(seed, `fault ${own}`));
        // A fault that had no effect proves nothing, so it is not counted.
        this.#world.recorder.count(hadEffect ? `fault ${kind}` : "fault without effect, or of another kind");
        if (hadEffect) this.count++;
      });
    }
  }

  /** Stops injecting faults. Existing damage remains until it is healed. */
  stop(): void {
    this.#isStopped = true;
    this.#active.clear();
    this.grayFailures.heal();
  }

  /** Picks the leader half of the time, because most faults are most disruptive when they hit the leader. */
  #victim(random: Prng): SimMember {
    const { members } = this.#world;
    return (random.chance(0.5) ? this.#world.leader() : undefined) ?? random.pick(members);
  }

  #during(number: number, ms: number, undo: () => void): void {
    this.#active.add(number);
    this.#world.scheduler.after(ms, () => {
      if (this.#isStopped) return;
      this.#active.delete(number);
      undo();
    });
  }

  #cut(number: number, links: readonly Link[], ms: number): boolean {
    const { network, recorder } = this.#world;
    if (links.length === 0) return false;
    const undo = links.map(([from, to]) => network.cut(from, to));
    recorder.note("net", `cut ${links.map(([from, to]) => `${from}>${to}`).join(" ")} fault=${number}`);
    this.#during(number, ms, () => {
      recorder.note("net", `cut healed fault=${number}`);
      for (const heal of undo) heal();
    });
    return true;
  }

  /** Injects one fault. Returns false if it had no effect. */
  #inject(kind: FaultKind, number: number, random: Prng): boolean {
    const { members, redisClients, scheduler, network, recorder } = this.#world;
    const clients = [...this.#world.clients, ...this.#world.jobRunners];
    const victim = this.#victim(random);
    // A fault intended for the leader may hit another member. The fault still takes effect, but does not
    // count as a leader fault.
    const isLeader = victim === this.#world.leader();
    const others = members.filter((member) => member !== victim);
    const names = members.map(({ name }) => name);
    const clientNames = [...clients, ...redisClients].map(({ name }) => name);
    const downMs = random.between(20, this.#plan.downMaxMs);
    recorder.note("plan", `fault=${number} ${kind} ${victim.name}`);
    switch (kind) {
      case "crash":
        return this.#world.crash(victim, downMs);
      case "crash-all": {
        const ended = members.map((member) =>
          this.#world.crash(member, random.between(20, this.#plan.downMaxMs)),
        );
        return ended.includes(true);
      }
      case "fuse":
        if (!victim.isUp) return false;
        victim.armFuse(random.between(1, 40));
        return true;
      case "pause":
        if (!victim.isUp || victim.isPaused) return false;
        victim.pause();
        this.#during(number, random.pick([150, 2_000, 9_000]) * random.next(), () => victim.resume());
        return true;
      case "cut": {
        // At least one member is on each side.
        const side = [
          victim.name,
          ...without(names, [victim.name, random.pick(names)]).filter(() => random.chance(0.4)),
        ];
        return this.#cut(number, between(side, without(names, side)), random.between(200, 5_000));
      }
      case "one-way":
        if (others.length === 0) return false;
        return this.#cut(
          number,
          [
            random.chance(0.5)
              ? [victim.name, random.pick(others).name]
              : [random.pick(others).name, victim.name],
          ],
          random.between(200, 5_000),
        );
      case "bridge": {
        // Two halves that are connected only through the victim.
        const half = without(names, [victim.name]).filter((_, i) => i % 2 === 0);
        return this.#cut(
          number,
          between(half, without(names, [...half, victim.name])),
          random.between(500, 6_000),
        );
      }
      case "ring": {
        // Every member can reach a quorum, but no two members reach the same quorum.
        const links = names.flatMap((from, i) =>
          names.flatMap((to, j) => {
            const distance = Math.min(
              (i - j + names.length) % names.length,
              (j - i + names.length) % names.length,
            );
            return distance > 1 ? [[from, to] as const] : [];
          }),
        );
        return this.#cut(number, links, random.between(500, 6_000));
      }
      case "flap":
        return this.#flap(number, random, between([victim.name], without(names, [victim.name])));
      case "isolate-leader":
        return (
          this.#cut(
            number,
            between([victim.name], without([...names, ...clientNames], [victim.name])),
            random.between(200, 8_000),
          ) && isLeader
        );
      case "leader-from-peers":
        return (
          this.#cut(
            number,
            between([victim.name], without(names, [victim.name])),
            random.between(200, 8_000),
          ) && isLeader
        );
      case "client-cut":
        return this.#cut(number, between([random.pick(clientNames)], names), random.between(200, 5_000));
      case "clients-from-leader":
        return this.#cut(number, between(clientNames, [victim.name]), random.between(200, 5_000)) && isLeader;
      case "slow-link": {
        if (others.length === 0) return false;
        const undo = network.slow(victim.name, random.pick(others).name, random.between(20, 400));
        this.#during(number, random.between(500, 5_000), undo);
        return true;
      }
      case "disk-stall":
        victim.disk.stallUntil(scheduler.now + random.between(200, 5_000));
        return victim.isUp;
      case "disk-full":
        victim.disk.setFull(true);
        this.#during(number, random.between(200, 4_000), () => victim.disk.setFull(false));
        return victim.isUp;
      case "sync-error":
        victim.disk.failNextSync();
        return victim.isUp;
      case "bit-rot":
      case "wipe": {
        if (!this.#world.mayLose(victim)) return false;
        this.#world.crash(victim, downMs);
        if (kind === "bit-rot") return victim.disk.rot();
        return victim.disk.wipe();
      }
      case "client-crash":
        random.pick(clients).crash();
        return true;
      case "client-pause":
      case "client-suspend": {
        // Prefer a client that holds a lock, because that is when a pause is dangerous.
        const holding = clients.filter(({ heldClaims }) => heldClaims.length > 0);
        const client = random.pick(holding.length > 0 ? holding : clients);
        const ms = random.pick([0.1, 1.2, 2]) * random.next() * this.#plan.ttlMs + 50;
        return kind === "client-pause" ? client.pause(ms) : client.suspend(ms);
      }
      case "client-clock":
        return random.pick(clients).jumpWallClock(random.pick([-60_000, -500, 300, 2_000, 60_000]));
      case "reset": {
        // Resets all connections of one member, like a brief outage of its switch port.
        for (const other of others) this.#world.reset(victim, other);
        return others.length > 0;
      }
      case "transfer": {
        const leader = this.#world.leader();
        if (leader === undefined || leader.isPaused || others.length === 0) return false;
        let isStarted = false;
        leader.receive((driver) => {
          isStarted = driver.transferLeadership(undefined).kind === "started";
        });
        return isStarted;
      }
      case "hung-disk":
      case "slow-disk":
      case "bursty-disk":
      case "mute":
      case "one-way-dial":
      case "short-terms":
        return this.grayFailures.start(kind, victim, random);
      default:
        throw new Error(`unknown fault ${String(kind)}`);
    }
  }

  /** Repeatedly cuts and restores the links. */
  #flap(number: number, random: Prng, links: readonly Link[]): boolean {
    const { network, recorder, scheduler } = this.#world;
    if (links.length === 0) return false;
    const endAt = scheduler.now + random.between(1_000, 8_000);
    const periodMs = random.pick([100, 400, 1_500]);
    recorder.note("net", `flaps every ${periodMs} ms fault=${number}`);
    let undo: readonly (() => void)[] = [];
    const turn = (): void => {
      const isOn = undo.length > 0;
      for (const heal of undo) heal();
      undo = [];
      if (this.#isStopped || scheduler.now >= endAt) return;
      if (!isOn) undo = links.map(([from, to]) => network.cut(from, to));
      scheduler.after(periodMs * (0.5 + random.next()), turn);
    };
    turn();
    this.#during(number, endAt - scheduler.now, () => undefined);
    return true;
  }
}

function without(names: readonly string[], left: readonly string[]): readonly string[] {
  return names.filter((name) => !left.includes(name));
}

/** Returns the links, in both directions, between every pair of nodes on opposite sides. */
function between(side: readonly string[], rest: readonly string[]): readonly Link[] {
  return side.flatMap((a) => rest.flatMap((b) => [[a, b] as const, [b, a] as const]));
}
