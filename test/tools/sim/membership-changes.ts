/**
 * Acts as an operator who changes the membership while other faults are active. The operator adds, removes or
 * replaces members, removes the leader, or picks a random configuration. A removed member is never added
 * again. Each change has its own random stream.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { ChangeResult, Configuration } from "../../../src/core/raft/types.ts";
import type { FaultWorld } from "./faults.ts";
import type { SimMember } from "./member.ts";
import type { Plan } from "./plan.ts";

type MembershipWorld = Pick<FaultWorld, "scheduler" | "recorder" | "members" | "leader">;

export class MembershipChanger {
  readonly #world: MembershipWorld;
  readonly #plan: Plan;
  /** Members that have appeared in a committed configuration. */
  readonly #named = new Set<string>();
  /** Members that were removed by a later configuration. */
  readonly #removed = new Set<string>();

  constructor(world: MembershipWorld, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
  }

  schedule(seed: number): void {
    const random = createPrng(seed, "wish times");
    const { calmMs, faultyMs, wishEveryMs: intervalMs } = this.#plan;
    let number = 0;
    for (let at = calmMs / 2; at < calmMs + faultyMs; at += (0.1 + 1.8 * random.next()) * intervalMs) {
      const own = ++number;
      this.#world.scheduler.at(at, () => this.#requestChange(createPrng(seed, `wish ${own}`)));
    }
  }

  #requestChange(random: Prng): void {
    const { recorder } = this.#world;
    const leader = this.#world.leader();
    if (leader === undefined) return;
    let result: ChangeResult | undefined;
    leader.receive((driver) => {
      const { index, configuration } = driver.members();
      if (driver.status().commitIndex < index) return;
      this.#note(configuration);
      const target = this.#choose(leader, configuration, random);
      recorder.note("plan", `wish at ${leader.name} for ${target.join(",")} instead of ${index}`);
      result = driver.proposeVoters(target, index);
    });
    if (result !== undefined)
      recorder.count(`wish ${result.kind === "refused" ? result.reason : result.kind}`);
  }

  /** Tracks removed members, because IDs must not be reused. */
  #note({ voters, outgoing, wished: target }: Configuration): void {
    const named = [...voters, ...outgoing, ...target];
    for (const id of this.#named) if (!named.includes(id)) this.#removed.add(id);
    for (const id of named) this.#named.add(id);
  }

  #choose(leader: SimMember, { voters }: Configuration, random: Prng): readonly string[] {
    const eligible = this.#world.members.flatMap(({ id, isGone }) =>
      isGone || this.#removed.has(id) ? [] : [id],
    );
    const others = eligible.filter((id) => !voters.includes(id));
    const without = (left: string): readonly string[] => voters.filter((id) => id !== left);
    const added = others.length === 0 ? [] : [random.pick(others)];
    const kind = random.pick(["add", "add", "remove", "replace", "replace", "leader", "any"]);
    if (kind === "add") return [...voters, ...added];
    if (kind === "remove") return without(random.pick(voters));
    if (kind === "replace") return [...without(random.pick(voters)), ...added];
    if (kind === "leader") return [...without(leader.id), ...added];
    return eligible.filter(() => random.chance(0.6));
  }
}
