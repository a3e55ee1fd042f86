/**
 * Faults in which a member keeps running but does not work properly. Each lasts long enough for the cluster to
 * have to react, and only one is active at a time. `service-check.ts` checks that reaction.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { FaultWorld } from "./faults.ts";
import type { SimMember } from "./member.ts";
import type { grayFailureKinds, Plan } from "./plan.ts";

export type GrayFailureKind = (typeof grayFailureKinds)[number];

export class GrayFailures {
  readonly #world: FaultWorld;
  readonly #plan: Plan;
  #active:
    | { readonly kind: GrayFailureKind; readonly victim: SimMember; readonly heal: () => void }
    | undefined;

  constructor(world: FaultWorld, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
  }

  get active(): GrayFailureKind | undefined {
    return this.#active?.kind;
  }

  get victim(): SimMember | undefined {
    return this.#active?.victim;
  }

  /** When the latest gray failure began. */
  sinceMs = 0;

  /** Returns false if another gray failure is active, or if this one could have no effect. */
  start(kind: GrayFailureKind, victim: SimMember, random: Prng): boolean {
    const { members, scheduler } = this.#world;
    if (this.#active !== undefined || members.length < 3 || !victim.isUp) return false;
    const electionMs = this.#plan.tickMs * this.#plan.electionTicks;
    const active = { kind, victim, heal: this.#inject(kind, victim, random, electionMs) };
    this.#active = active;
    this.sinceMs = scheduler.now;
    scheduler.after(
      random.between(12, 18) * electionMs + 2_000,
      () => this.#active === active && this.heal(),
    );
    return true;
  }

  heal(): void {
    this.#active?.heal();
    this.#active = undefined;
  }

  #inject(kind: GrayFailureKind, victim: SimMember, random: Prng, electionMs: number): () => void {
    const { members, network } = this.#world;
    const others = members.filter((member) => member !== victim);
    switch (kind) {
      case "hung-disk":
        return victim.disk.slowDown(Infinity);
      case "slow-disk":
        return victim.disk.slowDown(random.between(8 * this.#plan.tickMs, electionMs));
      case "bursty-disk":
        return stallInBursts(this.#world, victim, random.between(electionMs, 2.5 * electionMs));
      case "mute": {
        // The victim keeps receiving heartbeats, but its responses are lost, so it soon gets no more entries.
        const undo = others.map((other) => network.cut(victim.name, other.name));
        return () => undo.forEach((one) => void one());
      }
      case "one-way-dial": {
        // The transport falls back to the connection that the other side dialed (test/server/transport). Above
        // it, the old connection breaks, and no refused dial reveals the victim's death. Clients have no fallback.
        const undo = [
          ...others.map((other) => network.blockDial(other.name, victim.name)),
          ...this.#world.clientNames.map((client) => network.cut(client, victim.name)),
        ];
        for (const other of others) this.#world.reset(other, victim);
        return () => undo.forEach((one) => void one());
      }
      case "short-terms":
        return this.#transferEvery(Math.max(450, random.between(electionMs, 1.5 * electionMs)));
    }
  }

  #transferEvery(ms: number): () => void {
    let isCured = false;
    const transfer = (): void => {
      if (isCured) return;
      this.#world.leader()?.receive((driver) => void driver.transferLeadership(undefined));
      this.#world.scheduler.after(ms, transfer);
    };
    transfer();
    return () => {
      isCured = true;
    };
  }
}

/** Blocks the disk for 90% of every period, like a throttled volume, until the returned function is called. */
export function stallInBursts({ scheduler }: FaultWorld, { disk }: SimMember, periodMs: number): () => void {
  let isCured = false;
  let resume = (): void => undefined;
  const stall = (): void => {
    if (isCured) return;
    resume = disk.slowDown(Infinity);
    scheduler.after(0.9 * periodMs, () => isCured || resume());
    scheduler.after(periodMs, stall);
  };
  stall();
  return () => {
    isCured = true;
    resume();
  };
}
